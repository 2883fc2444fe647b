package driver

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/known"
)

// attemptsOf returns n attempts that have had a successful operation, which the case of newTestInquiry needs.
func attemptsOf(n int, verdict checker.Verdict, kind string) []*harness.Summary {
	s := &harness.Summary{Verdict: verdict, Kind: kind, ProcessorS: 1}
	s.Ops.OK = 1
	return slices.Repeat([]*harness.Summary{s}, n)
}

// knownAttempts returns n attempts with a known failure.
func knownAttempts(n int, name, symptom string) []*harness.Summary {
	all := attemptsOf(n, checker.FAIL, symptom)
	all[0].Failures = []known.Failure{{Name: name, Status: known.StatusKnown, Symptom: symptom}}
	return all
}

// idleAttempts returns n attempts that lack the need of the case.
func idleAttempts(n int, verdict checker.Verdict) []*harness.Summary {
	return slices.Repeat([]*harness.Summary{{Verdict: verdict, Kind: "idle"}}, n)
}

// newTestInquiry returns an inquiry that needs 20 passes, and has taken the attempts.
func newTestInquiry(attempts ...[]*harness.Summary) *inquiry {
	q := new(Driver).verifier().newInquiry(&cases.Case{
		Failure: cases.FailureID{Symptom: "lost write"},
		Needs:   []string{"a successful operation"},
		Also:    []string{"usual", "old loss"},
		Rate:    cases.Rate{Failures: 12, Attempts: 12},
	})
	for _, s := range slices.Concat(attempts...) {
		q.take(s)
	}
	return q
}

func TestAnswers(t *testing.T) {
	t.Parallel()
	passes := attemptsOf(20, checker.OK, "")
	for _, c := range []struct {
		attempts []*harness.Summary
		want     string
	}{
		{nil, "fixed: 20 attempts passed; the unfixed build failed 12 of 12 attempts"},
		{attemptsOf(1, checker.FAIL, "lost write"), "still fails: attempt 21 had the same failure"},
		{attemptsOf(1, checker.FAIL, "panic"), "cannot tell: the failure did not recur in 21 attempts, but one had another"},
		{knownAttempts(1, "new rule", "lost write"), "cannot tell: the failure did not recur"},
		{knownAttempts(1, "old loss", "lost write"), "fixed: 20 attempts passed (not counted: 1 failed with old loss)"},
		{knownAttempts(9, "old panic", "panic"), "fixed: 20 attempts passed (not counted: 9 failed with old panic)"},
		{attemptsOf(1, checker.INCONCLUSIVE, "odd"), "fixed: 20 attempts passed (not counted: 1 ended INCONCLUSIVE (odd))"},
		{attemptsOf(2, checker.INCONCLUSIVE, "odd"), "cannot tell: 2 of 22 attempts did not finish their checks"},
		{attemptsOf(6, checker.INCONCLUSIVE, "usual"), "fixed: 20 attempts passed (not counted: 6 ended"},
		{attemptsOf(7, checker.INCONCLUSIVE, "usual"), "cannot tell: 7 of 27 attempts did not finish their checks"},
		{attemptsOf(80, checker.INCONCLUSIVE, "usual"), "may hide the failure: 80 ended INCONCLUSIVE (usual)"},
		{idleAttempts(2, checker.INCONCLUSIVE), "fixed: 20 attempts passed (not counted: 2 ended"},
		{
			[]*harness.Summary{
				{Verdict: checker.INCONCLUSIVE, Kind: known.KindInternal},
				{Verdict: checker.INCONCLUSIVE, Kind: known.KindUndecided},
			},
			"cannot tell: 2 of 22 attempts did not finish their checks",
		},
		{
			slices.Concat(attemptsOf(1, checker.INCONCLUSIVE, "odd"), idleAttempts(30, checker.OK)),
			`fixed: 20 attempts passed (not counted: 30 lacked "a successful operation", 1 ended INCONCLUSIVE (odd))`,
		},
		{
			slices.Concat(attemptsOf(7, checker.INCONCLUSIVE, "usual"), idleAttempts(1, checker.OK)),
			"fixed: 20 attempts passed (not counted: 7 ended",
		},
	} {
		require.Contains(t, newTestInquiry(passes, c.attempts).answer().String(), c.want)
	}
}

func TestAnswerWithTooFewPasses(t *testing.T) {
	t.Parallel()
	q := newTestInquiry(attemptsOf(5, checker.OK, ""), idleAttempts(5, checker.OK))
	require.Contains(t, q.answer().String(),
		"but the unfixed build failed only 12 of 12 attempts, so 20 must pass; -repeat=40")
	require.Equal(t, "5 attempts (not counted: 5 that tested nothing)", q.answer().describePasses())
	require.Equal(t, 5.0, q.answer().ProcessorS)

	q.Rate.Failures = 0
	require.Contains(t, q.answer().String(), "but the unfixed build also passed all 12")
	q.take(idleAttempts(1, checker.OK)[0])
	require.Contains(t, q.answer().String(), "cannot tell: only 5 of 11 attempts tested the failure: 6 lacked")
}

func TestAnswerKeepsTheFirstOtherFailure(t *testing.T) {
	t.Parallel()
	q := newTestInquiry(attemptsOf(1, checker.FAIL, "panic"), attemptsOf(1, checker.FAIL, "stale read"))
	require.Equal(t, "panic", q.answer().Run.Kind)
}

func TestEndOfAttempts(t *testing.T) {
	t.Parallel()
	passes := func(n int) []*harness.Summary { return attemptsOf(n, checker.OK, "") }
	require.False(t, newTestInquiry(passes(19)).isOver())
	require.True(t, newTestInquiry(passes(20)).isOver())
	require.True(t, newTestInquiry(attemptsOf(1, checker.FAIL, "lost write")).isOver())
	require.False(t, newTestInquiry(idleAttempts(wasteMin-1, checker.OK)).isOver())
	require.False(t, newTestInquiry(passes(3), idleAttempts(57, checker.OK)).isOver())
	require.True(t, newTestInquiry(passes(2), idleAttempts(58, checker.OK)).isOver())

	q := newTestInquiry(passes(3))
	q.budget = 3 * time.Second
	require.True(t, q.isOver())
	q.budget++
	require.False(t, q.isOver())
	q.attemptsMax = 3
	require.True(t, q.isOver())
}

func TestCaseThatNeverFailedGetsFewAttempts(t *testing.T) {
	t.Parallel()
	attemptsMax := func(failures int, wall bool) int {
		c := &cases.Case{Rate: cases.Rate{Failures: failures, Attempts: 10}}
		c.Wall = wall
		return new(Driver).verifier().newInquiry(c).attemptsMax
	}
	require.Equal(t, unmeasuredAttempts, attemptsMax(0, false))
	require.Equal(t, replayTries, attemptsMax(0, true))
	require.Equal(t, answerAttemptsMax, attemptsMax(1, true))
}
