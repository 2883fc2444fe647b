package harness

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/harness/known"
	"ordeal/world"
)

// failedRun returns the results of a run of the register workload that has failed, but has no violation
// so far.
func failedRun(t *testing.T, rules ...known.Rule) *results {
	c := Config{Workload: DefaultWorkload, Known: rules}
	loads, err := c.Loads()
	require.NoError(t, err)
	env, err := openEnvironment(c, c.parameters(), loads[0])
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, env.close()) })
	rec := newRecord(c, env, loads)
	vd := newVerdict(env, &historyChecker{record: rec})
	vd.worst = checker.FAIL
	return &results{
		cfg:     c,
		env:     env,
		record:  rec,
		verdict: vd,
		loaded:  c,
	}
}

// fixedMonitor is a Monitor that has found the given violations.
type fixedMonitor []checker.Violation

func (fixedMonitor) Poll()                             {}
func (fixedMonitor) CheckCounts() []checker.CheckCount { return nil }
func (m fixedMonitor) Result() checker.Result {
	return checker.Result{Verdict: checker.FAIL, Violations: m}
}

func TestRunCountsUnderItsFirstViolation(t *testing.T) {
	t.Parallel()
	stuck := checker.Violation{Check: known.KindNoRecovery, At: second}
	cause := checker.Violation{Check: "view changed", Part: "members", At: 2 * second}
	crash := checker.Violation{Check: "panic in a.go:b", Stack: "stack", At: 3 * second}
	summarize := func(rules ...known.Rule) *Summary {
		s := failedRun(t, rules...)
		s.verdict.recorded = []checker.Violation{stuck, cause, crash}
		return s.summary()
	}

	s := summarize()
	require.Equal(t, crash.Check, s.Kind, "the headline is the most informative failure")
	require.Equal(t, known.Failure{Name: "view changed (members)", Status: known.StatusNew}, identityOf(s))

	first := known.Rule{Name: "bug 1", Check: known.List{cause.Check}}
	s = summarize(first)
	require.Equal(t, known.Failure{Name: crash.Check, Status: known.StatusNew}, identityOf(s))
	require.Equal(t, []string{`may be a consequence of the earlier known failure "bug 1"`}, s.Related())

	s = summarize(first, known.Rule{Name: "bug 2", Crash: known.List{"b"}})
	require.Equal(t, known.StatusNew, s.Cause().Status, "even a liveness failure needs a rule")

	s = summarize(known.Rule{Pattern: "."}, first)
	require.Equal(t, known.Failure{Name: "bug 1", Status: known.StatusKnown}, identityOf(s))
	require.Equal(t, []string{".", "bug 1"}, s.Failures.Rules())
	require.Empty(t, s.Advice())
}

// checkFailingKeys checks a history in which many keys have a stale read, and returns the summary.
// If lastIsWorse is set, the last key returns a value that was never written instead.
func checkFailingKeys(t *testing.T, lastIsWorse bool) *Summary {
	const keys = 30
	s := failedRun(t, known.Rule{Check: known.List{anomaly.StaleRead}})
	main := s.record.main()
	main.history = &checker.History{}
	for key := range keys {
		ops := []checker.Op{
			{Kind: checker.Put, Value: "1"}, {Kind: checker.Put, Value: "2"},
			{Kind: checker.Get, Found: true, Read: "1"}, {Kind: checker.Get, Found: true, Read: "2"},
		}
		if key == keys-1 && lastIsWorse {
			ops[2].Read = "3"
		}
		for _, op := range ops {
			op.ID = len(main.history.Ops) + 1
			op.Client = 1
			op.Key = fmt.Sprintf("k%02d", key)
			op.Invoke = world.Time(2 * op.ID)
			op.Return = op.Invoke + 1
			op.Outcome = checker.Ok
			main.history.Ops = append(main.history.Ops, op)
		}
	}
	s.verdict.histories.result = checker.Check(main.history, checker.Options{})
	s.verdict.histories.explain(main, &s.verdict.histories.result)
	main.abridged = s.verdict.histories.result.Abridged
	require.NoError(t, s.revealHidden())
	return &Summary{Verdict: checker.FAIL, Failures: s.summary().Failures}
}

// TestAllFailingKeysAreClassified checks that the keys beyond the checker's limits neither make a
// known failure new nor hide a new one.
func TestAllFailingKeysAreClassified(t *testing.T) {
	t.Parallel()
	listed := known.Failure{Name: anomaly.StaleRead, Status: known.StatusKnown}
	require.Equal(t, listed, identityOf(checkFailingKeys(t, false /* lastIsWorse */)))
	fresh := known.Failure{Name: anomaly.FromNowhere, Status: known.StatusNew}
	require.Equal(t, fresh, identityOf(checkFailingKeys(t, true /* lastIsWorse */)))
}

// identityOf returns the fields of a run's cause by which a search groups runs.
func identityOf(s *Summary) known.Failure {
	f := s.Cause()
	return known.Failure{Name: f.Name, Status: f.Status, Link: f.Link}
}
