package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
)

// A bug in code that few runs reach is found late or never. Each kind of event of the store and PD must
// therefore occur in reachPercentMin of the runs of each API. If a kind fails the test, give it a setting, a
// fault or a step that creates its demand.

const (
	reachPercentMin = 5
	// Each API gets batches of reachBatch runs until no kind falls short, but at most reachRunsMax runs. A kind
	// that is just above the goal thus does not fail by chance.
	reachBatch   = 200
	reachRunsMax = 1600
)

// reach holds what one run has reached. Thousands of whole summaries would take too much memory.
type reach struct {
	// events is the result of Summary.EventCounts.
	events map[string]uint64
	// checks counts the evaluations of each check, by its title.
	checks map[string]uint64
	// available is Summary.Available.
	available nemesis.Selection
	// effective is the set of the families and variants of the faults that took effect.
	effective []string
}

// searchReach performs the runs of a search, all of which must pass.
func searchReach(t *testing.T, flags ...string) (all []reach) {
	code, stdout, stderr := ordeal(t, t.TempDir(), append([]string{"run", "-json", "-keep=0", "-shrink=0"}, flags...)...)
	for line := range strings.Lines(stdout) {
		var s runs.Summary
		require.NoError(t, json.Unmarshal([]byte(line), &s))
		if err := s.Err(); err != nil {
			t.Errorf("%s seed %d: %v", s.Workload, s.Seed, err)
		}
		r := reach{events: s.EventCounts(), checks: map[string]uint64{}, available: s.Available}
		for _, c := range s.Checks {
			r.checks[c.Title] += c.Times
		}
		for _, f := range s.Faults {
			if f.TookEffect {
				r.effective = append(r.effective, f.Kind, f.Variant)
			}
		}
		r.effective = xslices.SortedSet(r.effective)
		all = append(all, r)
	}
	if code != cli.ExitOK {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	require.NotEmpty(t, all)
	return all
}

// A reachAPI holds the default runs of one API of the store. The tests of this file share them, and so must
// not run in parallel.
type reachAPI struct {
	name      string
	workloads []string
	// foreign lists the kinds of events that belong to the other API.
	foreign []string
	// runs holds the batches so far.
	runs []reach
}

var (
	txnAPI = &reachAPI{name: "transactions", workloads: []string{"txn"}}
	rawAPI = &reachAPI{
		name:      "raw",
		workloads: []string{"register", "scan", "churn", "batch"},
		foreign: []string{
			"request to PD tso", "store event GarbageRemoved", "store event GarbageScanned", "store event TxnApplied",
			"store event TxnRead", "store event TxnReplied",
		},
	}
)

// batch returns the reachBatch runs that follow the given number of earlier ones. It performs them unless
// another test has.
func (api *reachAPI) batch(t *testing.T, earlier int) []reach {
	if len(api.runs) == earlier {
		runs := searchReach(t, "-workload="+strings.Join(api.workloads, ","),
			fmt.Sprint("-seed=", 1+earlier/len(api.workloads)), fmt.Sprint("-seeds=", reachBatch/len(api.workloads)))
		require.Equal(t, reachBatch, len(runs))
		api.runs = append(api.runs, runs...)
	}
	return api.runs[earlier : earlier+reachBatch]
}

// impossibleKinds lists the topics on which a correct store never publishes. The first two fail a run, and the
// last three belong to PD.
var impossibleKinds = []string{
	"store event Inconsistent", "store event KeyBroken",
	"store event Fenced", "store event LeaderMessage", "store event LeaderReplied",
}

// shortfalls describes each kind that too few of the runs have. reached counts the runs by their kinds.
func shortfalls(reached map[string]int, runs int, exempt []string) (lines []string) {
	for _, kind := range slices.Sorted(maps.Keys(reached)) {
		// PD's members have the topics of a store too, and use only some of them.
		isUnusedTopic := strings.HasPrefix(kind, "PD event ") && reached[kind] == 0
		if 100*reached[kind] < reachPercentMin*runs && !isUnusedTopic && !slices.Contains(exempt, kind) {
			lines = append(lines, fmt.Sprintf("%s: %d of %d runs", kind, reached[kind], runs))
		}
	}
	return lines
}

func TestShortfalls(t *testing.T) {
	t.Parallel()
	reached := map[string]int{"state a": 5, "state b": 4, "state c": 0, "state d": 0, "PD event E": 0, "PD event F": 1}
	require.Equal(t, []string{"PD event F: 1 of 100 runs", "state b: 4 of 100 runs", "state c: 0 of 100 runs"},
		shortfalls(reached, 100, []string{"state d"}))
}

func TestRunsReachEveryKindOfEvent(t *testing.T) {
	testutil.OnlyLong(t)
	for _, api := range []*reachAPI{txnAPI, rawAPI} {
		reached := map[string]int{}
		var short []string
		runs := 0
		for runs == 0 || (len(short) > 0 && runs < reachRunsMax) {
			for _, r := range api.batch(t, runs) {
				for kind, n := range r.events {
					reached[kind] += int(min(n, 1))
				}
			}
			runs += reachBatch
			short = shortfalls(reached, runs, slices.Concat(api.foreign, impossibleKinds))
			t.Logf("%s, after %d runs: %q", api.name, runs, short)
		}
		if len(short) > 0 {
			t.Errorf("%s: fewer than %d%% of the runs have:\n%s", api.name, reachPercentMin, strings.Join(short, "\n"))
		}
	}
}

// familyPercentMin is the share of default runs in which each fault family must take effect.
const familyPercentMin = 10

func TestRunsReachEveryFault(t *testing.T) {
	testutil.OnlyLong(t)
	var available nemesis.Selection
	runsWith := map[string]int{}
	for _, r := range rawAPI.batch(t, 0) {
		available = xslices.SortedSet(append(available, r.available...))
		for _, name := range r.effective {
			runsWith[name]++
		}
	}
	require.NotEmpty(t, available)
	for _, v := range available.Variants() {
		family := fault.FamilyOf(v.Name)
		require.GreaterOrEqual(t, 100*runsWith[family], familyPercentMin*reachBatch, family)
		// The store's clients get the more precise net/interrupt in place of net/client.
		require.True(t, runsWith[v.Name] > 0 || v.Name == "net/client", "%s never took effect", v.Name)
	}
}

// TestRunsReachEveryCheck checks that some run evaluates each check of the built-in store. A summary may
// omit a check that was not evaluated, so the names come from a file that `make docs` derives from the source.
func TestRunsReachEveryCheck(t *testing.T) {
	testutil.OnlyLong(t)
	names, err := os.ReadFile("testdata/store-checks.txt")
	require.NoError(t, err)
	evaluations := map[string]uint64{}
	for name := range strings.Lines(string(names)) {
		evaluations[strings.TrimSuffix(name, "\n")] = 0
	}
	require.NotEmpty(t, evaluations)

	runs := 0
	add := func(batch []reach) (unreached []string) {
		runs += len(batch)
		for _, r := range batch {
			for title, times := range r.checks {
				evaluations[title] += times
			}
		}
		return xslices.Filter(slices.Sorted(maps.Keys(evaluations)), func(name string) bool { return evaluations[name] == 0 })
	}
	// The checks of balancing need stores that join, which few seeds choose by themselves.
	unreached := add(searchReach(t, "-workload=register", "-regions=20", "-seeds=5"))
	const pdSeeds = 40
	for i := 0; len(unreached) > 0 && runs < reachRunsMax; i++ {
		add(txnAPI.batch(t, i*reachBatch))
		add(rawAPI.batch(t, i*reachBatch))
		unreached = add(searchReach(t, "-workload=pd", fmt.Sprint("-seed=", 1+i*pdSeeds), fmt.Sprint("-seeds=", pdSeeds)))
	}
	require.Empty(t, unreached, "none of %d runs has evaluated these checks", runs)
}
