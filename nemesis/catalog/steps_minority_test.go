package catalog_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/steps"
	"ordeal/world"
)

// TestMinorityLeavesPDAQuorum checks that a wiped member of PD counts toward the minority. Otherwise the step
// would take PD's quorum, and then accuse PD.
func TestMinorityLeavesPDAQuorum(t *testing.T) {
	t.Parallel()
	chosenMembers := func(pds, wiped []world.NodeID) (chosen []world.NodeID) {
		system := newFake(5)
		system.pds, system.fenced = pds, wiped
		in := nemesis.NewInjector(system, fault.NewTable(system, system.p.Now), nemesis.Step{})
		for seed := range uint64(150) {
			m, unfit := steps.ChooseMinority(system.p, in, rand.New(rand.NewPCG(seed, 0)), time.Second)
			require.Empty(t, unfit)
			chosen = append(chosen, xslices.Difference(m.Nodes, system.stores)...)
		}
		slices.Sort(chosen)
		return slices.Compact(chosen)
	}
	three := []world.NodeID{100, 101, 102}
	five := []world.NodeID{100, 101, 102, 103, 104}
	require.Equal(t, three, chosenMembers(three, nil))
	require.Empty(t, chosenMembers(three, three[2:]))
	require.Equal(t, five[:4], chosenMembers(five, five[4:]))
	require.Empty(t, chosenMembers(five, five[3:]))
}
