package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestBashCompletion calls the script for bash as the shell would, with the cursor at the end of each
// line.
func TestBashCompletion(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not installed")
	}
	script := printed(t, "completion", "bash") + `COMP_POINT=${#COMP_LINE}; _ordeal; echo "${COMPREPLY[*]}"`
	for line, want := range map[string]string{
		"ordeal ni":                              "nightly",
		"ordeal ctl region":                      "regions region",
		"ordeal ctl -at=127.0.0.1:7401 dec":      "decommission",
		"ordeal ctl bench -by":                   "-bytes=",
		"ordeal ctl get -by":                     "",
		"ordeal help ctl ben":                    "bench",
		"ordeal help test et":                    "etcd",
		"ordeal test ":                           "etcd nats ordeal postgres redis redis-cluster zookeeper",
		"ordeal test etcd ":                      "",
		"ordeal test postgres -iso":              "-isolation=",
		"ordeal test -sim":                       "-simulated",
		"ordeal run -seeds=3 --until":            "--until-fail",
		"ordeal run -workload=reg":               "register",
		"ordeal run -nemesis=kill,transfer-lead": "kill,transfer-leader",
		"ordeal run -nemesis=conf-change/j":      "conf-change/joint",
		"ordeal replay out/register-7 -shr":      "-shrink=",
		"ordeal explain mer":                     "merge",
		"ordeal completion f":                    "fish",
	} {
		cmd := exec.Command("bash", "-c", script)
		cmd.Dir = t.TempDir()
		cmd.Env = append(os.Environ(), "COMP_LINE="+line, "PATH="+filepath.Dir(binary))
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", line, out)
		require.Equal(t, want, strings.TrimSpace(string(out)), line)
	}
}

// TestCompletionOfOtherShells checks the scripts of package cli, and the requests that they make.
func TestCompletionOfOtherShells(t *testing.T) {
	t.Parallel()
	const request = "--generate-shell-completion"
	require.Contains(t, printed(t, "completion", "zsh"), "#compdef ordeal")
	require.Contains(t, printed(t, "completion", "fish"), "complete -c ordeal")
	require.Contains(t, printed(t, request), "\nreplay:Repeat ")
	require.Contains(t, printed(t, "run", "-nemesis=", request), "\n-nemesis=kill\n")
	require.Empty(t, printed(t, "ctl", "put", "--", "-", request))
}
