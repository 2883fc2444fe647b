package catalog_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestDecommission(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	decommission := catalog.Decommission{Nodes: fault.Store(2)}
	first, record := inject(f, decommission)
	require.NoError(t, first.Err)
	require.Equal(t, fault.Evidence{TookEffect: true, Text: "decommissioning s2 with 2 replicas"}, first.Evidence)
	r, err := nemesis.Apply(f.p, f, decommission)
	require.NoError(t, err)
	require.Equal(t, "s2 is already being decommissioned", r.Skipped)
	require.NoError(t, first.Heal(f.p))
	require.Equal(t, first.Text+"; s6 joined; s2 has 2 replicas", record().Evidence)
	r, err = catalog.ReplaceLeaving(f.p, f)
	require.NoError(t, err)
	require.Equal(t, fault.Evidence{Text: "s2 has 2 replicas"}, r, "the store already has a replacement")
	require.Equal(t, []string{"leave 2", "join 6"}, f.calls)

	// Other faults do not place replicas on the departing store.
	require.NotContains(t, target.SpareStores(f, f.regions[2]), world.NodeID(2))
	require.Contains(t, target.SpareStores(f, f.regions[2]), world.NodeID(6))
}

// TestDecommissionAddsReplacementFirst checks that a replacement joins first if too few stores would remain,
// and that no second one joins when the fault ends.
func TestDecommissionAddsReplacementFirst(t *testing.T) {
	t.Parallel()
	f := newFake(4)
	f.down[4] = true
	decommission := catalog.Decommission{Nodes: fault.Selector{Kind: fault.SelectAll}}
	first, record := inject(f, decommission)
	require.NoError(t, first.Err)
	require.Equal(t, fault.Evidence{TookEffect: true, Text: "s5 joined; decommissioning s1 with 2 replicas"}, first.Evidence)
	require.NoError(t, first.Heal(f.p))
	require.Equal(t, first.Text+"; s1 has 2 replicas", record().Evidence)
	require.Equal(t, []string{"join 5", "leave 1"}, f.calls)
}

func TestDecommissionIsRefused(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	f.adminErr = errors.New("add a store first")
	r, err := nemesis.Apply(f.p, f, catalog.Decommission{Nodes: fault.Store(1)})
	require.EqualError(t, err, "decommission s1: add a store first")
	require.False(t, r.TookEffect)
	require.Len(t, f.calls, catalog.ChangeTries)
	r, err = nemesis.Apply(f.p, f, catalog.Decommission{Nodes: fault.Store(9)})
	require.NoError(t, err)
	require.Equal(t, "store(9) does not exist", r.Skipped)
}

// TestHealAllAddsReplacements checks that HealAll adds a replacement for a departing store.
func TestHealAllAddsReplacements(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.leaving = []world.NodeID{3}
	r, err := healAll(f.p, f)
	require.NoError(t, err)
	require.Equal(t, fault.Evidence{Text: "s4 joined"}, r)
}

// lateRemovalTarget is a target on which an earlier removal of store 2 takes effect just before the
// next request. Like PD, it refuses a removal that would leave too few stores.
type lateRemovalTarget struct{ *fakeTarget }

func (t lateRemovalTarget) Decommission(p world.Proc, n world.NodeID) error {
	if len(t.leaving) == 0 {
		t.leaving = []world.NodeID{2}
	}
	if t.joined <= len(t.leaving) {
		return errors.New("add a store first")
	}
	return t.fakeTarget.Decommission(p, n)
}

// TestHealReplacesStoreRemovedLate checks that healing also replaces a store whose removal takes
// effect after the first count.
func TestHealReplacesStoreRemovedLate(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.lost = []world.NodeID{3}
	_, err := catalog.DecommissionLost(f.p, lateRemovalTarget{f}, catalog.HealAllTimeout)
	require.NoError(t, err)
	require.Equal(t, 2, f.joined)
	require.Equal(t, []world.NodeID{2, 3}, f.leaving)
}

// TestDecommissionWithoutReplacement checks that no store is decommissioned if no replacement can join.
func TestDecommissionWithoutReplacement(t *testing.T) {
	t.Parallel()
	f := newFake(fakeStoresMax)
	r, err := nemesis.Apply(f.p, f, catalog.Decommission{Nodes: fault.Store(1)})
	require.NoError(t, err)
	require.Equal(t, "the cluster has 9 stores and cannot add a replacement for s1", r.Skipped)

	f = newFake(fakeStoresMax - 1)
	f.leaving = []world.NodeID{2} // s2 has no replacement yet
	r, err = nemesis.Apply(f.p, f, catalog.Decommission{Nodes: fault.Store(1)})
	require.NoError(t, err)
	require.NotEmpty(t, r.Skipped, "the last slot is reserved for the replacement of s2")
	require.Empty(t, f.calls)
}

// TestSelectorFollowsReplacements checks that selecting a discarded store resolves to its replacement.
func TestSelectorFollowsReplacements(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	f.stores, f.replacements = []world.NodeID{2, 4, 5, 7}, map[world.NodeID]world.NodeID{1: 6, 6: 7, 2: 4}
	for of, want := range map[uint64]world.NodeID{1: 7, 2: 2, 6: 7} {
		require.Equal(t, []world.NodeID{want}, scopeOf(f.p, f).Select(fault.Selector{Kind: fault.SelectStore, N: of}))
	}
	requireSkip(t, "store(3) does not exist", func() { scopeOf(f.p, f).Select(fault.Store(3)) })
}
