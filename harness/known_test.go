package harness_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/world/sim"
)

// twiceBroken is a toy that violates two properties, and documents the one that it names.
type twiceBroken struct {
	toy
	documented string
	session    *harness.Session
}

func (b *twiceBroken) Configure(s *harness.Session, _ *sim.Config) { b.session = s }

func (b *twiceBroken) Verify(p harness.Phase) bool {
	if p == harness.Quiescent {
		b.session.Violate(checker.Property{Title: "first (P1)"}, "n1 is red")
		b.session.Violate(checker.Property{Title: "second"}, "n2 is blue")
	}
	return true
}

func (b *twiceBroken) Documented(o harness.Observation) *harness.Excuse {
	if o.Name == b.documented {
		return &harness.Excuse{Note: "see its manual"}
	}
	return nil
}

func TestUnknownFailureHeadsTheRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ entries, documented, kind, known, unlisted string }{
		{kind: "first (P1)", unlisted: "first second"},
		{entries: "^first$", kind: "second", unlisted: "second"},
		{documented: "first", kind: "second", unlisted: "second"},
		{entries: "RED blue", kind: "first (P1)", known: harness.KnownListed},
		{entries: "blue", documented: "first", kind: "first (P1)", known: harness.KnownDocumented},
		{entries: "blue ^documented$", documented: "first", kind: "first (P1)", known: harness.KnownListed},
	} {
		s, err := harness.Run(harness.Config{System: &twiceBroken{documented: c.documented}, Nemesis: "none",
			Duration: 100 * time.Millisecond, Known: strings.Fields(c.entries)})
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, s.Verdict)
		require.Equal(t, c.kind, s.Kind, c)
		require.Equal(t, c.known, s.Known, c)
		var unlisted []string
		for _, f := range s.Failures {
			if f.Known == "" {
				unlisted = append(unlisted, f.Name)
			}
		}
		require.Equal(t, c.unlisted, strings.Join(unlisted, " "), c)
		require.Contains(t, s.Headline, checker.Capitalize(c.kind))
		require.Len(t, s.Also, 1)
	}
}
