package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/failpoint"
	"ordeal/internal/testutil"
	"ordeal/servers/ordealtest"
)

// TestPlainTestFindsMissingSync also replays the simulated run from another directory.
func TestPlainTestFindsMissingSync(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	dir := writeTinyServer(t, "must(f.Sync())", "", "nodes: 1", "nodes: 1\nversion: echo tiny v1.2.3")
	code, stdout, stderr := ordeal(t, dir, "test", "-shrink=0")
	require.Equal(t, cli.ExitFail, code, stdout+stderr)
	require.NotContains(t, stdout, "needs no fault")

	replay := regexp.MustCompile(`(?m)^replay: (.* (\S+))$`).FindStringSubmatch(stdout)
	cmd := exec.Command("sh", "-c", replay[1])
	cmd.Dir = t.TempDir()
	out, _ := cmd.CombinedOutput() // the exit code is that of the verdict
	require.Contains(t, string(out), "the replay is identical to the recorded run")

	summary, err := harness.ReadSummary(replay[2])
	require.NoError(t, err)
	require.Equal(t, harness.Subject{Name: "tiny", Version: "v1.2.3"}, summary.System)
	page, err := os.ReadFile(filepath.Join(replay[2], harness.ReportFile))
	require.NoError(t, err)
	require.Contains(t, string(page), "tiny v1.2.3")
	requireCutKeepsHistory(t, dir, replay[2])
}

// requireCutKeepsHistory replays a simulated server's run with a cut in the middle of its faults. Each
// operation that succeeds must be one of the original run, to the nanosecond. It changes the run's
// summary.
func requireCutKeepsHistory(t *testing.T, dir, runDir string) {
	t.Helper()
	summary, err := harness.ReadSummary(runDir)
	require.NoError(t, err)
	require.Positive(t, summary.ProcessorS)
	summary.Config.CutAt = (summary.Times.FaultsStart + summary.Times.FaultsEnd) / 2
	require.NoError(t, harness.WriteSummary(runDir, summary))
	_, stdout, stderr := ordeal(t, dir, "replay", runDir)

	successesIn := func(runDir string) []string {
		history, err := os.ReadFile(filepath.Join(runDir, harness.HistoryFile))
		require.NoError(t, err, stdout+stderr)
		return regexp.MustCompile(`(?m)^.*"outcome":"ok".*$`).FindAllString(string(history), -1)
	}
	whole := successesIn(runDir)
	cut := successesIn(filepath.Join(runDir, harness.ReplayDir))
	require.NotEmpty(t, cut)
	require.Less(t, len(cut), len(whole))
	slices.Sort(whole)
	for _, op := range cut {
		_, found := slices.BinarySearch(whole, op)
		require.True(t, found, op)
	}
}

func TestErrorOfClientKeepsSimulatedTime(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	follower := `err != nil || os.Args[1] != "10.0.0.1:8080" {`
	dir := writeTinyServer(t, "nodes: 1", "nodes: 2\nstart_timeout: 5s", "]; err != nil {", "]; "+follower)
	code, _, stderr := ordeal(t, dir, "test")
	require.Equal(t, cli.ExitUsage, code, stderr)
	require.Contains(t, stderr, "not ready after 5s")
	require.NotContains(t, stderr, "checking again")
}

// TestLayerThatMattersIsNamed uses a server that refuses to start both in the simulation and with
// the high descriptors of the disk layer.
func TestLayerThatMattersIsNamed(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlyLong(t)
	t.Parallel()
	const refusal = `if f, _ := os.Create("f"); f.Fd() > 100 || os.Getenv("SIM_IP") != "" { log.Fatal("refused") }`
	dir := writeTinyServer(t, "var mu", refusal+"; var mu")
	code, stdout, stderr := ordeal(t, dir, "test", "-nemesis=none", "-duration=200ms", "-clients=1")
	require.Equal(t, cli.ExitOK, code, stdout+stderr)
	require.Contains(t, stderr, "checking again without simulated time")
	if strings.Contains(stderr, "the check passes without simulated time, so") {
		t.Skip("this machine has no disk layer")
	}
	require.Contains(t, stderr, "the check passes without simulated time and the disk layer,")
	summary, err := harness.ReadSummary(filepath.Join(dir, "out", "register-1"))
	require.NoError(t, err)
	require.Equal(t, "disk", summary.Config.Options["without"], "a replay must omit the layer too")
}

// TestSimulatedRuntimeIsNotBlamedOnServer uses a server that, depending on its last argument, does
// not start with pauses, or makes the simulated kernel crash at each request.
func TestSimulatedRuntimeIsNotBlamedOnServer(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	const refusal = `began := time.Now()
		for range 1000 { sink = make([]byte, 100) }
		if os.Args[2] == "pauses" && time.Now().After(began) { log.Fatal("refused") }`
	const crash = `if os.Args[2] == "crash" { syscall.Syscall(318 /* getrandom */, 8, 1, 0) }`
	dir := writeTinyServer(t, `"sync";`, `"sync"; "syscall"; "time";`, "func main", "var sink []byte\nfunc main",
		"var mu", refusal+"\nvar mu", "value, err := io", crash+"\nvalue, err := io")
	args := []string{"test", "-nemesis=none", "-duration=200ms", "-clients=1", "-workload=register"}

	code, stdout, stderr := ordeal(t, dir, append(args, "-args=pauses", "-seeds=1")...)
	require.Equal(t, cli.ExitOK, code, stdout+stderr)
	require.Contains(t, stderr, "the check passes without the pauses of goroutines")
	summary, err := harness.ReadSummary(filepath.Join(dir, "out", "register-1"))
	require.NoError(t, err)
	require.False(t, summary.Config.Wall)
	require.Equal(t, "pauses", summary.Config.Options["without"], "a replay must omit the pauses too")

	code, stdout, stderr = ordeal(t, dir, append(args, "-args=crash", "-seeds=2", "-simulated", "-check=false")...)
	require.Equal(t, cli.ExitInconclusive, code, stdout+stderr)
	require.Contains(t, stdout, "2 INCONCLUSIVE")
	require.NotContains(t, stdout, "shrunk")
	require.NoFileExists(t, filepath.Join(dir, "out", "register-1", harness.IssueFile))
	summary, err = harness.ReadSummary(filepath.Join(dir, "out", "register-1"))
	require.NoError(t, err)
	require.Equal(t, known.KindInternal, summary.Kind)
	stacks, err := os.ReadFile(filepath.Join(dir, "out", "register-1", harness.CrashFile))
	require.NoError(t, err)
	require.Contains(t, string(stacks), "syscall.simRandomBytes")
}

func TestHelpOfTestListsFlags(t *testing.T) {
	t.Parallel()
	code, stdout, _ := ordeal(t, t.TempDir(), "help", "test")
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, stdout, "-without")
}

// TestFromGoTest tests a server from a module of its own, as its author would.
func TestFromGoTest(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlyLong(t)
	t.Parallel()
	dir := writeTinyServer(t, "./used\n", "./used\n"+harness.Absolute(root)+"\n", "go 1.26\nuse", "go 1.26.0\nuse")
	const source = `package used
import ("testing"; "%s/servers/ordealtest")
func TestFaults(t *testing.T) { ordealtest.Run(t, "../ordeal.yaml", 2, "-duration=1s", "-nemesis=none") }
func TestTwoNodes(t *testing.T) { ordealtest.Run(t, "../ordeal.yaml", 1, "-nodes=2", "-shrink=0") }
`
	file := filepath.Join(dir, "used", "a_test.go")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, source, failpoint.ModuleName), 0o644))
	damaged := filepath.Join(dir, search.CasesDir, "damaged.yaml")
	require.NoError(t, os.MkdirAll(filepath.Dir(damaged), 0o755))
	require.NoError(t, os.WriteFile(damaged, []byte("version: 1\n"), 0o644))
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

// TestCrashDuringTheCheckFails uses a server that starts and answers reads, but ends at each write.
func TestCrashDuringTheCheckFails(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	const crash = `if r.Method != "GET" && os.Args[2] == "panic" { go func() { panic("out of ink") }() }
		if r.Method != "GET" && os.Args[2] == "exit" { log.Fatal("out of ink") }
		if r.Method != "GET" { select {} }`
	dir := writeTinyServer(t, "value, err := io", crash+"\nvalue, err := io", "nodes: 1", "nodes: 1\nstart_timeout: 2s")
	code, stdout, stderr := ordeal(t, dir, "test", "-args=panic", "-shrink=0")
	require.Equal(t, cli.ExitFail, code, stdout+stderr)
	require.Contains(t, stdout, "Panic on n1: out of ink")
	require.NotContains(t, stdout+stderr, "Ordeal is the cause")
	require.NotContains(t, stdout+stderr, known.KindInvalidSetup)

	_, stdout, stderr = ordeal(t, dir, "test", "-args=panic", "-seeds=1", "-known={name: ink, message: out of ink}")
	require.Contains(t, stderr, `the check is incomplete, because of the known failure "ink"`, stdout)
	require.NotContains(t, stderr, "Ordeal is the cause")

	code, stdout, stderr = ordeal(t, dir, "test", "-args=exit", "-shrink=0", "-simulated")
	require.Equal(t, cli.ExitFail, code, stdout+stderr)
	require.Regexp(t, `(?s)Unexpected exit of n1.*out of ink`, stdout)
}
