package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestSchedulerSetChanges checks that pausing, removing and adding schedulers changes which ones
// run, and that invalid changes fail with ErrScheduler.
func TestSchedulerSetChanges(t *testing.T) {
	t.Parallel()
	p, err := NewSchedulerSet("balance-leader", "replica", "evict-leader-3", "joint-state", "balance-region")
	require.NoError(t, err)
	require.Equal(t, []string{"joint-state", "replica", "evict-leader-3", "balance-region", "balance-leader"},
		p.Names(), "names must be in execution order")
	require.Equal(t, []uint64{3}, p.Stores(KindEvictLeader))
	running := func(now world.Time) (names []string) {
		for _, s := range p.Running(now) {
			names = append(names, s.Name)
		}
		return names
	}
	require.NoError(t, p.Pause("balance-region", world.Time(time.Minute)))
	require.Equal(t, []string{"evict-leader-3", "balance-leader"}, running(world.Time(time.Second)))
	require.Equal(t, []string{"evict-leader-3", "balance-region", "balance-leader"}, running(world.Time(time.Minute)))
	require.NoError(t, p.Pause("balance-region", 0))
	require.Len(t, running(world.Time(time.Second)), 3)
	old := p
	require.NoError(t, old.Pause("balance-leader", world.Time(time.Minute)))
	p, err = NewSchedulerSet("balance-leader", "balance-region", "grant-leader-2")
	require.NoError(t, err)
	p.InheritPauses(old)
	require.Equal(t, []string{"grant-leader-2", "balance-region"}, running(0))
	require.NoError(t, p.Pause("balance-leader", 0))
	require.Empty(t, p.Stores(KindEvictLeader))
	require.Equal(t, []string{"grant-leader-2", "balance-region", "balance-leader"}, running(0))
	add := func(name string) error {
		_, err := NewSchedulerSet(append(p.Names(), name)...)
		return err
	}
	for _, err := range []error{
		add("balance-region"),    // already present
		add("balance"),           // unknown name
		add("evict-leader"),      // missing store ID
		add("evict-leader-x"),    // malformed store ID
		add("evict-leader-0"),    // invalid store ID
		p.Pause("hot-region", 0), // not present
	} {
		require.ErrorIs(t, err, ErrScheduler)
	}
	unknown := add("balance")
	require.ErrorContains(t, unknown, `scheduler: unknown name "balance" (valid: `)
	require.ErrorContains(t, unknown, ", evict-leader-STORE")
	for _, s := range Schedulers() {
		require.ErrorContains(t, unknown, s.Name)
	}
}
