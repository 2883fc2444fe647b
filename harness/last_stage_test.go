package harness_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
)

func TestStepsAndChecksAfterTheLastStageAreNotExercised(t *testing.T) {
	t.Parallel()
	for last, want := range map[string][]string{
		"faults":             {"power-cycle", "all servers are up"},
		"power-cycle":        {"all servers are up"},
		"all servers are up": nil,
		"renamed":            nil,
	} {
		s, err := harness.Run(harness.Config{
			System:    new(powerCycled),
			Schedule:  "then power-cycle seed(7)",
			Duration:  100 * time.Millisecond,
			LastStage: last,
		})
		require.NoError(t, err)
		require.Equal(t, checker.OK, s.Verdict, last)
		var omitted []string
		for _, due := range s.Due {
			if due.State == checker.NotExercised && !harness.IsEndingStep(due.Name) {
				omitted = append(omitted, due.Name)
			}
		}
		require.Equal(t, want, omitted, last)
	}
}

func TestEditedPlanHasNoLastStage(t *testing.T) {
	t.Parallel()
	const step = "then power-cycle seed(7)\n"
	s, err := harness.Run(harness.Config{
		System:    new(powerCycled),
		Schedule:  step,
		Duration:  100 * time.Millisecond,
		LastStage: "power-cycle",
	})
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, runs.WriteSummary(dir, s))

	for plan, want := range map[string]string{s.Schedule: "power-cycle", step + step: ""} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, runs.ScheduleFile), []byte(plan), 0o644))
		recorded, err := runs.ReadSummary(dir)
		require.NoError(t, err)
		require.Equal(t, want, recorded.Config.LastStage, plan)
	}
}
