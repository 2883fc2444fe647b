package catalog_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// armedTarget is a server on which each armed fault takes effect a given number of times.
type armedTarget struct {
	*processTarget
	target.GoroutinePauses
	times   uint64
	watcher *target.NodeWatcher
}

func (s *armedTarget) SetTraits(traits *target.Traits) {
	s.processTarget.SetTraits(traits)
	traits.WatchNodes = func(w *target.NodeWatcher) { s.watcher = w }
}

func (s *armedTarget) stop() (uint64, string) { return s.times, "node1" }

func (s *armedTarget) StartTargetedCommands([]world.NodeID, string, target.CommandEvent) func() (uint64, string) {
	return s.stop
}

func (s *armedTarget) StartTargetedCrashes([]world.NodeID, target.CrashEvent, bool) func() (uint64, string) {
	return s.stop
}

func (s *armedTarget) StartFileErrors([]world.NodeID) func() (uint64, string) { return s.stop }

func (s *armedTarget) PauseGoroutines(world.NodeID, world.GoroutinePause) func() uint64 {
	return func() uint64 { return s.times }
}

func (s *armedTarget) HoldConnection(_, _ world.NodeID, _ world.Interruption) func() (world.Ports, bool) {
	return func() (world.Ports, bool) { return world.Ports{}, s.times > 0 }
}

func (s *armedTarget) Failpoints() []string { return []string{"crashHere"} }

func (s *armedTarget) Arm(points []string, _ world.NodeID, _ target.Act) (func() []string, error) {
	return func() []string { return points[:min(s.times, 1)] }, nil
}

func TestArmedFaultsRecordWhatHasHappened(t *testing.T) {
	t.Parallel()
	const pause = "pause-goroutine store(1) in a.b before lock by 0.001s"
	const hold = "hold-connection from store(1) to store(2)"
	for _, c := range []struct {
		fault string
		times uint64
		// crashes and commands list the seconds at which node 1 crashes, or ends a command of 1 s.
		crashes, commands []int
		want              []string
	}{
		{fault: pause},
		{fault: hold},
		{fault: "admin-command compact all at restart"},
		{fault: "crash-on rename all"},
		{fault: "crash-at crashHere all"},
		{fault: "delay-at crashHere all by 1s"},
		{fault: "file-error all"},
		{fault: pause, times: 9, want: []string{"disturbed 1: 0-40 by 1ms"}},
		{fault: hold, times: 1, want: []string{"degraded 1: 0-40"}},
		{fault: "delay-at crashHere store(1) by 1s", times: 1, want: []string{"disturbed 1: 0-40 by 1s"}},
		{fault: "file-error store(1)", times: 1, want: []string{"disturbed 1: 0-40"}},
		{fault: "crash-on admin-command all", commands: []int{5}, want: []string{"disturbed 1: 4-5"}},
		{
			fault: "admin-command compact all at restart", times: 3, commands: []int{5, 8, 30},
			want: []string{"disturbed 1: 4-8", "disturbed 1: 29-30"},
		},
		{
			fault: "crash-on rename all", times: 3, crashes: []int{2, 7, 30},
			want: []string{"down 1: 2-2", "down 1: 7-7", "down 1: 30-30", "disturbed 1: 2-7"},
		},
	} {
		s := &armedTarget{processTarget: newProcessTarget(3), times: c.times}
		p := s.f.p
		tb := fault.NewTable(s, p.Now)
		tb.WatchNodes()
		schedule, err := nemesis.ParseSchedule("+0s for 40s " + c.fault)
		require.NoError(t, err)
		row := tb.Add(s, schedule[0], 0 /* step */, 0 /* index */, 0 /* action */)
		_, lasts, err := row.Inject(&fault.Scope{Proc: p, Target: s}, fault.Evidence{}, p.Now().Add(time.Hour))
		require.NoError(t, err)
		require.True(t, lasts, c.fault)
		require.NotEmpty(t, severeImpairments(row.Record()), "the effect of %s is not known yet", c.fault)

		for second := 1; second <= 40; second++ {
			p.Sleep(time.Second)
			if slices.Contains(c.crashes, second) {
				s.watcher.Stopped(1, target.StopAtEvent)
				s.watcher.Started(1)
			}
			if slices.Contains(c.commands, second) {
				s.watcher.Disturbed(1, time.Second)
			}
		}
		require.NoError(t, row.Heal(p))
		require.Equal(t, c.want, severeImpairments(row.Record()), c.fault)
	}
}

// severeImpairments describes the impairments of a record that are not mild.
func severeImpairments(r world.FaultRecord) (texts []string) {
	for _, i := range r.Impairments {
		text := fmt.Sprintf("%s %d: %v-%v", i.Kind, i.Node, math.Round(i.FromS), math.Round(i.ToS))
		if i.Bounded {
			text += " by " + i.Delay().String()
		}
		if !i.Mild {
			texts = append(texts, text)
		}
	}
	return texts
}
