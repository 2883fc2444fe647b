package harness_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
)

// looping is a toy that serves its clients while one of its nodes is in a crash loop.
type looping struct{ toy }

func (looping) Supervise() bool  { return true }
func (looping) Diagnose() string { return "n2 exited 10 times in a row" }

func (looping) Documented(_, message string) string {
	if strings.Contains(message, "n2") {
		return "see its manual"
	}
	return ""
}

func TestCrashLoopFailsWithItsCause(t *testing.T) {
	t.Parallel()
	r, err := harness.Run(harness.Config{System: looping{}, Nemesis: "none", Duration: harness.DefaultDuration / 100})
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, r.Verdict)
	require.Contains(t, r.Reasons[0], "n2 exited 10 times in a row")
	require.Equal(t, "documented (the system does not recover): see its manual", r.Reasons[1])
}

func TestSystemThatDoesNotStartIsNotBlamed(t *testing.T) {
	t.Parallel()
	r, err := harness.Run(harness.Config{System: configurable{start: func(*harness.Testbed) error { return errors.New("no program") }}})
	require.NoError(t, err)
	require.Equal(t, harness.ExitUnknown, harness.ExitCode(r.Verdict))
	require.Equal(t, []string{"the system did not start: no program"}, r.Reasons)
	require.Equal(t, harness.KindNotStarted, r.Kind)
}
