package harness_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
)

// crashLoopSystem is a toy that serves its clients while one of its nodes is in a crash loop.
type crashLoopSystem struct{ toy }

func (crashLoopSystem) Supervise() bool  { return true }
func (crashLoopSystem) Diagnose() string { return "n2 exited 10 times in a row" }

func (crashLoopSystem) Documented(_, message string) string {
	if strings.Contains(message, "n2") {
		return "see its manual"
	}
	return ""
}

func TestCrashLoopFailsWithItsCause(t *testing.T) {
	t.Parallel()
	r, err := harness.Run(harness.Config{System: crashLoopSystem{}, Nemesis: "none", Duration: harness.DefaultDuration / 100})
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, r.Verdict)
	require.Contains(t, r.Reasons[0], "n2 exited 10 times in a row")
	require.Equal(t, "documented (the system does not recover): see its manual", r.Reasons[1])
}

func TestSystemThatDoesNotStartIsNotBlamed(t *testing.T) {
	t.Parallel()
	r, err := harness.Run(harness.Config{System: configurableSystem{start: func(*harness.Testbed) error { return errors.New("no program") }}})
	require.NoError(t, err)
	require.Equal(t, harness.ExitUnknown, harness.ExitCode(r.Verdict))
	require.Equal(t, []string{"the system did not start: no program"}, r.Reasons)
	require.Equal(t, harness.KindNotStarted, r.Kind)
}
