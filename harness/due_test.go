package harness_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// selfChecking is a system with all kinds of checks, one of which has the given flaw.
type selfChecking struct {
	*minimalSystem
	flaw string
}

// result returns an error if the system has the given flaw.
func (s *selfChecking) result(flaw string) error {
	if s.flaw == flaw {
		return errors.New("out of luck")
	}
	return nil
}

func (s *selfChecking) Extend(run *harness.Handle) (e harness.Extension) {
	add := func(to *harness.Phase, name string, check func() error) {
		*to = append(*to, harness.Check{Name: name, Run: check})
	}
	add(&e.Healed, "audit", func() error { return s.result("audit") })
	add(&e.Healed, "", func() error {
		if s.flaw == "ends early" {
			run.End()
		}
		return s.result("unnamed")
	})
	add(&e.Quiet, "comparison", func() error { return run.Await("compare", time.Minute, s.compare) })
	add(&e.Quiet, "own", func() error {
		if s.flaw == "inapplicable" {
			return harness.Inapplicable("no spare node")
		}
		return nil
	})
	return e
}

func (s *selfChecking) compare(p world.Proc) error {
	switch s.flaw {
	case "hangs":
		p.Sleep(time.Hour)
	case "no response":
		return harness.ErrNoResponse
	case "claims a violation":
		return harness.ErrViolated
	}
	return s.result("comparison")
}

// runWithFlaw performs a short run of a selfChecking system.
func runWithFlaw(t *testing.T, flaw string, c harness.Config) *runs.Summary {
	c.System = &selfChecking{minimalSystem: new(minimalSystem), flaw: flaw}
	c.Nemesis = "none"
	c.Duration = 50 * time.Millisecond
	s, err := harness.Run(c)
	require.NoError(t, err)
	return s
}

func TestUnfinishedCheckIsInconclusive(t *testing.T) {
	t.Parallel()
	for flaw, want := range map[string]string{
		"audit":              "audit: out of luck",
		"unnamed":            "a check of the system: out of luck",
		"comparison":         "comparison: out of luck",
		"hangs":              "comparison: no result within 1m0s",
		"claims a violation": "own: the run ended before it",
		"ends early":         "final reads, final probes, comparison, own: the run ended before it",
	} {
		s := runWithFlaw(t, flaw, harness.Config{})
		require.Equal(t, checker.INCONCLUSIVE, s.Verdict, flaw)
		require.Equal(t, known.KindUnchecked, s.Kind, flaw)
		require.Equal(t, []string{known.KindUnchecked + ": " + want}, s.Reasons)
	}
}

func TestCheckThatDoesNotApplyIsNotDue(t *testing.T) {
	t.Parallel()
	const early = "passed: history, availability, healing, audit, final reads, final probes, comparison"
	const ending = "\nnot exercised: leader-rotation (the system cannot transfer its leadership)" +
		"\nnot exercised: power-loss (-nemesis does not include kill/store)"
	for flaw, want := range map[string]string{
		"none":         early + ", own" + ending,
		"inapplicable": early + "\nnot exercised: own (no spare node)" + ending,
		"comparison":   "passed: history, availability", // without healing
	} {
		s := runWithFlaw(t, flaw, harness.Config{Unhealed: flaw == "comparison"})
		require.Equal(t, checker.OK, s.Verdict, flaw)
		require.Equal(t, want, strings.Join(s.DescribeChecks(), "\n"))
	}
}

func TestSilentNodeIsViolation(t *testing.T) {
	t.Parallel()
	s := runWithFlaw(t, "no response", harness.Config{})
	require.Equal(t, checker.FAIL, s.Verdict)
	require.Equal(t, known.KindNotServing, s.Kind)
}

func TestDueChecksAreSaved(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "run")
	runWithFlaw(t, "comparison", harness.Config{Files: runs.Files{Out: out}})
	saved, err := runs.ReadSummary(out)
	require.NoError(t, err)
	require.Contains(t, saved.Due, checker.DueCheck{Name: "comparison", State: checker.Unfinished, Reason: "out of luck"})
	page, err := os.ReadFile(filepath.Join(out, runs.ReportFile))
	require.NoError(t, err)
	require.Regexp(t, `<td>comparison</td>.*unfinished.*out of luck`, string(page))
}

// readOnlySystem is a toy whose clients cannot write.
type readOnlySystem struct{ toy }

func (s readOnlySystem) Client(p world.Proc, i int) workloads.KV {
	return readOnlyClient{KV: s.toy.Client(p, i), proc: p}
}

type readOnlyClient struct {
	workloads.KV
	proc world.Proc
}

func (c readOnlyClient) refuse() error {
	c.proc.Sleep(time.Millisecond)
	return workloads.NoEffect(errors.New("no such table"))
}

func (c readOnlyClient) Put(context.Context, string, string) error { return c.refuse() }
func (c readOnlyClient) Delete(context.Context, string) error      { return c.refuse() }

func (c readOnlyClient) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, c.refuse()
}

func TestRunWithoutSuccessfulWritesIsInconclusive(t *testing.T) {
	t.Parallel()
	s, err := harness.Run(harness.Config{System: readOnlySystem{}, Nemesis: "none", Duration: time.Second})
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, s.Verdict)
	require.Equal(t, known.KindFewOperations, s.Kind)
	require.Regexp(t, `only 0 of \d+ writes succeeded.*no such table`, s.Reason())
}
