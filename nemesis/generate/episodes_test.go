package generate

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// shortSchedules returns the schedules of 300 short runs of a real system.
func shortSchedules(stores int) (all []nemesis.Schedule) {
	for seed := range uint64(300) {
		system := slowTarget{Target: newProcessTarget(stores), election: 2 * time.Second}
		all = append(all, GenerateFor(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 10*time.Second, system))
	}
	return all
}

func TestEpisodesVary(t *testing.T) {
	t.Parallel()
	var fewFamilies, repeated int
	repeatedFamilies := map[string]bool{}
	for _, s := range shortSchedules(3) {
		parsed, err := nemesis.ParseSchedule(s.String())
		require.NoError(t, err)
		require.Len(t, parsed, len(s))
		require.LessOrEqual(t, lengthOf(s), 10*time.Second)
		families, times := map[string]bool{}, map[string]int{}
		for _, e := range withoutBlackouts(s) {
			families[fault.VariantOf(e.Fault)] = true
			if times[fault.Text(e.Fault)]++; times[fault.Text(e.Fault)] == 8 {
				repeated++
				repeatedFamilies[fault.VariantOf(e.Fault)] = true
			}
		}
		if len(families) <= 2 {
			fewFamilies++
		}
	}
	require.InDelta(t, 120, fewFamilies, 80)
	require.InDelta(t, 50, repeated, 25)
	require.Greater(t, len(repeatedFamilies), 2)
}

// withoutBlackouts returns s without the power losses that every run in real time has.
func withoutBlackouts(s nemesis.Schedule) nemesis.Schedule {
	return slices.DeleteFunc(slices.Clone(s), func(e fault.Entry) bool { return e == blackoutAt(e.At) })
}

func TestSomeRunsEndNoProcess(t *testing.T) {
	t.Parallel()
	noExits := 0
	for _, s := range shortSchedules(3) {
		if !slices.ContainsFunc(withoutBlackouts(s), func(e fault.Entry) bool { return endsProcess(e.Fault) }) {
			noExits++
		}
	}
	require.InDelta(t, 100, noExits, 40)
}

func TestOpeningFitsInRunShorterThanElection(t *testing.T) {
	t.Parallel()
	replacements := fault.Variant{Generate: nemesis.Selection{"member/replace"}.Variants()[0].Generate}
	for seed := range uint64(20) {
		g := newGenerator(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), time.Second, 3, fault.OptionsFor(slowTarget{Target: newProcessTarget(3), election: time.Minute}))
		opening, _ := g.openingFault([]fault.Variant{replacements}, 0)
		require.LessOrEqual(t, opening.At+opening.For, time.Second)
	}
}

// TestChain checks that, while the absence passes from one minority to the next, the store that
// crashes is the one in both quorums.
func TestChain(t *testing.T) {
	t.Parallel()
	families, err := nemesis.ParseSelection("partition/store,pause/node,disk/device")
	require.NoError(t, err)
	for _, stores := range []int{3, 5} {
		crashes := 0
		for seed := range uint64(20) {
			g := newGenerator(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), time.Minute, stores, fault.OptionsFor(slowTarget{Target: newShardedTarget(stores), election: 2 * time.Second}))
			var before, absent []world.NodeID
			var crashed world.NodeID
			var last fault.Entry
			for _, e := range g.chain(families.Variants(), 0) {
				var on fault.Selector
				switch f := e.Fault.(type) {
				case catalog.Disk:
					crashed = world.NodeID(f.Nodes.N)
					continue
				case catalog.Pause:
					on = f.Nodes
				case catalog.Partition:
					if on = f.First; on == fault.Rest {
						on = f.Second
					}
				}
				if e.At > last.At {
					require.Less(t, e.At, last.End(), "the absences overlap")
					before, absent = absent, nil
				}
				last, absent = e, append(absent, world.NodeID(on.N))
				require.NotContains(t, before, world.NodeID(on.N))
				if len(absent) == stores/2 && crashed != 0 {
					require.NotContains(t, slices.Concat(before, absent), crashed)
					crashed, crashes = 0, crashes+1
				}
			}
		}
		require.Greater(t, crashes, 20)
	}
}

// manyRunsTarget is a target whose processes run in simulated time, on simulated disks.
type manyRunsTarget struct {
	*processTarget
	target.Disks
}

func (m manyRunsTarget) SetTraits(traits *target.Traits) {
	m.processTarget.SetTraits(traits)
	traits.ManyRuns = true
}

// TestBlackoutsLeaveTheEndAlone checks that no power loss is planned where it would cure the damage of
// all other faults.
func TestBlackoutsLeaveTheEndAlone(t *testing.T) {
	t.Parallel()
	for _, duration := range []time.Duration{10 * time.Second, time.Minute} {
		g := newGenerator(rand.New(rand.NewPCG(1, 1)), nemesis.All(), duration, 3, fault.OptionsFor(newProcessTarget(3)))
		blackouts := g.blackouts(g.enabled())
		require.NotEmpty(t, blackouts)
		require.LessOrEqual(t, blackouts[len(blackouts)-1].At, duration/2)
	}
	simulated := fault.OptionsFor(manyRunsTarget{processTarget: newProcessTarget(3)})
	g := newGenerator(rand.New(rand.NewPCG(1, 1)), nemesis.All(), time.Minute, 3, simulated)
	require.Empty(t, g.blackouts(g.enabled()))
}
