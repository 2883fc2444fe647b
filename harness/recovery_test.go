package harness_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// crashLoopSystem is a toy that serves its clients while one of its nodes is in a crash loop.
type crashLoopSystem struct {
	toy
	events []checker.Event
}

func (crashLoopSystem) Supervise() bool { return true }

func (s crashLoopSystem) Diagnose() harness.Diagnosis {
	return harness.Diagnosis{Cause: "n2 exited 10 times in a row", Events: s.events}
}

func (crashLoopSystem) Incidents([]world.FaultRecord) ([]checker.Violation, map[string]int) {
	return nil, nil
}

func (crashLoopSystem) Assertions() []checker.CheckCount { return nil }

func (crashLoopSystem) Documented(o known.Circumstances) *known.Excuse {
	if strings.Contains(o.Message, "n2") {
		return &known.Excuse{Note: "see its manual"}
	}
	return nil
}

func TestCrashLoopFailsWithItsCause(t *testing.T) {
	t.Parallel()
	r, err := harness.Run(harness.Config{
		System:   crashLoopSystem{},
		Nemesis:  "none",
		Duration: runs.DefaultDuration / 100,
	})
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, r.Verdict)
	require.Contains(t, r.Reasons[0], "n2 exited 10 times in a row")
	require.Equal(t, "documented (a node failed to start): see its manual", r.Reasons[1])
}

func TestCrashLoopShowsTheFaultsBeforeIt(t *testing.T) {
	t.Parallel()
	const second = world.Time(time.Second)
	system := crashLoopSystem{events: []checker.Event{
		{At: 2 * second, Text: "n2 started"},
		{At: 3 * second, Text: "n2 exited"},
	}}
	c := harness.Config{System: system, Duration: 6 * time.Second, Clients: 1, Files: runs.Files{Out: t.TempDir()}}
	r, err := harness.Run(c.WithSchedule("+1s for 1s kill store(2)\n+5s for 1s kill store(3)"))
	require.NoError(t, err)
	require.Equal(t, known.KindFailedStart, r.Kind)
	page, err := runs.ReadReportData(c.Out)
	require.NoError(t, err)
	require.Regexp(t, `fault: .*second`, page.StepLines(search.LineWidth)[0])
}

func TestSystemThatDoesNotStartIsNotBlamed(t *testing.T) {
	t.Parallel()
	r, err := harness.Run(harness.Config{System: configurableSystem{start: func(*harness.Testbed) error {
		return errors.New("no program")
	}}})
	require.NoError(t, err)
	require.Equal(t, cli.ExitInconclusive, cli.ExitCode(r.Verdict))
	require.Equal(t, []string{"the system did not start: no program"}, r.Reasons)
	require.Equal(t, known.KindNotStarted, r.Kind)
}

// unbootable is a system whose node cannot be restarted.
type unbootable struct{ *minimalSystem }

func (unbootable) Restart(world.NodeID) error { return errors.New("corrupt log") }

// unhealable is a system with a wiped store, whose disk the healing cannot destroy.
type unhealable struct {
	*minimalSystem
	target.Losses
}

func (unhealable) WipedStores() []target.WipedStore { return []target.WipedStore{{Store: 1}} }
func (unhealable) DestroyStore(world.NodeID) error  { return errors.New("device busy") }
func (unhealable) DestroyedStores() []world.NodeID  { return nil }
func (unhealable) Decommissioning() []world.NodeID  { return nil }
func (unhealable) Damages() []target.Damage         { return nil }
func (unhealable) Joined() int                      { return 0 }

func TestErrorsOfTheHealing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		system              harness.System
		plan, check, reason string
	}{
		{system: new(minimalSystem), plan: "+0s for 10ms kill store(1)"},
		{
			system: unbootable{new(minimalSystem)},
			plan:   "+0s for 10ms kill store(1)",
			check:  known.KindFailedStart,
			reason: "corrupt log",
		},
		{system: unhealable{minimalSystem: new(minimalSystem)}, check: known.KindFailedHealing, reason: "device busy"},
	} {
		s, err := harness.Run(harness.Config{System: c.system, Duration: 200 * time.Millisecond}.WithSchedule(c.plan))
		require.NoError(t, err)
		require.Equal(t, c.check, s.Kind, s.Reasons)
		require.Contains(t, s.Reason(), c.reason)
	}
}
