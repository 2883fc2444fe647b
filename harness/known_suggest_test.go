package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/harness/known"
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
	stuck := func(text string) checker.Violation {
		return checker.Violation{Check: known.KindNoRecovery, Message: text}
	}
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
		r, err := known.ParseRule(known.Suggest("bug", s.triage.observe(bug[0]).Facts()).String())
		require.NoError(t, err)
		s.triage.cfg.Known = []known.Rule{r}
		for j, other := range bugs {
			require.Equal(t, i != j, s.triage.isNew(other[1]), "%s against bug %d", r, j)
		}
	}
	s.triage.cfg.Known = []known.Rule{{Pattern: "compacted"}}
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

// TestRuleOfAnotherVersion checks that a failure outside of the listed versions is new, and that the
// user learns which rule it resembles.
func TestRuleOfAnotherVersion(t *testing.T) {
	t.Parallel()
	c := Config{Known: []known.Rule{{Name: "bug 7", Link: "page", Versions: known.List{"v1.0.0..v1.0.5"}, Check: known.List{"loss"}}}}
	summarize := func(version, upgradedTo string) *Summary {
		o := Observation{Violation: checker.Violation{Check: "loss"}, Name: "loss", Version: version}
		f := c.classify(o, nil, func(Observation) known.Circumstances { return known.Circumstances{UpgradedTo: upgradedTo} })
		return &Summary{Verdict: checker.FAIL, Failures: []known.Failure{f}}
	}
	want := known.Failure{Name: "bug 7", Status: known.StatusKnown, Link: "page"}
	require.Equal(t, want, identityOf(summarize("v1.0.5", "")))
	require.Equal(t, want, identityOf(summarize("v0.9.0", "v1.0.5")))
	for _, s := range []*Summary{summarize("v1.0.6", ""), summarize("1a2b3c4", ""), summarize("v1.0.5", "v1.1.0")} {
		require.Equal(t, known.Failure{Name: "loss", Status: known.StatusNew}, identityOf(s))
		require.Equal(t, []string{`loss resembles the known failure "bug 7" (page), which is listed only for v1.0.0..v1.0.5`},
			s.Context())
	}
}
