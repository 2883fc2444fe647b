package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
)

// TestSuggestionsAreNarrow checks that the rule for a bug matches another occurrence of that bug,
// but no other bug with the same name.
func TestSuggestionsAreNarrow(t *testing.T) {
	t.Parallel()
	aborted := func(err string) checker.Violation {
		return checker.Violation{Anomaly: anomaly.AbortedRead, Ops: []checker.Op{{Outcome: checker.Failed, Err: err}}}
	}
	stale := func(text string) checker.Violation {
		return checker.Violation{Anomaly: anomaly.StaleRead, Headline: "Stale read: " + text, Ops: []checker.Op{{}}}
	}
	stuck := func(text string) checker.Violation { return checker.Violation{Check: KindNoRecovery, Message: text} }
	bugs := [][2]checker.Violation{
		{aborted("revision 7 is compacted"), aborted("revision 12 is compacted")},
		{aborted("permission denied"), aborted("permission denied")},
		{stale("store 1 served a lease read"), stale("store 2 served a lease read")},
		{stale("follower 1 served a read"), stale("follower 3 served a read")},
		{stuck("n1 cannot open /a/1.wal (twice)"), stuck("n2 cannot open /b/2.wal")},
		{stuck("n1 has no leader"), stuck("n3 has no leader")},
	}
	s := failedRun(t)
	for i, bug := range bugs {
		r, err := ParseRule(suggestRule(s.triage.observe(bug[0])).String())
		require.NoError(t, err)
		s.triage.cfg.Known = []Rule{r}
		for j, other := range bugs {
			require.Equal(t, i != j, s.triage.isNew(other[1]), "%s against bug %d", r, j)
		}
	}
	s.triage.cfg.Known = []Rule{{Pattern: "compacted"}}
	require.True(t, s.triage.isNew(bugs[0][0]), "a pattern must match the symptom")
}

func TestAdvice(t *testing.T) {
	t.Parallel()
	s := failedRun(t)
	s.triage.cfg.Subject.Version = "v1.2.3"
	s.verdict.recorded = []checker.Violation{{Check: "panic in a.go:b", Headline: "Panic on n1: index 7 is out of range"}}
	const rule = `{name: "panic in a.go:b", versions: v1.2.3, crash: "a.go:b", message: index.*is out of range}`
	require.Equal(t, []string{"  -known='" + rule + "'"}, s.summary().Advice()[1:])
}
