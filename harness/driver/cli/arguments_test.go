package cli_test

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/harness/driver/cli"
)

func TestExitCodes(t *testing.T) {
	t.Parallel()
	for v, want := range map[checker.Verdict]int{
		checker.OK:           0,
		checker.FAIL:         1,
		checker.INCONCLUSIVE: 3,
	} {
		require.Equal(t, want, cli.ExitCode(v), v)
	}
}

func TestParseConsistency(t *testing.T) {
	t.Parallel()
	for list, want := range map[string][2]string{
		"":                   {"", ""},
		"linearizable":       {"linearizable", ""},
		"serializable":       {"", "serializable"},
		"serializable,stale": {"stale", "serializable"},
	} {
		reads, isolation, err := cli.ParseConsistency(list)
		require.NoError(t, err, list)
		require.Equal(t, want, [2]string{reads, isolation}, list)
	}
	for list, want := range map[string]string{"fresh": `unknown level "fresh"`, "stale,monotonic": "at most one"} {
		_, _, err := cli.ParseConsistency(list)
		require.ErrorContains(t, err, want)
	}
}

func TestSuggest(t *testing.T) {
	t.Parallel()
	valid := []string{"-nodes", "-read-mode", "-seed", "-seeds"}
	for name, want := range map[string]string{
		"-ndoes":  "(did you mean -nodes?)",
		"-read":   "(did you mean -read-mode?)",
		"-see":    "(did you mean -seed or -seeds?)",
		"-stores": "(valid: -nodes, -read-mode, -seed, -seeds)",
	} {
		require.Equal(t, want, driver.Suggest(name, valid), name)
	}
}

// TestHelpOfProgram checks the three kinds of help of a program that is built on Main.
func TestHelpOfProgram(t *testing.T) {
	t.Parallel()
	help := func(args ...string) string {
		code, text := runMain(harness.Config{System: toy{}}, args...)
		require.Equal(t, cli.ExitOK, code, text)
		return text
	}
	require.Contains(t, help("-h"), "`toy help` describes all")
	require.NotContains(t, help("-h"), "-junit")
	require.Contains(t, help("help"), "-junit")
	require.NotContains(t, help("help"), "-repeat", "simulated runs are not repeated")
	require.Contains(t, help("replay", "-h"), "-shrink")
	require.NotContains(t, help("replay", "-h"), "-seed")
}

func TestInternalErrorIsUnknown(t *testing.T) {
	t.Parallel()
	require.Equal(t, cli.ExitInconclusive, cli.Report(driver.NewConsole(io.Discard), harness.ErrInternal))
}
