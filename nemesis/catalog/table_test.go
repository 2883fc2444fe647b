package catalog_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestSubjectRecoversWithItsLastFault(t *testing.T) {
	t.Parallel()
	for fault, isImpaired := range map[string]func(*fakeTarget) bool{
		"kill store(1)":               func(f *fakeTarget) bool { return f.down[1] },
		"pause store(1)":              func(f *fakeTarget) bool { return f.paused[1] },
		"partition isolate(store(1))": func(f *fakeTarget) bool { return f.isCut(1, 2) },
		"disk store(1) stalls":        func(f *fakeTarget) bool { return f.diskFaults[1].Stalls },
		"evict-leader store(1)":       func(f *fakeTarget) bool { return len(f.evicted) > 0 },
		"hold-messages log of(1001)":  func(f *fakeTarget) bool { return len(f.held) > 0 },
	} {
		for _, second := range []string{"+2s for 1s ", "+2s for 5s "} {
			f := newFake(3)
			s, err := nemesis.ParseSchedule("+1s for 3s " + fault + "\n" + second + fault)
			require.NoError(t, err)
			var states []bool
			nemesis.Run(f.p, f, s, time.Hour, func(world.FaultRecord) { states = append(states, isImpaired(f)) })
			require.Equal(t, []bool{true, true, true, false}, states, "%v", s)
		}
	}
}

func TestDiskFaultsCombine(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	in := nemesis.NewInjector(f, fault.NewTable(f, f.p.Now), nemesis.Step{})
	in.Inject(f.p, 0, catalog.DiskFaultOn(1, world.DiskFault{Slow: time.Second}))
	low := in.Inject(f.p, 0, catalog.DiskFaultOn(1, world.DiskFault{Low: true}))
	require.Equal(t, world.DiskFault{Slow: time.Second, Low: true}, f.diskFaults[1])
	require.NoError(t, low.Heal(f.p))
	require.Equal(t, world.DiskFault{Slow: time.Second}, f.diskFaults[1])
}

func TestKillEndsPause(t *testing.T) {
	t.Parallel()
	records := run(t, newFake(3), "+1s for 9s pause store(1)\n+2s for 1s kill store(1)")
	require.Equal(t, at(2*time.Second), records[0].To())
	require.Empty(t, world.ImpairedAt(records, at(4*time.Second)))
}

// racingTarget calls beforePause at the last moment, as a parallel fault might.
type racingTarget struct {
	*fakeTarget
	watcher     *target.NodeWatcher
	beforePause func(world.NodeID)
}

func (r *racingTarget) SetTraits(traits *target.Traits) {
	traits.WatchNodes = func(w *target.NodeWatcher) { r.watcher = w }
}

func (r *racingTarget) Pause(n world.NodeID) error {
	r.beforePause(n)
	return r.fakeTarget.Pause(n)
}

func TestPauseThatRacesWithARestartEnds(t *testing.T) {
	t.Parallel()
	s, err := nemesis.ParseSchedule("+1s for 9s pause store(1)")
	require.NoError(t, err)
	for _, stoppedEarlier := range []bool{false, true} {
		r := &racingTarget{fakeTarget: newFake(3)}
		r.beforePause = func(n world.NodeID) {
			if !stoppedEarlier {
				r.watcher.Stopped(n, target.StopAtEvent)
			}
			r.watcher.Started(n)
		}
		tb := fault.NewTable(r, r.p.Now)
		tb.WatchNodes()
		records := nemesis.NewRunner(r, tb).Run(r.p, s, time.Hour, nil)
		require.False(t, r.paused[1])
		require.Empty(t, world.ImpairedAt(records, at(2*time.Second)))
	}
}

func TestRecordNamesTheNodeThatItsFaultHasRemoved(t *testing.T) {
	t.Parallel()
	records := run(t, newFake(5), "+1s for 1s wipe store(1)")
	require.True(t, records[0].TookEffect)
	require.Equal(t, []world.NodeID{1}, records[0].Nodes)
}
