package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/cases"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/failpoint"
	"ordeal/internal/testutil"
	"ordeal/servers/ordealtest"
	"ordeal/world"
)

// TestPlainTestFindsMissingSync also replays the simulated run from another directory.
func TestPlainTestFindsMissingSync(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	dir := copyTinyServer(t)
	require.NoError(t, editFile(filepath.Join(dir, "server", "main.go"), "must(f.Sync())", ""))
	require.NoError(t, editFile(filepath.Join(dir, "ordeal.yaml"), "nodes: 1", "nodes: 1\nversion: echo tiny v1.2.3"))
	code, stdout, stderr := ordeal(t, dir, "test", "-shrink=0")
	require.Equal(t, cli.ExitFail, code, stdout+stderr)
	require.NotContains(t, stdout, "needs no fault")

	replay := regexp.MustCompile(`(?m)^replay: (.* (\S+))$`).FindStringSubmatch(stdout)
	cmd := exec.Command("sh", "-c", replay[1])
	cmd.Dir = t.TempDir()
	out, _ := cmd.CombinedOutput() // the exit code is that of the verdict
	require.Contains(t, string(out), "the replay is identical to the recorded run")

	summary, err := runs.ReadSummary(replay[2])
	require.NoError(t, err)
	require.Equal(t, runs.Subject{Name: "tiny", Version: "v1.2.3"}, summary.System)
	page, err := os.ReadFile(filepath.Join(replay[2], runs.ReportFile))
	require.NoError(t, err)
	require.Contains(t, string(page), "tiny v1.2.3")
	requireCutKeepsHistory(t, dir, replay[2])
}

// requireCutKeepsHistory replays a simulated server's run with a cut in the middle of its successes. Each
// operation that succeeds must be one of the original run, to the nanosecond. It changes the run's
// summary.
//
// The times of the faults would not do: a run that has cut itself at its failure has no end of its faults.
func requireCutKeepsHistory(t *testing.T, dir, runDir string) {
	t.Helper()
	successesIn := func(runDir string) []string {
		history, err := os.ReadFile(filepath.Join(runDir, runs.HistoryFile))
		require.NoError(t, err)
		return regexp.MustCompile(`(?m)^.*"outcome":"ok".*$`).FindAllString(string(history), -1)
	}
	whole := successesIn(runDir)
	var middle struct {
		Return world.Time `json:"return_ns"`
	}
	require.NoError(t, json.Unmarshal([]byte(whole[len(whole)/2]), &middle))

	summary, err := runs.ReadSummary(runDir)
	require.NoError(t, err)
	require.Positive(t, summary.ProcessorS)
	summary.Config.CutAt = middle.Return
	require.NoError(t, runs.WriteSummary(runDir, summary))
	_, stdout, stderr := ordeal(t, dir, "replay", runDir)
	require.DirExists(t, filepath.Join(runDir, runs.ReplayDir), stdout+stderr)
	cut := successesIn(filepath.Join(runDir, runs.ReplayDir))
	require.NotEmpty(t, cut, "%+v\n%s", summary.Times, stdout+stderr)
	require.Less(t, len(cut), len(whole))
	slices.Sort(whole)
	for _, op := range cut {
		_, found := slices.BinarySearch(whole, op)
		require.True(t, found, op)
	}
}

// TestLayerThatMattersIsNamed uses a server that refuses to start both in the simulation and with
// the high descriptors of the disk layer.
func TestLayerThatMattersIsNamed(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlyLong(t)
	t.Parallel()
	const refusal = `if f, _ := os.Create("f"); f.Fd() > 100 || os.Getenv("SIM_IP") != "" { log.Fatal("refused") }`
	dir := copyTinyServer(t)
	require.NoError(t, editFile(filepath.Join(dir, "server", "main.go"), "onStart()", refusal))
	code, stdout, stderr := ordeal(t, dir, "test", "-nemesis=none", "-duration=200ms", "-clients=1")
	require.Equal(t, cli.ExitOK, code, stdout+stderr)
	require.Contains(t, stderr, "checking again without simulated time")
	if strings.Contains(stderr, "the check passes without simulated time, so") {
		t.Skip("this machine has no disk layer")
	}
	require.Contains(t, stderr, "the check passes without simulated time and the disk layer,")
	summary, err := runs.ReadSummary(filepath.Join(dir, "out", "register-1"))
	require.NoError(t, err)
	require.Equal(t, "disk", summary.Config.Options["without"], "a replay must omit the layer too")
}

// TestFromGoTest tests a server from a module of its own, as its author would.
func TestFromGoTest(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlyLong(t)
	t.Parallel()
	dir := copyTinyServer(t)
	workspace := "go 1.27.0\nuse " + runs.Absolute(root)
	require.NoError(t, editFile(filepath.Join(dir, "go.work"), "go 1.27", workspace))
	const source = `package used
import ("testing"; "%s/servers/ordealtest")
func TestFaults(t *testing.T) { ordealtest.Run(t, "../ordeal.yaml", 2, "-duration=1s", "-nemesis=none") }
func TestTwoNodes(t *testing.T) { ordealtest.Run(t, "../ordeal.yaml", 1, "-nodes=2", "-shrink=0") }
`
	file := filepath.Join(dir, "used", "a_test.go")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, source, failpoint.ModuleName), 0o644))
	damaged := filepath.Join(dir, search.CasesDir, "damaged.yaml")
	require.NoError(t, os.MkdirAll(filepath.Dir(damaged), 0o755))
	require.NoError(t, os.WriteFile(damaged, fmt.Appendf(nil, "version: %d\n", cases.Version), 0o644))
	cmd := exec.Command("go", "-C", filepath.Dir(file), "test", "-vet=off", "-v")
	cmd.Env = append(cmd.Environ(), ordealtest.BinVariable+"="+binary)
	out, _ := cmd.CombinedOutput() // the case and the second test fail
	require.Contains(t, string(out), "--- FAIL: TestFaults/case=damaged")
	require.Contains(t, string(out), "damaged.yaml: wrong checksum")
	require.Contains(t, string(out), "--- PASS: TestFaults/seed=1")
	require.Contains(t, string(out), "--- PASS: TestFaults/seed=2")
	require.Contains(t, string(out), "--- FAIL: TestTwoNodes/seed=1")
	require.Contains(t, string(out), "this failure needs no fault")
	require.Equal(t, 2, strings.Count(string(out), "checking the start"), "once for each test")
}
