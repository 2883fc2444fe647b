package harness

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// failedSession returns a session of the register workload without any violation so far.
func failedSession(t *testing.T, rules ...Rule) *Session {
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { w.Close() })
	s := NewSession(Config{Workload: DefaultWorkload, Known: rules})
	s.Runtime = newSimRuntime(w)
	s.Load.Name = DefaultWorkload
	s.verdict = checker.FAIL
	return s
}

func TestRunCountsUnderItsFirstViolation(t *testing.T) {
	t.Parallel()
	const second = world.Time(time.Second)
	stuck := checker.Violation{Check: KindNoRecovery, At: second}
	cause := checker.Violation{Check: "view changed", Part: "members", At: 2 * second}
	crash := checker.Violation{Check: "panic in a.go:b", Stack: "stack", At: 3 * second}
	summarize := func(rules ...Rule) *Summary {
		s := failedSession(t, rules...)
		s.failures = []checker.Violation{stuck, cause, crash}
		return s.Summary()
	}

	s := summarize()
	require.Equal(t, crash.Check, s.Kind, "the headline is the most informative failure")
	require.Equal(t, Signature{Verdict: checker.FAIL, Name: "view changed (members)", Status: StatusNew}, s.Signature())

	first := Rule{Name: "bug 1", Check: List{cause.Check}}
	s = summarize(first)
	require.Equal(t, Signature{Verdict: checker.FAIL, Name: crash.Check, Status: StatusNew}, s.Signature())
	require.Equal(t, []string{`may be a consequence of the earlier known failure "bug 1"`}, s.Related())

	s = summarize(first, Rule{Name: "bug 2", Crash: List{"b"}})
	require.Equal(t, StatusNew, s.Signature().Status, "even a liveness failure needs a rule")

	s = summarize(Rule{Pattern: "."}, first)
	require.Equal(t, Signature{Verdict: checker.FAIL, Name: "bug 1", Status: StatusKnown}, s.Signature())
	require.Equal(t, []string{".", "bug 1"}, s.Rules())
	require.Empty(t, s.Advice())
}

// checkFailingKeys checks a history in which many keys have a stale read, and returns the summary.
// If lastIsWorse is set, the last key returns a value that was never written instead.
func checkFailingKeys(t *testing.T, lastIsWorse bool) *Summary {
	const keys = 30
	s := failedSession(t, Rule{Check: List{anomaly.StaleRead}})
	s.transcript = new(workloads.Transcript)
	s.history = &checker.History{}
	for key := range keys {
		ops := []checker.Op{
			{Kind: checker.Put, Value: "1"}, {Kind: checker.Put, Value: "2"},
			{Kind: checker.Get, Found: true, Read: "1"}, {Kind: checker.Get, Found: true, Read: "2"},
		}
		if key == keys-1 && lastIsWorse {
			ops[2].Read = "3"
		}
		for _, op := range ops {
			op.ID = len(s.history.Ops) + 1
			op.Client = 1
			op.Key = fmt.Sprintf("k%02d", key)
			op.Invoke = world.Time(2 * op.ID)
			op.Return = op.Invoke + 1
			op.Outcome = checker.Ok
			s.history.Ops = append(s.history.Ops, op)
		}
	}
	s.checkResult = checker.Check(s.history, checker.Options{})
	s.explain(&s.traffic, &s.checkResult)
	s.abridged = s.checkResult.Abridged
	require.NoError(t, s.revealHidden())
	return &Summary{Verdict: s.verdict, Findings: s.findings()}
}

// TestAllFailingKeysAreClassified checks that the keys beyond the checker's limits neither make a
// known failure new nor hide a new one.
func TestAllFailingKeysAreClassified(t *testing.T) {
	t.Parallel()
	known := Signature{Verdict: checker.FAIL, Name: anomaly.StaleRead, Status: StatusKnown}
	require.Equal(t, known, checkFailingKeys(t, false /* lastIsWorse */).Signature())
	fresh := Signature{Verdict: checker.FAIL, Name: anomaly.FromNowhere, Status: StatusNew}
	require.Equal(t, fresh, checkFailingKeys(t, true /* lastIsWorse */).Signature())
}
