package shrink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
	"ordeal/world"
)

// fakeRun is the configuration of a system with a number of shards.
type fakeRun struct {
	runs.Config
	faults nemesis.Schedule
	steps  []nemesis.Step
	shards int
}

func parseFakeRun(c runs.Config) fakeRun {
	plan, _ := nemesis.ParsePlan(c.Schedule) // the runner has checked it
	shards, _ := strconv.Atoi(c.Options["shards"])
	return fakeRun{Config: c, faults: plan.Schedule, steps: plan.Steps, shards: shards}
}

func (c fakeRun) has(text string) bool {
	return slices.ContainsFunc(c.faults, func(e fault.Entry) bool { return fault.Text(e.Fault) == text })
}

// opCount returns an operation count of one per client and millisecond.
func opCount(c runs.Config) int { return int(c.Duration.Milliseconds()) * c.Clients }

// fakeRuns is an Executor whose runs fail if the function returns true. The function may edit the
// summary.
type fakeRuns func(fakeRun, *runs.Summary) (fails bool, err error)

func (f fakeRuns) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	s := &runs.Summary{Verdict: checker.OK, Kind: "stale read", Ops: checker.Counts{Ok: opCount(c)}}
	fails, err := f(parseFakeRun(c), s)
	if fails {
		s.Verdict = checker.FAIL
	}
	return s, err
}

// fakeOptions returns options with fake runs, which fail if fails returns true.
func fakeOptions(fails func(fakeRun) bool) Options {
	return Options{
		Runner: runs.Runner{
			Executor: fakeRuns(func(c fakeRun, _ *runs.Summary) (bool, error) { return fails(c), nil }),
		},
		Budget: time.Hour,
		Passes: []runs.ShrinkPass{{
			Parts: func(c runs.Config) int { return parseFakeRun(c).shards - 1 },
			Smaller: func(c runs.Config, n int) []runs.Config {
				c.Options = map[string]string{"shards": strconv.Itoa(parseFakeRun(c).shards - n)}
				return []runs.Config{c}
			},
		}},
	}
}

// fakeFailure returns the summary of a failed run with 5 clients and 16 shards.
func fakeFailure(schedule string, d time.Duration) *runs.Summary {
	c := runs.Config{Duration: d, Options: map[string]string{"shards": "16"}}.WithDefaults()
	s := &runs.Summary{
		Verdict:  checker.FAIL,
		Kind:     "stale read",
		Schedule: schedule,
		Ops:      checker.Counts{Ok: opCount(c)},
	}
	_ = runs.Runner{}.Record(c, s) // completes s as Run does, and cannot fail without a directory
	return s
}

func mustShrink(t *testing.T, s Options, schedule string, d time.Duration) fakeRun {
	t.Helper()
	best, _, err := Run(t.Context(), fakeFailure(schedule, d), s)
	require.NoError(t, err)
	return parseFakeRun(best.Config)
}

// TestShrinkKeepsRequiredParts checks that a bug that requires a partition, two clients and three
// shards shrinks to exactly that.
func TestShrinkKeepsRequiredParts(t *testing.T) {
	t.Parallel()
	var progress strings.Builder
	s := fakeOptions(func(c fakeRun) bool {
		return c.has("partition isolate(store(1))") && c.Clients >= 2 && c.shards >= 3
	})
	s.Status = func(text string) { progress.WriteString(text) }
	got := mustShrink(t, s, `
		+0.500s for 1.000s kill all
		+2.000s for 1.000s partition isolate(store(1))
		+4.000s for 1.000s kill store(2)`, 6*time.Second)
	require.Len(t, got.faults, 1)
	require.Less(t, got.faults[0].For, 50*time.Millisecond)
	require.Equal(t, 2, got.Clients)
	require.Equal(t, 3, got.shards)
	require.Equal(t, runs.DurationMin, got.Duration)
	require.Zero(t, got.SecondSeed, "the second seed is unchanged")
	require.Regexp(t, `1 run: 30000 operations .* runs: 40 operations`, progress.String(), "progress is reported")
}

// TestShrinkTriesSecondSeeds checks that a run that fails only with some second seeds keeps one of
// them.
func TestShrinkTriesSecondSeeds(t *testing.T) {
	t.Parallel()
	s := fakeOptions(func(c fakeRun) bool { return c.SecondSeed == 2 })
	got := mustShrink(t, s, "+0.500s for 1.000s kill all\n", 6*time.Second)
	require.Equal(t, uint64(2), got.SecondSeed)
	require.Empty(t, got.faults)
}

// TestShrinkEndsWithALongFault checks that the search terminates if the failure requires one very
// long fault.
func TestShrinkEndsWithALongFault(t *testing.T) {
	t.Parallel()
	count := 0
	s := fakeOptions(nil)
	s.Runner.Executor = fakeRuns(func(c fakeRun, _ *runs.Summary) (bool, error) {
		count++
		if count > 1000 {
			return false, errors.New("the search does not terminate")
		}
		return c.has("partition isolate(store(1))") && c.Duration >= 25*time.Second, nil
	})
	got := mustShrink(t, s, "+0.500s for 28.000s partition isolate(store(1))\n+29.000s for 0.100s kill store(2)\n",
		30*time.Second)
	require.Len(t, got.faults, 1)
	require.Less(t, got.Duration, 29*time.Second)
}

// TestShrinkFindsTheCulprit checks that one culprit among many faults is found cheaply by trying
// single faults in short runs.
func TestShrinkFindsTheCulprit(t *testing.T) {
	t.Parallel()
	var all strings.Builder
	for i := range 80 {
		fault := "kill store(2)"
		if i%8 == 3 {
			fault = "partition isolate(store(1))"
		}
		fmt.Fprintf(&all, "+%d.%03ds for 0.900s %s\n", i/8, i%8*125, fault)
	}
	runs := 0
	ops := 0
	s := fakeOptions(func(c fakeRun) bool {
		runs++
		ops += opCount(c.Config)
		return c.has("partition isolate(store(1))")
	})
	got := mustShrink(t, s, all.String(), 10*time.Second)
	require.Len(t, got.faults, 1)
	require.Equal(t, 1, got.Clients)
	require.LessOrEqual(t, got.Duration, 100*time.Millisecond)
	require.Less(t, runs, 150)
	require.Less(t, ops, 3*5*10_000, "the search costs less than three original runs")
}

// TestShrinkEndsWithoutOperations checks that the search terminates if the run has no operations.
func TestShrinkEndsWithoutOperations(t *testing.T) {
	t.Parallel()
	count := 0
	s := fakeOptions(nil)
	s.Runner.Executor = fakeRuns(func(_ fakeRun, sum *runs.Summary) (bool, error) {
		count++
		sum.Ops = checker.Counts{}
		return true, nil
	})
	got := mustShrink(t, s, "+0.500s for 1.000s kill all\n", 6*time.Second)
	require.Empty(t, got.faults)
	require.Less(t, count, 50)
}

// TestShrinkRemovesIneffectiveFaults checks that ineffective faults are removed even if the
// budget is spent.
func TestShrinkRemovesIneffectiveFaults(t *testing.T) {
	t.Parallel()
	const effective = "partition isolate(store(1))"
	const idle = "kill all"
	s := fakeOptions(func(c fakeRun) bool { return c.has(effective) })
	first := fakeFailure("+0.100s for 0.100s "+effective+"\n+0.200s for 0.100s "+idle, time.Second)
	first.VirtualS = 1
	first.Faults = []world.FaultRecord{{Fault: effective, TookEffect: true}, {Fault: idle, Entry: 1}}
	s.Budget = 0
	best, _, err := Run(t.Context(), first, s)
	require.NoError(t, err)
	require.Len(t, parseFakeRun(best.Config).faults, 1)
	require.True(t, parseFakeRun(best.Config).has(effective))
}

func TestShrinkStopsAtFirstError(t *testing.T) {
	t.Parallel()
	s := fakeOptions(nil)
	calls := 0
	broken := syscall.ENOSPC
	s.Runner.Executor = fakeRuns(func(fakeRun, *runs.Summary) (bool, error) {
		calls++
		return false, broken
	})
	_, _, err := Run(t.Context(), fakeFailure("", time.Second), s)
	require.ErrorIs(t, err, broken)
	require.Equal(t, 1, calls)
}

func TestLivenessFailuresAreAlike(t *testing.T) {
	t.Parallel()
	liveness := []known.Failure{{Follows: true}}
	serves := &runs.Summary{Verdict: checker.FAIL, Kind: "region does not serve", Failures: liveness}
	settles := &runs.Summary{Verdict: checker.FAIL, Kind: "cluster does not settle", Failures: liveness}
	safety := &runs.Summary{Verdict: checker.FAIL, Kind: "ID reused"}
	require.True(t, failsAlike(serves, settles))
	require.False(t, failsAlike(serves, safety))
}

// findingsOf returns the findings of a run with one new anomaly.
func findingsOf(anomaly string) []known.Failure {
	return []known.Failure{{Status: known.StatusNew, Symptom: anomaly}}
}

// shrinkPuts shrinks a run of two faults and 1,000 puts, one to each of the keys "0" to "999". anomaly
// returns the anomaly of a scripted run with the given keys, or "" if it passes.
func shrinkPuts(t *testing.T, anomaly func(c fakeRun, keys []string) string) (best fakeRun, count int) {
	t.Helper()
	first := fakeFailure("+1.000s for 1.000s kill all\n+5.000s for 1.000s kill store(2)", 10*time.Second)
	first.Failures = findingsOf("lost write")
	first.Script = &workloads.Script{Version: workloads.ScriptVersion}
	for i := range 1000 {
		first.Script.Lines = append(first.Script.Lines, workloads.Line{
			Workload: first.Config.Workload,
			At:       time.Duration(i) * 10 * time.Millisecond,
			Call:     workloads.Call{Kind: "put", Key: fmt.Sprint(i)},
			Result:   workloads.CallResult{Involved: i == 500},
		})
	}

	d := fakeOptions(nil)
	d.Runner.Executor = fakeRuns(func(c fakeRun, sum *runs.Summary) (bool, error) {
		count++
		if c.Script == nil {
			return false, nil
		}
		sum.Script = c.Script
		sum.Ops.Ok = len(c.Script.Lines)
		found := anomaly(c, keysOf(c))
		sum.Failures = findingsOf(found)
		return found != "", nil
	})
	small, _, err := Run(t.Context(), first, d)
	require.NoError(t, err)
	return parseFakeRun(small.Config), count
}

func keysOf(c fakeRun) []string {
	return xslices.Map(c.Script.Lines, func(l workloads.Line) string { return l.Key })
}

func TestShrinkKeepsNeededCalls(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"499", "450", "3"} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			best, runs := shrinkPuts(t, func(c fakeRun, keys []string) string {
				if slices.Contains(keys, cause) && slices.Contains(keys, "500") && c.has("kill all") {
					return "lost write"
				}
				return "stale read"
			})
			require.NotNil(t, best.Script)
			require.Equal(t, []string{cause, "500"}, keysOf(best), "another anomaly does not count")
			require.Len(t, best.faults, 1)
			require.Less(t, best.Duration, time.Second)
			require.Less(t, runs, 200)
		})
	}
}

func TestShrinkKeepsNeededPause(t *testing.T) {
	t.Parallel()
	best, _ := shrinkPuts(t, func(c fakeRun, _ []string) string {
		if len(c.faults) > 0 && c.faults[0].For >= time.Second {
			return "lost write"
		}
		return ""
	})
	require.Empty(t, best.Script.Lines)
	require.Len(t, best.faults, 1)
}

func TestRemovedFaults(t *testing.T) {
	t.Parallel()
	original := []world.FaultRecord{
		{Fault: "kill all", AtS: 1},
		{Fault: "kill all", AtS: 2},
		{Fault: "pause leader", AtS: 3},
		{Fault: "kill all", AtS: 5},
	}
	kept := []world.FaultRecord{{Fault: "kill all"}}
	require.ElementsMatch(t, []int{0, 2, 3}, removedFaults(original, kept, 4 /* failedS */))
}
