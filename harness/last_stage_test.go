package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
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
			if due.State == checker.NotExercised {
				omitted = append(omitted, due.Name)
			}
		}
		require.Equal(t, want, omitted, last)
	}
}
