package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
)

func TestAdvice(t *testing.T) {
	t.Parallel()
	s := failedRun(t)
	s.loaded.Subject.Version = "v1.2.3"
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
		o := known.Circumstances{Violation: checker.Violation{Check: "loss"}, Name: "loss", Version: version}
		o.UpgradedTo = upgradedTo
		f := known.Classify(o, c.Known)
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
