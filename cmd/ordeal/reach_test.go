package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/driver/cli"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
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

// reachAPIs lists the workloads of each API, and the kinds that belong to the other one.
var reachAPIs = []struct {
	name      string
	workloads []string
	foreign   []string
}{
	{name: "transactions", workloads: []string{"txn"}},
	{
		name:      "raw",
		workloads: []string{"register", "scan", "churn", "batch"},
		foreign: []string{
			"request to PD tso", "store event GarbageRemoved", "store event GarbageScanned", "store event TxnApplied",
			"store event TxnRead",
		},
	},
}

// impossibleKinds lists the topics on which a correct store never publishes. The last three belong to PD.
var impossibleKinds = []string{
	"store event Inconsistent", "store event Fenced", "store event LeaderMessage", "store event LeaderReplied",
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

// addReach performs a batch of runs of some workloads, and counts them in reached. It follows the given number
// of earlier runs.
func addReach(t *testing.T, reached map[string]int, workloads []string, earlier int) {
	code, stdout, stderr := ordeal(t, t.TempDir(), "run", "-nemesis=all", "-json", "-keep=0", "-shrink=0",
		"-workload="+strings.Join(workloads, ","),
		fmt.Sprint("-seed=", 1+earlier/len(workloads)), fmt.Sprint("-seeds=", reachBatch/len(workloads)))
	require.Equal(t, cli.ExitOK, code, stderr)
	for line := range strings.Lines(stdout) {
		var s harness.Summary
		require.NoError(t, json.Unmarshal([]byte(line), &s))
		for kind, n := range s.EventCounts() {
			reached[kind] += int(min(n, 1))
		}
	}
}

func TestRunsReachEveryKindOfEvent(t *testing.T) {
	testutil.OnlyLong(t)
	for _, api := range reachAPIs {
		reached := map[string]int{}
		var short []string
		runs := 0
		for runs == 0 || (len(short) > 0 && runs < reachRunsMax) {
			addReach(t, reached, api.workloads, runs)
			runs += reachBatch
			short = shortfalls(reached, runs, slices.Concat(api.foreign, impossibleKinds))
		}
		if len(short) > 0 {
			t.Errorf("%s: fewer than %d%% of the runs have:\n%s", api.name, reachPercentMin, strings.Join(short, "\n"))
		}
	}
}

// pairsPercentMin is the share of the possible pairs that the first reachBatch runs must reach.
const pairsPercentMin = 95

// TestRunsReachEveryPair checks that each change of a region finds a replica in each unusual state, unless
// the store prevents that. If a pair is missing, improve its construction in the step pairs.
func TestRunsReachEveryPair(t *testing.T) {
	testutil.OnlyLong(t)
	workloads := []string{"register", "scan", "churn", "batch"}
	counts := map[string]uint64{}
	var missing []string
	for runs := 0; runs == 0 || (len(missing) > 0 && runs < reachRunsMax); runs += reachBatch {
		code, stdout, stderr := ordeal(t, t.TempDir(), "run", "-json", "-keep=0", "-shrink=0",
			"-workload="+strings.Join(workloads, ","),
			fmt.Sprint("-seed=", 1+runs/len(workloads)), fmt.Sprint("-seeds=", reachBatch/len(workloads)))
		require.Equal(t, cli.ExitOK, code, stderr)
		for line := range strings.Lines(stdout) {
			var s harness.Summary
			require.NoError(t, json.Unmarshal([]byte(line), &s))
			for name, n := range s.Reached {
				if pair, ok := strings.CutPrefix(name, "pairs"+harness.SituationSeparator); ok {
					counts[pair] += n
				}
			}
		}
		require.NotEmpty(t, counts)
		missing = xslices.Filter(slices.Sorted(maps.Keys(counts)), func(pair string) bool { return counts[pair] == 0 })
		require.LessOrEqual(t, 100*len(missing), (100-pairsPercentMin)*len(counts), missing)
	}
	require.Empty(t, missing)
}

// familyPercentMin is the share of default runs in which each fault family must take effect.
const familyPercentMin = 10

func TestRunsReachEveryFault(t *testing.T) {
	testutil.OnlyLong(t)
	code, stdout, stderr := ordeal(t, t.TempDir(), "run", "-json", "-keep=0", "-shrink=0", "-workload=register",
		fmt.Sprint("-seeds=", reachBatch))
	require.Equal(t, cli.ExitOK, code, stderr)
	var available nemesis.Selection
	runsWith := map[string]int{}
	for line := range strings.Lines(stdout) {
		var s harness.Summary
		require.NoError(t, json.Unmarshal([]byte(line), &s))
		available = xslices.SortedSet(append(available, s.Available...))
		var effective []string
		for _, f := range s.Faults {
			if f.TookEffect {
				effective = append(effective, f.Kind, f.Variant)
			}
		}
		for _, name := range xslices.SortedSet(effective) {
			runsWith[name]++
		}
	}
	require.NotEmpty(t, available)
	for _, v := range available.Variants() {
		family := nemesis.FamilyOf(v.Name)
		require.GreaterOrEqual(t, 100*runsWith[family], familyPercentMin*reachBatch, family)
		// The store's clients get the more precise net/interrupt in place of net/client.
		require.True(t, runsWith[v.Name] > 0 || v.Name == "net/client", "%s never took effect", v.Name)
	}
}

// checkRow matches the name in a row of the reference of the checks.
var checkRow = regexp.MustCompile("(?m)^\\| `(.+?)` \\|")

// TestRunsReachEveryCheck checks that some run evaluates each check of the built-in store. It takes their
// names from the reference, because a summary may omit a check that was not evaluated.
func TestRunsReachEveryCheck(t *testing.T) {
	testutil.OnlyLong(t)
	page, err := os.ReadFile("../../docs/reference/checks.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## The built-in store\n")
	evaluations := map[string]uint64{}
	for _, row := range checkRow.FindAllStringSubmatch(section, -1) {
		evaluations[row[1]] = 0
	}
	require.NotEmpty(t, evaluations)

	runs := 0
	search := func(flags ...string) (unreached []string) {
		code, stdout, stderr := ordeal(t, t.TempDir(), append([]string{"run", "-json", "-keep=0", "-shrink=0"}, flags...)...)
		require.Equal(t, cli.ExitOK, code, stderr)
		for line := range strings.Lines(stdout) {
			runs++
			var s harness.Summary
			require.NoError(t, json.Unmarshal([]byte(line), &s))
			for _, c := range s.Checks {
				evaluations[c.Title] += c.Times
			}
		}
		return xslices.Filter(slices.Sorted(maps.Keys(evaluations)), func(name string) bool { return evaluations[name] == 0 })
	}
	// The checks of balancing need stores that join, which no seed chooses.
	unreached := search("-workload=register", "-nodes=5", "-joining-nodes=2", "-regions=16", "-seeds=3")
	const seeds = 5
	for seed := 1; len(unreached) > 0 && runs < reachRunsMax; seed += seeds {
		unreached = search(fmt.Sprint("-seed=", seed), fmt.Sprint("-seeds=", seeds))
	}
	require.Empty(t, unreached, "none of %d runs has evaluated these checks", runs)
}
