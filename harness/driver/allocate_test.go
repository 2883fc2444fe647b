package driver_test

import (
	"context"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
)

// searchedRuns returns the first 100 runs after the survey of a system that shares its cluster, and
// whose workloads enter the given blocks.
func searchedRuns(t *testing.T, entered map[string][]byte, args ...string) (runs []harness.Config) {
	d, _ := newDriver(harness.Config{})
	d.Console = driver.NewConsole(io.Discard)
	d.Workers = 1
	d.Surveys = true
	d.SharesCluster = true
	d.Executor = fakeExecutor(func(_ context.Context, c harness.Config, s *harness.Summary) error {
		s.Entered = entered[c.Workload]
		if !c.Survey {
			runs = append(runs, c)
		}
		if len(runs) >= 100 {
			s.Verdict = checker.FAIL
		}
		return nil
	})
	code := d.Main(append(args, "-workload=register,set,scan,watch,lock", "-until-fail", "-out="))
	require.Equal(t, driver.ExitFail, code)
	return runs[:100]
}

func TestSearchAllocatesRuns(t *testing.T) {
	t.Parallel()
	common := slices.Repeat([]byte{1}, 1000)
	entered := map[string][]byte{
		"register": common,
		"set":      common,
		"lock":     common,
		"scan":     slices.Concat(common, []byte{1}),
		"watch":    slices.Concat(common, []byte{0, 1, 1}),
	}
	expect := func(want map[string]int, runs []harness.Config) {
		t.Helper()
		got := map[string]int{}
		for _, c := range runs {
			got[c.Workload]++
		}
		require.InDeltaMapValues(t, want, got, 1)
	}
	expect(map[string]int{"register": 5, "set": 5, "lock": 5, "scan": 30, "watch": 55}, searchedRuns(t, entered))
	// Without blocks, the key-value workloads count as one.
	expect(map[string]int{"register": 13, "set": 13, "scan": 13, "watch": 30, "lock": 30}, searchedRuns(t, nil))
	expect(map[string]int{"register": 20, "set": 20, "scan": 20, "watch": 20, "lock": 20},
		searchedRuns(t, entered, "-seeds=20"))
}

func TestSearchChoosesCompanions(t *testing.T) {
	t.Parallel()
	var kinds [][]string
	for _, c := range searchedRuns(t, nil) {
		if c.Workload == "lock" {
			kinds = append(kinds, c.Companions)
		}
	}
	require.Subset(t, kinds, [][]string{nil, {"register", "watch"}, {"set", "watch"}})

	isShared := func(c harness.Config) bool { return len(c.Companions) > 0 }
	require.False(t, slices.ContainsFunc(searchedRuns(t, nil, "-with="), isShared))
	require.False(t, slices.ContainsFunc(searchedRuns(t, nil, "-seeds=20"), isShared))
}
