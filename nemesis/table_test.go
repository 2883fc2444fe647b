package nemesis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
			s, err := ParseSchedule("+1s for 3s " + fault + "\n" + second + fault)
			require.NoError(t, err)
			var states []bool
			Run(f.p, f, s, time.Hour, func(world.FaultRecord) { states = append(states, isImpaired(f)) })
			require.Equal(t, []bool{true, true, true, false}, states, "%v", s)
		}
	}
}

func TestDiskFaultsCombine(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	slow, _ := inject(f, DiskFaultOn(1, world.DiskFault{Slow: time.Second}))
	low := NewInjector(target.With(f, slow.row.table), Step{}, f.p.Now).Inject(f.p, 0, DiskFaultOn(1, world.DiskFault{Low: true}))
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
