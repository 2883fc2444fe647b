package driver_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
)

// fakeSystem is a system that shares its cluster, and whose runs only reach states.
type fakeSystem struct {
	// traits is Driver.Traits.
	traits func(harness.Config) driver.Traits
	// reachesRareState, if not nil, reports whether a run reaches a state that few others reach.
	reachesRareState func(harness.Config) bool
	// reachesSituations, if not nil, reports whether a run reaches many rare situations of one group.
	reachesSituations func(harness.Config) bool
}

// search returns the first n runs of a search with -until-fail and the given flags.
func (f fakeSystem) search(t *testing.T, n int, args ...string) (runs []harness.Config) {
	d, _ := newDriver(harness.Config{})
	d.Console = driver.NewConsole(io.Discard)
	d.Workers = 1
	d.SharesCluster = true
	d.Traits = f.traits
	d.Executor = fakeExecutor(func(_ context.Context, c harness.Config, s *harness.Summary) error {
		runs = append(runs, c)
		if f.reachesRareState != nil && f.reachesRareState(c) {
			s.Reached[fmt.Sprint("rare ", c.Seed%10)] = 1
		}
		if f.reachesSituations != nil && f.reachesSituations(c) {
			for i := range 20 {
				s.Reached[fmt.Sprint("pairs", harness.SituationSeparator, c.Seed%10, "/", i)] = 1
			}
		}
		if len(runs) >= n {
			s.Verdict = checker.FAIL
		}
		return nil
	})
	require.Equal(t, driver.ExitFail, d.Main(append(args, "-until-fail", "-out=")))
	return runs[:n] // the failed run is replayed
}

// countRuns returns the number of runs for which matches holds.
func countRuns(runs []harness.Config, matches func(harness.Config) bool) (n int) {
	for _, c := range runs {
		if matches(c) {
			n++
		}
	}
	return n
}

// runsByWorkload returns the number of runs of each main workload.
func runsByWorkload(runs []harness.Config) map[string]int {
	counts := map[string]int{}
	for _, c := range runs {
		counts[c.Workload]++
	}
	return counts
}

// noiseTraits returns 30 traits that depend on the seed, and that no state depends on.
func noiseTraits(c harness.Config) driver.Traits {
	rng := rand.New(rand.NewPCG(c.Seed, 1))
	traits := driver.Traits{"constant": 3}
	for i := range 30 {
		traits[fmt.Sprint("noise ", i)] = float64(rng.IntN(100))
	}
	return traits
}

// mixedWorkloads selects three key-value workloads, and two with interfaces of their own.
const mixedWorkloads = "-workload=register,set,scan,watch,lock"

func TestGroupsOfWorkloadsGetEqualShares(t *testing.T) {
	t.Parallel()
	runs := fakeSystem{}.search(t, 90, mixedWorkloads)
	want := map[string]int{"register": 10, "set": 10, "scan": 10, "watch": 30, "lock": 30}
	require.Equal(t, want, runsByWorkload(runs))
	require.Len(t, runsByWorkload(runs[:5]), 5, "every workload gets one run first")

	runs = fakeSystem{}.search(t, 90, mixedWorkloads, "-seeds=18")
	want = map[string]int{"register": 18, "set": 18, "scan": 18, "watch": 18, "lock": 18}
	require.Equal(t, want, runsByWorkload(runs))
}

func TestSearchChoosesCompanions(t *testing.T) {
	t.Parallel()
	var kinds [][]string
	for _, c := range (fakeSystem{}).search(t, 100, mixedWorkloads) {
		if c.Workload == "lock" {
			kinds = append(kinds, c.Companions)
		}
	}
	require.Subset(t, kinds, [][]string{nil, {"register", "watch"}, {"set", "watch"}})

	isShared := func(c harness.Config) bool { return len(c.Companions) > 0 }
	require.Zero(t, countRuns(fakeSystem{}.search(t, 100, mixedWorkloads, "-with="), isShared))
	require.Zero(t, countRuns(fakeSystem{}.search(t, 100, mixedWorkloads, "-seeds=20"), isShared))
}

// TestSelectorLearnsTrait has rare states that only one plan in eight can reach.
func TestSelectorLearnsTrait(t *testing.T) {
	t.Parallel()
	merges := func(c harness.Config) bool { return rand.New(rand.NewPCG(c.Seed, 2)).IntN(8) == 0 }
	traits := func(c harness.Config) driver.Traits {
		traits := noiseTraits(c)
		if merges(c) {
			traits["merges"] = 1
		}
		return traits
	}
	system := fakeSystem{traits: traits, reachesRareState: merges}
	const n = 200
	runs := system.search(t, n)
	require.Greater(t, countRuns(runs, merges), 3*n/8)
	require.Less(t, countRuns(runs, merges), 7*n/8, "other plans are still explored")

	sameRun := func(a, b harness.Config) bool { return a.Workload == b.Workload && a.Seed == b.Seed }
	require.True(t, slices.EqualFunc(runs, system.search(t, n), sameRun), "one worker selects the same runs again")
	require.EqualValues(t, n, system.search(t, n, "-seeds=200")[n-1].Seed, "-seeds passes over no seed")
}

// TestSelectorLearnsWorkload checks that the workload is a trait within its group, and that rare states
// take no runs from the other groups.
func TestSelectorLearnsWorkload(t *testing.T) {
	t.Parallel()
	isScan := func(c harness.Config) bool { return c.Workload == "scan" }
	counts := runsByWorkload(fakeSystem{traits: noiseTraits, reachesRareState: isScan}.search(t, 300, mixedWorkloads))
	require.Equal(t, 100, counts["watch"])
	require.Equal(t, 100, counts["lock"])
	require.Greater(t, counts["scan"], 60)
	require.Greater(t, min(counts["register"], counts["set"]), 5, "other workloads are still explored")
}

// TestSelectorPursuesEachObjective has one kind of plan that reaches a rare state, and another that
// reaches twenty times as many situations. Both must get more than their eighth of the runs.
func TestSelectorPursuesEachObjective(t *testing.T) {
	t.Parallel()
	kindOf := func(c harness.Config) int { return rand.New(rand.NewPCG(c.Seed, 2)).IntN(8) }
	system := fakeSystem{
		traits:            func(c harness.Config) driver.Traits { return driver.Traits{fmt.Sprint(kindOf(c)): 1} },
		reachesRareState:  func(c harness.Config) bool { return kindOf(c) == 0 },
		reachesSituations: func(c harness.Config) bool { return kindOf(c) == 1 },
	}
	const n = 400
	runs := system.search(t, n)
	require.Greater(t, countRuns(runs, system.reachesRareState), n/5)
	require.Greater(t, countRuns(runs, system.reachesSituations), n/5)
}

// TestReservedPlansKeepTheirShare checks that such plans get neither fewer runs if they reach no rare
// state, nor more runs if only they do.
func TestReservedPlansKeepTheirShare(t *testing.T) {
	t.Parallel()
	isReserved := func(c harness.Config) bool { return c.Seed%10 == 0 }
	traits := func(c harness.Config) driver.Traits {
		if isReserved(c) {
			return driver.Traits{driver.Reserved: 1}
		}
		return driver.Traits{"ordinary": 1}
	}
	isOrdinary := func(c harness.Config) bool { return !isReserved(c) }
	const n = 600
	for _, reachesRareState := range []func(harness.Config) bool{isReserved, isOrdinary} {
		runs := fakeSystem{traits: traits, reachesRareState: reachesRareState}.search(t, n)
		require.InDelta(t, n/10, countRuns(runs, isReserved), n/10/3)
	}
}
