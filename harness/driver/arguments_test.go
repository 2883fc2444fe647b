package driver_test

import (
	"flag"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
)

func TestExitCodes(t *testing.T) {
	t.Parallel()
	for v, want := range map[checker.Verdict]int{
		checker.OK:           0,
		checker.FAIL:         1,
		checker.UNKNOWN:      3,
		checker.INCONCLUSIVE: 3,
	} {
		require.Equal(t, want, driver.ExitCode(v), v)
	}
}

func TestDashPrefixedArguments(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args, want string
		json       bool
	}{
		{args: "put temperature -5", want: "put temperature -5"},
		{args: "put -.5e3 -5=a -json", want: "put -.5e3 -5=a", json: true},
		{args: "-json put -- -json --", want: "put -json --", json: true},
		{args: "-wait -5s a", want: "a"},
	} {
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		json := fs.Bool("json", false, "")
		fs.Duration("wait", 0, "")
		rest, err := driver.ParseArgs(fs, strings.Fields(c.args))
		require.NoError(t, err, c.args)
		require.Equal(t, strings.Fields(c.want), rest, c.args)
		require.Equal(t, c.json, *json, c.args)
	}
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	fs.Duration("wait", 0, "")
	_, err := driver.ParseArgs(fs, []string{"-wait", "-5x"})
	require.ErrorContains(t, err, "-wait=-5x: ")
	_, err = driver.ParseArgs(fs, []string{"put", "a", "-b"})
	require.ErrorContains(t, err, "unknown flag -b")
}

func TestInternalErrorIsUnknown(t *testing.T) {
	t.Parallel()
	require.Equal(t, driver.ExitUnknown, driver.NewConsole(io.Discard).Report(harness.ErrInternal))
}
