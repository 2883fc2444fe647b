package catalog_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// observedTarget has five stores, of which 2 leads, and 3 and 4 never vote.
type observedTarget struct{ *processTarget }

func newObservedTarget() observedTarget { return observedTarget{newProcessTarget(5)} }

func (o observedTarget) Nodes() []target.Node {
	nodes := o.processTarget.Nodes()
	nodes[2].NonVoter, nodes[3].NonVoter = true, true
	return nodes
}

func (o observedTarget) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	o.f.recordCall("transfer to %d", to)
	return nil
}

func TestOnlyVotersFormQuorums(t *testing.T) {
	t.Parallel()
	s := newObservedTarget()
	require.Equal(t, []world.NodeID{1, 2, 5}, target.RegionAt(s, 0).Voters())
	require.Equal(t, 1, (&fault.Dice{StoreCount: 5, Options: fault.OptionsFor(s)}).DownMax())
	s.f.down[3], s.f.down[4] = true, true
	require.True(t, catalog.CanLoseStore(s))
	s.f.down = map[world.NodeID]bool{1: true}
	require.False(t, catalog.CanLoseStore(s))
}

func TestOnlyVotersReceiveTransfers(t *testing.T) {
	t.Parallel()
	s := newObservedTarget()
	runOn(t, s.f, "+1s transfer-leader region(0) to(1)\n+9s transfer-leader region(0) to(2)", s)
	require.Equal(t, []string{"transfer to 5", "transfer to 1"}, s.f.calls)
	require.Equal(t, catalog.TransferLeader{To: 1}, catalog.TransferTo(s, target.RegionAt(s, 0), 5))
}

func TestPartitionsLeaveTheLeaderWithNonVoters(t *testing.T) {
	t.Parallel()
	s := newObservedTarget()
	d := &fault.Dice{Rand: rand.New(rand.NewPCG(1, 1)), StoreCount: 5, Options: fault.OptionsFor(s)}
	faults := xslices.Map(make([]fault.Fault, 100), func(fault.Fault) fault.Fault { return catalog.RandomPartition(d) })
	count := xslices.Count(faults, func(f fault.Fault) bool {
		p, ok := f.(catalog.Partition)
		if !ok || p.OneWay {
			return false
		}
		_, second := catalog.StoreGroups(p, scopeOf(s.f.p, s))
		return slices.Equal(second, []world.NodeID{2, 3, 4})
	})
	require.Greater(t, count, 25)
}
