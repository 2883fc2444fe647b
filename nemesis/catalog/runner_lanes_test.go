package catalog_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
	"ordeal/world/sim"
)

// serverTarget is a concurrent target whose commands take commandTime. Its second store reaches
// each state one second after the wait has begun.
type serverTarget struct {
	*processTarget
	w *sim.World
	// refusesUntil is the time before which member replacements fail.
	refusesUntil world.Time
}

const commandTime = 1500 * time.Millisecond

func (s *serverTarget) Go(f func(world.Proc)) { s.w.Go(1, "fault", f) }

func (s *serverTarget) States() []string { return []string{target.AnyState, "start", "compacting"} }

func (s *serverTarget) SetTraits(traits *target.Traits) {
	s.processTarget.SetTraits(traits)
	traits.Go, traits.Triggers = s.Go, s.Triggers
}

func (s *serverTarget) Triggers() []target.TriggerState {
	return []target.TriggerState{{State: "start", By: "kill/store"}, {State: "compacting", By: "admin/command compact store"}}
}

func (s *serverTarget) Await(_ target.Condition, _ uint64, then func(world.Proc, target.Match)) (func(), error) {
	s.Go(func(p world.Proc) {
		p.Sleep(time.Second)
		then(p, target.Match{Store: 2, Peer: 3})
	})
	return func() {}, nil
}

func (s *serverTarget) RunAdminCommand(p world.Proc, _ world.NodeID, _ string) error {
	p.Sleep(commandTime)
	return nil
}

func (s *serverTarget) ReplaceMember(p world.Proc, _ world.NodeID) error {
	if p.Now() < s.refusesUntil {
		return errors.New("unhealthy cluster")
	}
	p.Sleep(commandTime)
	return nil
}

// run executes a schedule in a new world, with a limit of 10 s.
func (s *serverTarget) run(t *testing.T, text string) (records []world.FaultRecord) {
	schedule, err := nemesis.ParseSchedule(text)
	require.NoError(t, err)
	s.processTarget = newProcessTarget(3)
	s.w = sim.New(sim.Config{})
	defer s.w.Close()
	s.Go(func(p world.Proc) { records = nemesis.Run(p, s, schedule, 10*time.Second, nil) })
	s.w.RunWhile(func() bool { return records == nil }, world.Time(time.Minute))
	require.Len(t, records, len(schedule))
	return records
}

// requireSpan checks that a fault took effect between the given seconds.
func requireSpan(t *testing.T, r world.FaultRecord, from, to float64) {
	t.Helper()
	require.True(t, r.TookEffect, "%v", r)
	require.Equal(t, []float64{from, to}, []float64{r.From().Seconds(), r.To().Seconds()}, "%v", r)
}

func TestFaultsSelectNodesByRole(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+0s for 1s kill healed-store
		+0s for 1s when start within 2s: kill matched-peer
		+3s for 1s kill healed-store`)
	require.Contains(t, records[0].Skipped, "no fault of a single node has ended")
	require.Equal(t, []world.NodeID{3}, records[1].Nodes)
	require.Equal(t, []world.NodeID{3}, records[2].Nodes)
}

func TestFaultsBeginAndEndDuringOthers(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+2s admin-command compact store(1)
		+2s admin-command defragment store(1)
		+2.5s for 0.5s kill store(1)
		+3s for 1s kill store(1)`)
	requireSpan(t, records[0], 2, 3.5)
	requireSpan(t, records[1], 2, 3.5)
	requireSpan(t, records[2], 2.5, 3)
	requireSpan(t, records[3], 3, 4)
}

func TestReplicasAreDestroyedOneAtATime(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+2s replace-member store(1)
		+2s replace-member store(3)
		+2s when start within 5s: replace-member matched-store`)
	requireSpan(t, records[0], 2, 3.5)
	requireSpan(t, records[1], 3.5, 5)
	requireSpan(t, records[2], 5, 6.5)
}

func TestRefusedReplacementIsRetried(t *testing.T) {
	t.Parallel()
	s := &serverTarget{refusesUntil: world.Time(5 * time.Second)}
	records := s.run(t, "+1s replace-member store(1)\n+2s for 1s kill store(2)")
	require.True(t, records[0].TookEffect)
	require.NotContains(t, records[0].Evidence, "unhealthy")
	requireSpan(t, records[1], 2, 3)

	s.refusesUntil = world.Time(time.Hour)
	r := s.run(t, "+8s replace-member store(1)")[0]
	require.Contains(t, r.Evidence, "unhealthy cluster")
	require.Less(t, r.To().Seconds(), 11.0, "the attempts end with the run")
}

func TestPairOfStates(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+1s for 1s when start then compacting after 0.5s within 3s: kill matched-store
		+1s for 1s when start then compacting within 1.5s: kill matched-store
		+1s for 1s when start then washing within 3s: kill matched-store`)
	requireSpan(t, records[0], 3.5, 4.5)
	require.Contains(t, records[1].Skipped, "start then compacting, which did not occur")
	require.Contains(t, records[2].Skipped, "unknown state washing")
}

// TestSchedulesOfServers checks that generated faults aim at all states and pairs, and that their
// durations span orders of magnitude.
func TestSchedulesOfServers(t *testing.T) {
	t.Parallel()
	system := &serverTarget{processTarget: newProcessTarget(3)}
	conditions := map[[2]string]bool{}
	shortest, longest := time.Hour, time.Duration(0)
	for seed := range uint64(100) {
		s := GenerateFor(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), time.Minute, system)
		require.LessOrEqual(t, lengthOf(s), time.Minute)
		parsed, err := nemesis.ParseSchedule(s.String())
		require.NoError(t, err)
		require.Equal(t, s, parsed)
		for _, e := range s {
			switch f := e.Fault.(type) {
			case fault.When:
				conditions[[2]string{f.Cond.State, f.Cond.Then}] = true
			case catalog.DelayedLeader:
				shortest, longest = min(shortest, f.First), max(longest, f.First)
			}
		}
	}
	require.Len(t, conditions, 3*4)
	require.Greater(t, longest, 20*shortest)
}

// newMergingFake returns a cluster in which region 1002 is observed merging with 1003 on store 2 after
// the given time.
func newMergingFake(after time.Duration) *fakeTarget {
	f := newFake(5)
	f.states = []string{"merging", "split"}
	f.points = []string{"crashAfterApply", "errorRead"}
	f.p.observations = []stateObservation{{at: at(after), state: "merging", seen: target.Match{Store: 2, Region: 1002, Other: 1003}}}
	return f
}

func TestWhenInjectsOnMatch(t *testing.T) {
	t.Parallel()
	f := newMergingFake(1700 * time.Millisecond)
	records := run(t, f, "+1s for 1s when merging within 2s: kill other-leader\n+1.2s transfer-leader region(0) to(0)\n")
	require.Equal(t, []string{"await merging of 0", "transfer 1001 to 2", "crash 3", "restart 3"}, f.calls, "waiting does not block other faults")
	require.True(t, records[0].TookEffect)
	require.Equal(t, at(1700*time.Millisecond), records[0].From())
	require.Equal(t, at(2700*time.Millisecond), records[0].To())
	require.Equal(t, "merging of region 1002 with region 1003 on s2 after 0.700s; s3 down, 3 commits lost; s3 restarted", records[0].Evidence)
}

// TestWhenInjectsDuringAnotherFault checks that a conditional fault is injected even while a
// slow command is in progress.
func TestWhenInjectsDuringAnotherFault(t *testing.T) {
	t.Parallel()
	f := newMergingFake(3 * time.Second)
	f.adminTime = 5 * time.Second
	records := run(t, f, "+1s when merging within 9s: split region(0)\n+2s transfer-leader region(0) to(0)\n")
	require.Equal(t, []string{"await merging of 0", "transfer 1001 to 2", "split at bm"}, f.calls)
	require.Equal(t, at(3*time.Second), records[0].From())
	require.Contains(t, records[0].Evidence, "region 1002", "ordinals count from the matched region")
}

func TestWhenMatchSelectors(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]string{
		"kill matched-store": "crash 2", "kill its-leader": "crash 2", "kill other-leader": "crash 3", "kill leader(0)": "crash 2",
		"kill leader(2)": "crash 1", "crash-at crashAfterApply matched-store": "arm crashAfterApply on 2",
		"delay-at crashAfterApply matched-store by 0.100s": "arm crashAfterApply on 2 by 100ms", "error-at errorRead all": "arm errorRead on 0 to fail",
	} {
		f := newMergingFake(2 * time.Second)
		run(t, f, "+1s for 1s when merging region(1) within 2s: "+fault)
		require.Equal(t, []string{"await merging of 1002", want}, f.calls[:2])
	}
}

func TestWhenTimesOut(t *testing.T) {
	t.Parallel()
	f := newMergingFake(4 * time.Second)
	records := run(t, f, "+1s for 1s when merging within 2s: kill matched-store\n+1s for 1s when at crashAfterApply within 1s: kill matched-store")
	require.Equal(t, []string{"await merging of 0", "await at crashAfterApply of 0", "forget at crashAfterApply", "forget merging"}, f.calls)
	require.Equal(t, "waited 2.000s for merging, which did not occur", records[0].Skipped)
	require.Equal(t, "waited 1.000s for at crashAfterApply, which did not occur", records[1].Skipped)
	require.False(t, records[0].TookEffect)
	require.Equal(t, at(3*time.Second), records[0].To())
}

// TestWhenEndsWithTheRun checks that no wait extends beyond the run's limit.
func TestWhenEndsWithTheRun(t *testing.T) {
	t.Parallel()
	f := newMergingFake(time.Hour)
	s, err := nemesis.ParseSchedule("+1s for 1s when merging within 30m: kill matched-store")
	require.NoError(t, err)
	records := nemesis.Run(f.p, f, s, 5*time.Second, nil)
	require.Equal(t, at(5*time.Second), f.p.now)
	require.Contains(t, records[0].Skipped, "waited 4.000s")
}

func TestWhenSkipReasons(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"+1s when frozen within 2s: split region(0)":          "unknown state frozen (valid: merging, split)",
		"+1s when at crashX within 2s: split region(0)":       "unknown failpoint crashX (valid: crashAfterApply, errorRead)",
		"+1s for 1s error-at crashAfterApply all":             "failpoint crashAfterApply cannot inject errors (valid: errorRead)",
		"+1s for 1s when split within 2s: kill its-leader":    "the triggering event has no its-leader",
		"+1s for 1s when split within 2s: kill matched-store": "the triggering event has no store",
	} {
		f := newMergingFake(time.Hour)
		f.p.observations = []stateObservation{{at: at(2 * time.Second), state: "split"}}
		records := run(t, f, text)
		require.Equal(t, want, records[0].Skipped, text)
		require.False(t, records[0].TookEffect)
	}
	f := newFake(3)
	require.Equal(t, "states can only be observed in simulation", run(t, f, "+1s when merging within 2s: split region(0)")[0].Skipped)
	requireSkip(t, "matched-store is only valid in a fault with a \"when\" condition",
		func() { scopeOf(f.p, f).Select(fault.Selector{Kind: fault.SelectMatchedStore}) })
}
