package harness_test

import (
	"context"
	"path/filepath"
	"strings"
	"sync/atomic"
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

func (b *twiceBroken) Documented(name, _ string) string {
	if name == b.documented {
		return "see its manual"
	}
	return ""
}

func TestUnknownFailureHeadsTheRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ entries, documented, kind, known, unlisted string }{
		{"", "", "first (P1)", "", "first second"},
		{"^first$", "", "second", "", "second"},
		{"", "first", "second", "", "second"},
		{"RED blue", "", "first (P1)", harness.KnownListed, ""},
		{"blue", "first", "first (P1)", harness.KnownDocumented, ""},
		{"blue ^documented$", "first", "first (P1)", harness.KnownListed, ""},
	} {
		s, err := harness.Run(harness.Config{System: &twiceBroken{documented: c.documented}, Nemesis: "none",
			Duration: 100 * time.Millisecond, Known: strings.Fields(c.entries)})
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, s.Verdict)
		require.Equal(t, []string{c.kind, c.known, c.unlisted}, []string{s.Kind, s.Known, strings.Join(s.Unlisted, " ")}, c)
		require.Contains(t, s.Headline, checker.Capitalize(c.kind))
		require.Len(t, s.Also, 1)
	}
}

func TestSearchPassesOverKnownFailures(t *testing.T) {
	t.Parallel()
	executor := fakeExecutor(func(_ context.Context, c harness.Config, s *harness.Summary) error {
		s.Verdict, s.Kind = checker.FAIL, "old"
		if c.Seed == 4 {
			s.Kind, s.Known = "manual", harness.KnownDocumented
		} else if c.Seed > 4 {
			s.Kind, s.Unlisted = "new", []string{"new (P1)"}
		}
		return nil
	})
	code, text, dir := executor.main(t, "-until-fail", "-known=^old$", "-known=other", "-shrink=0", "-keep=0")
	require.Equal(t, harness.ExitFail, code)
	require.Contains(t, text, `known failure: ^old$: 3 runs
known failure: other: never matched
to pass over the first failure below: -known='^new \(P1\)$'
verdict: FAIL
FAIL 1× register seed 5`)
	kept, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	require.Len(t, kept, 3, "the first run of each failure")

	for args, want := range map[string]int{"-seeds=3": harness.ExitOK, "-seeds=4": harness.ExitFail, "-known=(": harness.ExitUsage} {
		code, _, _ = executor.main(t, "-known=old", "-shrink=0", args)
		require.Equal(t, want, code, args)
	}
}

func TestSearchFavorsWorkloadWithManyFailures(t *testing.T) {
	t.Parallel()
	var scans atomic.Uint64
	executor := fakeExecutor(func(_ context.Context, c harness.Config, s *harness.Summary) error {
		if c.Workload == "scan" {
			scans.Add(1)
			s.Verdict, s.Kind = checker.FAIL, "old"
			s.Kind += strings.Repeat("er", int(c.Seed%4))
			s.Known = harness.KnownListed
		} else if c.Seed == 20 {
			s.Verdict, s.Kind = checker.FAIL, "new"
		}
		return nil
	})
	code, _, _ := executor.main(t, "-workload=register,scan", "-until-fail", "-known=^old", "-shrink=0", "-keep=0")
	require.Equal(t, harness.ExitFail, code)
	require.Greater(t, scans.Load(), uint64(50), "four kinds of failure add four seeds to each round")
}
