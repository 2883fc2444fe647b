package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
)

// TestSystemAmongFlags checks which argument is taken for the system.
func TestSystemAmongFlags(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"etcd -v":                               "etcd",
		"-workload=register a.yaml -v":          "a.yaml",
		"-workload register a.yaml":             "a.yaml",
		"--out etcd redis":                      "redis",
		"-v -until-fail etcd@v3.5.4 -seeds 2":   "etcd@v3.5.4",
		"-schedule a.yaml -args -x ./mine":      "./mine",
		"-merge -shard 1/2 .":                   ".",
		"-bug stale-read builtin":               "builtin",
		"-own-value x -own-switch ./adapter -v": "./adapter",
		"-v -- a.yaml":                          "a.yaml",
		"-simulated false":                      "false",
		"-out ./dir -seeds 2 -v":                "",
	} {
		args, got := strings.Fields(line), ""
		if i := nightlyCommand.indexOfSystem(args); i >= 0 {
			got = args[i]
		}
		require.Equal(t, want, got, line)
	}

	_, err := validateSearch(testCommand, "-workload", "register", "etcd", "-nodes=1")
	require.Equal(t, accepted, err)
	_, err = validateSearch(testCommand, "-nodes=1", "etcd", "redis")
	require.ErrorContains(t, err, `unexpected argument "redis"`)
	_, err = validateSearch(nightlyCommand, "-v", "")
	require.ErrorContains(t, err, `unexpected argument ""`)
	_, err = validateSearch(runCommand, "-v", "etcd")
	require.ErrorContains(t, err, `unexpected argument "etcd"`)
}

// TestCommandsBesideFile checks that no command passes the built-in store off as the server of ordeal.yaml.
func TestCommandsBesideFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "ordeal.yaml"), []byte(text), 0o644))
	}
	run := func(want int, line string) string {
		code, stdout, stderr := ordeal(t, dir, strings.Fields(line)...)
		require.Equal(t, want, code, stdout+stderr)
		return stdout + stderr
	}
	const short = " -workload=register -seeds=1 -duration=1s -nemesis=none"
	write("start: db ${env UNSET_TEST_TOKEN}\n")
	require.Contains(t, run(cli.ExitUsage, "nightly"+short), "ordeal.yaml:1:")
	require.Contains(t, run(cli.ExitOK, "run -dry-run"+short), "ordeal.yaml was NOT tested")
	run(cli.ExitOK, "nightly"+short+" builtin")
	require.Contains(t, run(cli.ExitOK, "nightly -merge"), "nightly run 1: 1 run")

	// The server must not continue the series of the store.
	write("bin: sleep\nnodes: 1\nstart: $BIN 9\nclient: {protocol: redis, port: 7000}\n")
	require.Contains(t, run(cli.ExitUsage, "nightly"+short), "has tested the system of `ordeal run`")
	require.Contains(t, run(cli.ExitOK, "nightly builtin"+short), "nightly run 2")
}
