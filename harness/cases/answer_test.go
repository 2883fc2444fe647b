package cases

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	_ "ordeal/internal/testutil" // tunes the heap
	"ordeal/internal/xslices"
)

// attemptsOf returns n attempts that have had a successful operation, which the case of newTestVerification needs.
func attemptsOf(n int, verdict checker.Verdict, kind string) []*runs.Summary {
	s := &runs.Summary{Verdict: verdict, Kind: kind, ProcessorS: 1}
	s.Ops.Ok = 1
	return slices.Repeat([]*runs.Summary{s}, n)
}

// knownAttempts returns n attempts with a known failure.
func knownAttempts(n int, name, symptom string) []*runs.Summary {
	all := attemptsOf(n, checker.FAIL, symptom)
	all[0].Failures = []known.Failure{{Name: name, Status: known.StatusKnown, Symptom: symptom}}
	return all
}

// idleAttempts returns n attempts that lack the need of the case.
func idleAttempts(n int, verdict checker.Verdict) []*runs.Summary {
	return slices.Repeat([]*runs.Summary{{Verdict: verdict, Kind: "idle"}}, n)
}

// newTestVerification returns a verification that needs 20 passes, and has taken the attempts.
func newTestVerification(attempts ...[]*runs.Summary) *verification {
	v := newVerification(Tester{}, Question{Case: &Case{
		Failure: FailureID{Symptom: "lost write"},
		Needs:   map[string]int{anySuccess: 12},
		Also:    []string{"usual", "old loss"},
		Rate:    Rate{Failures: 12, Attempts: 12},
	}})
	for _, s := range slices.Concat(attempts...) {
		v.take(s)
	}
	return v
}

func TestAnswers(t *testing.T) {
	t.Parallel()
	passes := attemptsOf(20, checker.OK, "")
	for _, c := range []struct {
		attempts []*runs.Summary
		want     string
	}{
		{nil, "fixed: 20 attempts passed; the unfixed build failed 12 of 12 attempts"},
		{attemptsOf(1, checker.FAIL, "lost write"), "cannot tell: attempt 21 had the same symptom, but the rate has fallen"},
		{attemptsOf(1, checker.FAIL, "panic"), "cannot tell: the failure did not recur, but a run had another: panic"},
		{knownAttempts(1, "new rule", "lost write"), "cannot tell: the failure did not recur"},
		{knownAttempts(1, "old loss", "lost write"), "fixed: 20 attempts passed (not counted: 1 failed with old loss)"},
		{knownAttempts(9, "old panic", "panic"), "fixed: 20 attempts passed (not counted: 9 failed with old panic)"},
		{attemptsOf(1, checker.INCONCLUSIVE, "odd"), "fixed: 20 attempts passed (not counted: 1 ended INCONCLUSIVE (odd))"},
		{attemptsOf(2, checker.INCONCLUSIVE, "odd"), "cannot tell: 2 of 22 attempts did not finish their checks"},
		{attemptsOf(6, checker.INCONCLUSIVE, "usual"), "fixed: 20 attempts passed (not counted: 6 ended"},
		{attemptsOf(7, checker.INCONCLUSIVE, "usual"), "cannot tell: 7 of 27 attempts did not finish their checks"},
		{attemptsOf(80, checker.INCONCLUSIVE, "usual"), "may hide the failure: 80 ended INCONCLUSIVE (usual)"},
		{attemptsOf(20, checker.INCONCLUSIVE, known.KindNoFaults), "fixed: 40 attempts passed;"},
		{idleAttempts(2, checker.INCONCLUSIVE), "cannot tell: 2 of 22 attempts did not finish their checks"},
		{
			[]*runs.Summary{
				{Verdict: checker.INCONCLUSIVE, Kind: known.KindInternal},
				{Verdict: checker.INCONCLUSIVE, Kind: known.KindUndecided},
			},
			"cannot tell: 2 of 22 attempts did not finish their checks",
		},
		{
			slices.Concat(attemptsOf(1, checker.INCONCLUSIVE, "odd"), idleAttempts(30, checker.OK)),
			"fixed: 50 attempts passed (not counted: 1 ended INCONCLUSIVE (odd))",
		},
		{
			slices.Concat(attemptsOf(7, checker.INCONCLUSIVE, "usual"), idleAttempts(1, checker.OK)),
			"fixed: 21 attempts passed (not counted: 7 ended",
		},
	} {
		require.Contains(t, newTestVerification(passes, c.attempts).answer().String(), c.want)
	}
}

func TestNeedMustHappenAsOftenAsOnTheUnfixedBuild(t *testing.T) {
	t.Parallel()
	outcome := func(had, with, without int) Outcome {
		v := newTestVerification(attemptsOf(with, checker.OK, ""), idleAttempts(without, checker.OK))
		v.Needs[anySuccess] = had
		return v.answer().Outcome
	}
	require.Equal(t, CannotTell, outcome(12, 19, 100))
	require.Equal(t, Fixed, outcome(6, 10, 10))
	require.Equal(t, CannotTell, outcome(6, 9, 100))
}

func TestAnswerWithTooFewPasses(t *testing.T) {
	t.Parallel()
	v := newTestVerification(attemptsOf(5, checker.OK, ""), idleAttempts(5, checker.OK))
	require.Contains(t, v.answer().String(),
		"but the unfixed build failed only 12 of 12 attempts, so 20 must pass; -repeat=40")
	require.Equal(t, 5.0, v.answer().ProcessorS)

	v.Rate.Failures = 0
	require.Contains(t, v.answer().String(), "but the unfixed build also passed all 12")
	v.take(idleAttempts(1, checker.OK)[0])
	require.Contains(t, v.answer().String(), "cannot tell: only 5 of 11 attempts tested the failure: 6 lacked")
}

func TestAnswerKeepsTheFirstOtherFailure(t *testing.T) {
	t.Parallel()
	v := newTestVerification(attemptsOf(1, checker.FAIL, "panic"), attemptsOf(1, checker.FAIL, "stale read"))
	require.Equal(t, "panic", v.answer().Run.Kind)
}

func TestEndOfAttempts(t *testing.T) {
	t.Parallel()
	passes := func(n int) []*runs.Summary { return attemptsOf(n, checker.OK, "") }
	require.False(t, newTestVerification(passes(19)).isOver())
	require.True(t, newTestVerification(passes(20)).isOver())
	require.True(t, newTestVerification(attemptsOf(1, checker.FAIL, "lost write")).isOver())
	require.False(t, newTestVerification(idleAttempts(wasteMin-1, checker.OK)).isOver())
	require.False(t, newTestVerification(passes(3), idleAttempts(57, checker.OK)).isOver())
	require.True(t, newTestVerification(passes(2), idleAttempts(58, checker.OK)).isOver())

	v := newTestVerification(passes(3))
	v.costLimit = 3 * time.Second
	require.True(t, v.isOver())
	v.costLimit++
	require.False(t, v.isOver())
	v.attemptLimit = 3
	require.True(t, v.isOver())
}

func TestCaseThatNeverFailedGetsFewAttempts(t *testing.T) {
	t.Parallel()
	attemptsMax := func(failures int, wall bool) int {
		c := &Case{Rate: Rate{Failures: failures, Attempts: 10}}
		c.Wall = wall
		return newVerification(Tester{}, Question{Case: c}).attemptLimit
	}
	require.Equal(t, unmeasuredAttempts, attemptsMax(0, false))
	require.Equal(t, unmeasuredWallAttempts, attemptsMax(0, true))
	require.Equal(t, answerAttemptsMax, attemptsMax(1, true))
}

func TestRequestedAttemptsLiftTheBudget(t *testing.T) {
	t.Parallel()
	require.Greater(t, newVerification(Tester{}, Question{Case: lossCase(), AttemptsMax: 500}).costLimit, answerBudget)
}

// lossCase returns a case whose attempts have all had the failure "loss".
func lossCase() *Case {
	c := &Case{Failure: FailureID{Symptom: "loss"}, Rate: Rate{Failures: 40, Attempts: 40}}
	c.Config = runs.Config{}.WithDefaults()
	return c
}

// scriptedBuild is an Executor that records its runs.
type scriptedBuild struct {
	// failure returns the failure of a run, or "". One in parentheses is known.
	failure func(runs.Config) string
	runs    []runs.Config
}

// Run implements runs.Executor.
func (b *scriptedBuild) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	b.runs = append(b.runs, c)
	switch failure := b.failure(c); {
	case failure == "":
		return attemptsOf(1, checker.OK, "")[0], nil
	case strings.HasPrefix(failure, "("):
		return knownAttempts(1, failure, failure)[0], nil
	default:
		return attemptsOf(1, checker.FAIL, failure)[0], nil
	}
}

func testerOf(build runs.Executor) Tester {
	return Tester{Runner: runs.Runner{Executor: build}, Status: func(string) {}}
}

// failsInAttempt returns a build whose nth run has a failure, as have the next repetitions of that run.
func failsInAttempt(n, repetitions int, failure string) *scriptedBuild {
	b := new(scriptedBuild)
	b.failure = func(c runs.Config) string {
		if len(b.runs) < n || c.SecondSeed != b.runs[n-1].SecondSeed || repetitions < 0 {
			return ""
		}
		repetitions--
		return failure
	}
	return b
}

func TestFailedAttemptIsSaved(t *testing.T) {
	t.Parallel()
	const late = serialAttempts + 3
	for name, c := range map[string]struct {
		build *scriptedBuild
		wall  bool
		// runs counts all runs, and written those that have written files.
		runs, written int
		diverges      bool
	}{
		"early":                   {build: failsInAttempt(2, 1, "loss"), runs: 2, written: 2},
		"late":                    {build: failsInAttempt(late, 1, "loss"), runs: late + 1, written: serialAttempts + 1},
		"not repeatable":          {failsInAttempt(late, 0, "loss"), false, late + 1, serialAttempts + 1, true},
		"another, not repeatable": {failsInAttempt(2, 0, "panic"), false, 22, serialAttempts + 1, true},
		"late in real time":       {build: failsInAttempt(late, 1, "loss"), wall: true, runs: late, written: late},
		"another in real time":    {build: failsInAttempt(2, 1, "panic"), wall: true, runs: 21, written: 21},
	} {
		tester := testerOf(c.build)
		asked := lossCase()
		asked.Wall = c.wall
		out := filepath.Join(t.TempDir(), "replay")
		a, err := tester.Ask(t.Context(), Question{Case: asked, Out: out})
		require.NoError(t, err)
		require.Len(t, c.build.runs, c.runs, name)
		require.Len(t, xslices.Filter(c.build.runs, func(c runs.Config) bool { return c.Out == out }), c.written, name)
		require.True(t, c.build.runs[0].FailedOnly)

		saved, err := runs.ReadSummary(out)
		require.NoError(t, err, name)
		require.Equal(t, checker.FAIL, saved.Verdict, name)
		require.Equal(t, a.Run.Config.SecondSeed, saved.Config.SecondSeed, name)
		require.Equal(t, out, a.Run.RunDir, name)
		require.Equal(t, c.diverges, saved.Divergence != "", name)
	}
}

func TestEarlierFailureDoesNotStandForALaterOne(t *testing.T) {
	t.Parallel()
	b := new(scriptedBuild)
	b.failure = func(runs.Config) string {
		if len(b.runs) <= serialAttempts {
			return "(old)"
		}
		return "loss"
	}
	out := t.TempDir()
	_, err := testerOf(b).Ask(t.Context(), Question{Case: lossCase(), Out: out})
	require.NoError(t, err)
	saved, err := runs.ReadSummary(out)
	require.NoError(t, err)
	require.Equal(t, "loss", saved.Kind)

	b = failsInAttempt(1, 1, "loss")
	a, err := testerOf(b).Ask(t.Context(), Question{Case: lossCase()})
	require.NoError(t, err)
	require.Equal(t, StillFails, a.Outcome)
	require.Len(t, b.runs, 1, "no files are needed")
	require.Equal(t, "3 attempts (not counted: 2 that tested nothing)", Answer{Attempts: 5, Passes: 3}.DescribePasses())
	require.Equal(t, "3 attempts", Answer{Attempts: 3, Passes: 3}.DescribePasses())
}

// waitingBuild is an Executor whose first late attempt lasts until it is canceled. The next one calls second.
type waitingBuild struct {
	runs   *atomic.Int64
	second func() checker.Verdict
}

// Run implements runs.Executor.
func (b waitingBuild) Run(ctx context.Context, _ runs.Config) (*runs.Summary, error) {
	switch b.runs.Add(1) {
	case serialAttempts + 1:
		<-ctx.Done()
		return nil, ctx.Err()
	case serialAttempts + 2:
		return &runs.Summary{Verdict: b.second(), Kind: "loss"}, nil
	}
	return &runs.Summary{Verdict: checker.OK}, nil
}

func TestFailureOrSignalCancelsOtherAttempts(t *testing.T) {
	t.Parallel()
	tester := testerOf(nil)
	tester.Runner.Workers = 2
	tester.Runner.Executor = waitingBuild{new(atomic.Int64), func() checker.Verdict { return checker.FAIL }}
	a, err := tester.Ask(t.Context(), Question{Case: lossCase()})
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, a.Run.Verdict)

	ctx, cancel := context.WithCancel(t.Context())
	tester.Runner.Executor = waitingBuild{new(atomic.Int64), func() checker.Verdict {
		cancel()
		return checker.OK
	}}
	a, err = tester.Ask(ctx, Question{Case: lossCase()})
	require.NoError(t, err)
	require.Regexp(t, `^cannot tell: it was interrupted after [67] attempts passed, of 20 that are needed`, a.String())
}

// countingBuild is an Executor whose runs pass. It calls onRun with the number of each.
type countingBuild struct {
	runs  int
	onRun func(n int)
}

// Run implements runs.Executor.
func (b *countingBuild) Run(context.Context, runs.Config) (*runs.Summary, error) {
	b.runs++
	b.onRun(b.runs)
	return &runs.Summary{Verdict: checker.OK}, nil
}

func TestStoppedAnswerResumes(t *testing.T) {
	t.Parallel()
	question := Question{Case: lossCase(), Progress: filepath.Join(t.TempDir(), "answers", "loss.json")}
	ask := func(stopAt int) (Answer, int) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		build := &countingBuild{onRun: func(n int) {
			if n == stopAt {
				cancel()
			}
		}}
		tester := testerOf(nil)
		tester.Runner.Executor, tester.Runner.Workers = build, 1
		a, err := tester.Ask(ctx, question)
		require.NoError(t, err)
		return a, build.runs
	}
	whole, all := ask(0)
	require.Equal(t, Fixed, whole.Outcome)

	stopped, _ := ask(10)
	require.Contains(t, stopped.String(), "the same command continues")
	resumed, rest := ask(0)
	require.Equal(t, whole.String(), resumed.String())
	require.Equal(t, all-stopped.Attempts, rest)
	require.NoFileExists(t, question.Progress)
}

func TestAnswerThatStopsWithoutACaseDoesNotPromiseToResume(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	question := Question{Case: lossCase(), Progress: filepath.Join(t.TempDir(), "loss.json")}
	question.Case.Rate = Rate{}
	question.Improve = func() (*Case, error) {
		cancel()
		return nil, ctx.Err()
	}
	tester := testerOf(nil)
	tester.Runner.Executor = &countingBuild{onRun: func(int) {}}
	a, err := tester.Ask(ctx, question)
	require.NoError(t, err)
	require.Equal(t, CannotTell, a.Outcome)
	require.Contains(t, a.Reason, "before the run had a case; making one cannot resume")
}

func TestAnswerStandsIfTimeRunsOutWhileItsRunIsSaved(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	tester := testerOf(nil)
	tester.Runner.Executor = stoppedBuild{}
	v := newVerification(tester, Question{Case: lossCase(), Out: filepath.Join(t.TempDir(), "replay")})
	failed := attemptsOf(1, checker.FAIL, "lost write")[0]
	failed.Config = v.Attempt(1).Run().WithDefaults()
	require.NoError(t, v.saveAttempt(ctx, &Answer{Outcome: StillFails, Run: failed}))
	saved, err := runs.ReadSummary(v.Out)
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, saved.Verdict)
}

// stoppedBuild finishes no run before its context ends.
type stoppedBuild struct{ runs.Executor }

func (stoppedBuild) Run(ctx context.Context, _ runs.Config) (*runs.Summary, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestSymptomIsTheSameOnlyWithItsRateAndTrigger(t *testing.T) {
	t.Parallel()
	after := func(p report.Precursor) string {
		failed := attemptsOf(1, checker.FAIL, "lost write")
		failed[0].Precursors = []report.Precursor{p}
		v := newTestVerification(attemptsOf(1, checker.OK, ""), failed)
		v.Precursors = []report.Precursor{report.AfterMerge}
		return v.answer().String()
	}
	require.Equal(t, "still fails: attempt 2 had the same failure", after(report.AfterMerge))
	require.Contains(t, after(report.AfterSplit), "cannot tell: attempt 2 had the same symptom, but after a split instead of a merge")
}
