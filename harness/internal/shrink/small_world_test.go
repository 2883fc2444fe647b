package shrink

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
)

// shardedSystem is a steppingSystem that counts events and operations. The function returns the check
// that fails at the end of the first race, or "".
type shardedSystem func(fakeRun) (check string)

func (failure shardedSystem) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	run := parseFakeRun(c)
	check := failure(run)
	fails := func(_ fakeRun, step nemesis.Step) bool { return step.Name == "race" && check != "" }
	s, err := steppingSystem(fails).Run(ctx, c)
	s.Kind = check
	s.Ops.Ok = opCount(c) / 10
	s.Events = uint64(100*run.shards + opCount(c))
	s.ProcessorS = 0.01
	return s, err
}

// shrink shrinks a run of stormPlan with 16 shards, and also returns the texts of the status.
func (failure shardedSystem) shrink(t *testing.T, workers int) (_ *runs.Summary, _ Effort, status []string) {
	t.Helper()
	opts := fakeOptions(nil)
	opts.Runner = runs.Runner{Executor: failure, Workers: workers}
	opts.Budget = 30 * time.Second
	opts.Status = func(text string) { status = append(status, text) }
	opts.Passes[0].Small = func(c runs.Config) []runs.Config {
		c.Options = map[string]string{"shards": "2"}
		return []runs.Config{c}
	}
	c := runs.Config{
		Schedule: stormPlan,
		Options:  map[string]string{"shards": "16"},
		Files:    runs.Files{Out: t.TempDir()},
	}
	first, err := opts.Runner.Run(t.Context(), c.WithDefaults())
	require.NoError(t, err)
	small, effort, err := Run(t.Context(), first, opts)
	require.NoError(t, err)
	return small, effort, status
}

// luckyFailure returns a system whose original run survives no change. Some timings of a world with two
// shards fail the given check.
func luckyFailure(smallCheck string) shardedSystem {
	return func(run fakeRun) string {
		switch {
		case run.Schedule == stormPlan:
			return "lost region"
		case run.shards == 2 && run.SecondSeed%5 == 4:
			return smallCheck
		}
		return ""
	}
}

func TestFailureIsFoundAgainInSmallWorld(t *testing.T) {
	t.Parallel()
	small, effort, status := luckyFailure("lost region").shrink(t, 1 /* workers */)
	require.True(t, sizeOf(small).isSmall(), Size(small))
	require.Equal(t, "race", small.Config.LastStage)
	require.Nil(t, effort.Other)
	require.False(t, effort.TimedOut)

	_, _, parallel := luckyFailure("lost region").shrink(t, 8 /* workers */)
	require.Equal(t, status, parallel, "the attempts do not depend on the cores")
}

func TestFailureOfOtherCheckIsSeparate(t *testing.T) {
	t.Parallel()
	small, effort, _ := luckyFailure("two leaders").shrink(t, 1 /* workers */)
	require.Equal(t, "lost region", small.Kind)
	require.Equal(t, runs.OtherFailureDir, filepath.Base(effort.Other.RunDir))
	other, err := runs.ReadSummary(effort.Other.RunDir)
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, other.Verdict)
	require.Equal(t, "two leaders", other.Kind)
}

func TestFailureWithSameNameIsNotSeparate(t *testing.T) {
	t.Parallel()
	staleRead := func(check string) *runs.Summary {
		failure := known.Failure{Name: "stale read", Check: check, Status: known.StatusNew}
		return &runs.Summary{Verdict: checker.FAIL, Kind: check, Failures: known.Failures{failure}}
	}
	s := &shrinker{original: failedRun{summary: staleRead("linearizability")}}
	s.noteOtherFailure(staleRead("log order"))
	require.Nil(t, s.Other)
}

func TestFaultsOfStepsJoinTheSchedule(t *testing.T) {
	t.Parallel()
	runner := runs.Runner{Executor: luckyFailure("")}
	first, err := runner.Run(t.Context(), runs.Config{Schedule: stormPlan}.WithDefaults())
	require.NoError(t, err)
	first.Faults[2].Entry = fault.NoEntry // as if the step had chosen the kill by itself
	r, err := newFailedRun(first, 0 /* lag */)
	require.NoError(t, err)
	entries, _ := r.injectedFaults()
	require.Equal(t, `+1.000s for 1.000s kill all
+10.000s split region(0)
+10.100s for 0.100s kill store(1)
+10.200s merge region(0) left
`, entries.String())
}

func TestSizeIncludesWhatTheFailureNeedsLater(t *testing.T) {
	t.Parallel()
	s := &runs.Summary{VirtualS: 3, Ops: checker.Counts{Ok: 30}}
	s.Times.Failure = secondsToTime(1)
	late := workloads.Line{At: 2 * time.Second, Result: workloads.CallResult{Ops: 25}}
	s.Script = &workloads.Script{Lines: []workloads.Line{late}}
	for lag, want := range map[time.Duration]int{0: 5, runs.DurationMax: 30} {
		r, err := newFailedRun(s, lag)
		require.NoError(t, err)
		require.Equal(t, want, r.size.operations)
	}
}

func TestProgressNeverGrows(t *testing.T) {
	t.Parallel()
	var status []string
	s := &shrinker{shown: size{operations: 9, faults: 4}}
	s.Attempts = 1
	s.Status = func(text string) { status = append(status, text) }
	for _, faults := range []int{4, 554, 8, 3} {
		s.best.size = size{operations: 9, faults: faults}
		s.reportProgress()
	}
	const format = "shrinking, 1 run: 9 operations and %d faults left"
	require.Equal(t, []string{fmt.Sprintf(format, 4), fmt.Sprintf(format, 3)}, slices.Compact(status))
}

func TestSmallWorldsRequestTheChangesThatPrecededTheFailure(t *testing.T) {
	t.Parallel()
	var generatedFrom []string
	system := executorFunc(func(ctx context.Context, c runs.Config) (*runs.Summary, error) {
		isOriginal := c.Schedule == "" && c.Duration == runs.DefaultDuration
		generated := c
		if c.Schedule == "" {
			generatedFrom = append(generatedFrom, c.Nemesis)
			generated.Schedule = stormPlan
		}
		s, err := luckyFailure("").Run(ctx, generated)
		s.Config = c
		s.Events = 1000
		s.Available = nemesis.Selection{"kill", "merge"}
		s.LatestChanges = nemesis.Selection{"merge", "split/single"}
		if !isOriginal {
			s.Verdict = checker.OK
		}
		return s, err
	})
	opts := fakeOptions(nil)
	opts.Runner = runs.Runner{Executor: system}
	first, err := opts.Runner.Run(t.Context(), runs.Config{}.WithDefaults())
	require.NoError(t, err)
	_, _, err = Run(t.Context(), first, opts)
	require.NoError(t, err)
	require.Contains(t, generatedFrom, "merge", "the user has not allowed splits")
}

// executorFunc is a runs.Executor.
type executorFunc func(context.Context, runs.Config) (*runs.Summary, error)

func (f executorFunc) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	return f(ctx, c)
}
