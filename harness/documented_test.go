package harness_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
)

// excusing is a toy that loses data, and blames any earlier kill.
type excusing struct {
	toy
	// needsFault is set if the toy is correct without faults.
	needsFault bool
	runs       int
}

func (e *excusing) Extend(*harness.Handle) harness.Extension {
	e.runs++
	hasFaults := false
	notePlan := func(draft *harness.Draft) error {
		hasFaults = len(draft.Schedule) > 0
		return nil
	}
	findLoss := func() error {
		if e.needsFault && !hasFaults {
			return nil
		}
		return checker.Property{Title: "loss"}.Violation("n1 is empty")
	}
	return harness.Extension{Revise: notePlan, Quiet: harness.Phase{harness.Check{Run: findLoss}}}
}

func (*excusing) Documented(o known.Circumstances) *known.Excuse {
	if slices.ContainsFunc(o.Faults, func(f harness.Fault) bool { return f.Kind == "kill" }) {
		return &known.Excuse{Note: "see its manual", Without: []string{"kill"}}
	}
	return nil
}

func TestControlRunRefutesAnExcuse(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		needsFault bool
		status     known.Status
		reason     string
		runs       int
	}{
		{needsFault: true, status: known.StatusDocumented, reason: "documented (loss): see its manual", runs: 2},
		{status: known.StatusNew, reason: "no excuse (loss): the failure also occurs without kill", runs: 3},
	} {
		system := &excusing{needsFault: c.needsFault}
		config := harness.Config{System: system, Duration: time.Second / 2, Clients: 1, Out: t.TempDir()}
		s, err := harness.Run(config.WithSchedule("+0.1s for 0.1s kill store(2)"))
		require.NoError(t, err)
		stored, err := harness.ReadSummary(config.Out)
		require.NoError(t, err)
		require.Equal(t, c.status, stored.Cause().Status)
		require.Contains(t, strings.Join(append(stored.Context(), stored.Related()...), "\n"), c.reason)
		require.Equal(t, c.runs, system.runs)

		replay, err := harness.Runner{}.Run(t.Context(), s.Config)
		require.NoError(t, err)
		require.Equal(t, c.status, replay.Cause().Status)
		require.Equal(t, c.runs+1, system.runs, "a replay needs no control run")
	}
}

func TestExcuseIsConfirmedWithoutADirectory(t *testing.T) {
	t.Parallel()
	system := &excusing{needsFault: true}
	config := harness.Config{System: system, Duration: time.Second / 2, Clients: 1}
	s, err := harness.Run(config.WithSchedule("+0.1s for 0.1s kill store(2)"))
	require.NoError(t, err)
	require.Equal(t, known.StatusDocumented, s.Cause().Status)
	require.Equal(t, 2, system.runs)
}
