package harness_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// selfChecking is a system with all kinds of checks, one of which has the given flaw.
type selfChecking struct {
	*minimalSystem
	flaw    string
	session *harness.Session
}

// result returns an error if the system has the given flaw.
func (s *selfChecking) result(flaw string) error {
	if s.flaw == flaw {
		return errors.New("out of luck")
	}
	return nil
}

func (s *selfChecking) Configure(session *harness.Session, _ *sim.Config) { s.session = session }
func (s *selfChecking) StartOperations(*workloads.Script) bool            { return true }
func (s *selfChecking) Operations(world.Time, string) []workloads.Line    { return nil }
func (s *selfChecking) HoldOperations(world.NodeID)                       {}
func (s *selfChecking) EndOperations() error                              { return s.result("audit") }
func (s *selfChecking) HasViews() bool                                    { return s.flaw != "no views" }
func (s *selfChecking) Disturbed() bool                                   { return false }

func (s *selfChecking) Verify(p harness.Phase) bool {
	if p == harness.Starting && (s.flaw == "forgets" || s.flaw == "inapplicable") {
		s.session.Expect("own")
	}
	if p == harness.Quiescent && s.flaw == "inapplicable" {
		s.session.EndCheck("own", harness.Inapplicable("no spare node"))
	}
	return p != harness.Drained || s.flaw != "returns early"
}

func (s *selfChecking) CompareReplicas(p world.Proc) error {
	if s.flaw == "hangs" {
		p.Sleep(time.Hour)
	}
	if s.flaw == "no response" {
		return harness.ErrNoResponse
	}
	return s.result("comparison")
}

func (s *selfChecking) QuietChecks(harness.QuietFaults) []harness.QuietCheck {
	return []harness.QuietCheck{
		{Name: "first", Run: func() error { return s.result("quiet") }},
		{Name: "second", Run: func() error { return nil }},
	}
}

// runWithFlaw performs a short run of a selfChecking system.
func runWithFlaw(t *testing.T, flaw string, c harness.Config) *harness.Summary {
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
		"audit":         "audit of operations: out of luck",
		"comparison":    "comparison of replicas: out of luck",
		"hangs":         "comparison of replicas: no result within 15m0s",
		"quiet":         "first: out of luck",
		"forgets":       "own: the run ended before it",
		"returns early": "final reads, comparison of replicas, first, second: the run ended before it",
	} {
		s := runWithFlaw(t, flaw, harness.Config{})
		require.Equal(t, checker.INCONCLUSIVE, s.Verdict, flaw)
		require.Equal(t, harness.KindUnchecked, s.Kind, flaw)
		require.Equal(t, []string{harness.KindUnchecked + ": " + want}, s.Reasons)
	}
}

func TestCheckThatDoesNotApplyIsNotDue(t *testing.T) {
	t.Parallel()
	const early = "finished: history, healing, audit of operations, final reads, "
	for flaw, want := range map[string]string{
		"none":         early + "comparison of replicas, first, second",
		"no views":     early + "first, second",
		"inapplicable": early + "comparison of replicas, first, second\ninapplicable: own (no spare node)",
		"comparison":   "finished: history", // without healing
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
	require.Equal(t, harness.KindNoRecovery, s.Kind)
}

func TestDueChecksAreSaved(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "run")
	runWithFlaw(t, "quiet", harness.Config{Out: out})
	saved, err := harness.ReadSummary(out)
	require.NoError(t, err)
	require.Contains(t, saved.Due, checker.DueCheck{Name: "first", State: checker.Unfinished, Reason: "out of luck"})
	page, err := os.ReadFile(filepath.Join(out, harness.ReportFile))
	require.NoError(t, err)
	require.Regexp(t, `<td>second</td>.*unfinished.*the run ended before it`, string(page))
}
