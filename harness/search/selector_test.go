package search_test

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/xslices"
)

// searchRuns returns the first n runs of a search with -until-fail and the given flags, for a system that
// shares its cluster.
func searchRuns(t *testing.T, n int, args ...string) (all []runs.Config) {
	d, _ := newSearcher(harness.Config{})
	d.Console = search.NewConsole(io.Discard)
	d.Workers = 1
	d.SharesCluster = true
	d.Executor = fakeExecutor(func(_ context.Context, c runs.Config, s *runs.Summary) error {
		all = append(all, c)
		if len(all) >= n {
			s.Verdict = checker.FAIL
		}
		return nil
	})
	require.Equal(t, cli.ExitFail, d.Main(append([]string{"-until-fail", "-shrink=0", "-out=" + t.TempDir()}, args...)))
	return all[:n] // the failed run is replayed
}

// countRuns returns the number of runs for which matches holds.
func countRuns(runs []runs.Config, matches func(runs.Config) bool) (n int) {
	for _, c := range runs {
		if matches(c) {
			n++
		}
	}
	return n
}

// runsByWorkload returns the number of runs of each main workload.
func runsByWorkload(runs []runs.Config) map[string]int {
	counts := map[string]int{}
	for _, c := range runs {
		counts[c.Workload]++
	}
	return counts
}

// mixedWorkloads selects three key-value workloads, and two with interfaces of their own.
const mixedWorkloads = "-workload=register,set,scan,watch,lock"

func TestGroupsOfWorkloadsGetEqualShares(t *testing.T) {
	t.Parallel()
	runs := searchRuns(t, 90, mixedWorkloads)
	want := map[string]int{"register": 10, "set": 10, "scan": 10, "watch": 30, "lock": 30}
	require.Equal(t, want, runsByWorkload(runs))
	require.Len(t, runsByWorkload(runs[:5]), 5, "every workload gets one run first")

	runs = searchRuns(t, 90, mixedWorkloads, "-seeds=18")
	want = map[string]int{"register": 18, "set": 18, "scan": 18, "watch": 18, "lock": 18}
	require.Equal(t, want, runsByWorkload(runs))
}

func TestSearchChoosesCompanions(t *testing.T) {
	t.Parallel()
	var kinds [][]string
	for _, c := range searchRuns(t, 100, mixedWorkloads) {
		if c.Workload == "lock" {
			kinds = append(kinds, c.Companions)
		}
	}
	require.Subset(t, kinds, [][]string{nil, {"register", "watch"}, {"set", "watch"}})

	isShared := func(c runs.Config) bool { return len(c.Companions) > 0 }
	require.Zero(t, countRuns(searchRuns(t, 100, mixedWorkloads, "-out="), isShared))
	require.Zero(t, countRuns(searchRuns(t, 100, mixedWorkloads, "-seeds=20"), isShared))
}

// TestSearchIsIndependentOfCores makes the runs of two workers wait for each other, so that they finish in
// any order.
func TestSearchIsIndependentOfCores(t *testing.T) {
	t.Parallel()
	const n = 60
	describe := func(c runs.Config) string { return fmt.Sprint(c.Workload, c.Seed, c.Companions) }
	d, _ := newSearcher(harness.Config{})
	d.Console = search.NewConsole(io.Discard)
	d.Workers = 2
	d.SharesCluster = true
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var mu sync.Mutex
	var performed []string
	meeting := make(chan struct{})
	d.Executor = fakeExecutor(func(_ context.Context, c runs.Config, _ *runs.Summary) error {
		mu.Lock()
		performed = append(performed, describe(c))
		if len(performed) == n {
			cancel()
		}
		mu.Unlock()
		select {
		case meeting <- struct{}{}:
		case <-meeting:
		case <-ctx.Done():
		}
		return nil
	})
	d.Job = func(context.Context) (checker.Verdict, error) { return d.SearchAndReport(ctx, search.Hooks{}) }
	d.Main([]string{mixedWorkloads, "-until-fail", "-out=" + t.TempDir()})
	require.ElementsMatch(t, xslices.Map(searchRuns(t, n, mixedWorkloads), describe), performed)
}
