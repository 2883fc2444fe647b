package main

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// upTimeout is the timeout for a cluster to start or stop. It allows for a busy machine.
const upTimeout = time.Minute

// cluster is a running `ordeal up` process.
type cluster struct {
	cmd *exec.Cmd
	mu  sync.Mutex
	out bytes.Buffer
}

// Write implements io.Writer.
func (c *cluster) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out.Write(p)
}

func (c *cluster) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out.String()
}

// startCluster runs `ordeal up` in dir until the test ends. It returns once the cluster is ready.
func startCluster(t *testing.T, dir string, flags ...string) *cluster {
	t.Helper()
	c := &cluster{cmd: exec.Command(binary, append([]string{"up", "-port=0"}, flags...)...)}
	c.cmd.Dir = dir
	c.cmd.Stdout = c
	c.cmd.Stderr = c
	require.NoError(t, c.cmd.Start())
	t.Cleanup(func() {
		if c.cmd.ProcessState == nil {
			c.stop(t, syscall.SIGINT)
		}
	})
	ready := func() bool { return strings.Contains(c.String(), "Ctrl-C") }
	require.Eventually(t, ready, upTimeout, 20*time.Millisecond, "%s", c)
	return c
}

// stop signals the process, waits for it and returns its exit code.
func (c *cluster) stop(t *testing.T, sig syscall.Signal) int {
	t.Helper()
	require.NoError(t, c.cmd.Process.Signal(sig))
	// The nodes inherit the output pipe, so Wait returns only after all of them have exited.
	late := time.AfterFunc(upTimeout, func() { _ = c.cmd.Process.Kill() })
	defer late.Stop()
	_ = c.cmd.Wait()
	return c.cmd.ProcessState.ExitCode()
}

// kill sends SIGKILL to the named node.
func (c *cluster) kill(t *testing.T, name string) {
	t.Helper()
	c.signal(t, name, syscall.SIGKILL)
}

// signal sends a signal to the named node.
func (c *cluster) signal(t *testing.T, name string, sig syscall.Signal) {
	t.Helper()
	found := regexp.MustCompile(`(?m)^  ` + name + ` +process (\d+)`).FindStringSubmatch(c.String())
	require.NotNil(t, found, "%s in\n%s", name, c)
	pid, err := strconv.Atoi(found[1])
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(pid, sig))
}

// TestUpWaitsForClusterVersion delays PD's ticks, which raise the version, until the only region has
// long been ready.
func TestUpWaitsForClusterVersion(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startCluster(t, dir, "-set=pd.replicas=1", "-set=pd.schedule-every=3s")
	code, _, errs := ordeal(t, dir, "ctl", "-timeout=20s", "settings", "pd.store-down-after=1h")
	require.Equal(t, cli.ExitOK, code, errs)
}

func TestUpWithOneReplica(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	code, _, errs := ordeal(t, dir, "up", "-set=pd.replicas=4")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errs, "want 1 to 3")
	startCluster(t, dir, "-set=pd.replicas=1").stop(t, syscall.SIGINT)
	startCluster(t, dir, "-set=pd.merging.split-interval=2h") // keeps the number
	code, out, errs := ordeal(t, dir, "ctl", "-timeout=20s", "regions", "-json")
	require.Equal(t, cli.ExitOK, code, errs)
	var regions []struct{ Voters []uint64 }
	require.NoError(t, json.Unmarshal([]byte(out), &regions))
	require.Len(t, regions[0].Voters, 1)

	_, out, errs = ordeal(t, dir, "ctl", "-timeout=20s", "settings", "pd.merging.split-interval", "pd.store-down-after=1h")
	require.Equal(t, "pd.merging.split-interval=2h0m0s\npd.store-down-after=1h0m0s\n", out, errs)
	for command, want := range map[string]string{
		"settings pd.replica=2":          "did you mean pd.replicas?",
		"settings pd.rules.merge-keys=5": "use pd.merging.region-keys-max",
		"settings pd.replicas=5":         "add stores first",
		"schedulers remove hot-regoin":   "hot-region",
	} {
		code, _, errs = ordeal(t, dir, strings.Fields("ctl -timeout=20s "+command)...)
		require.NotEqual(t, cli.ExitOK, code, command)
		require.Contains(t, errs, want)
	}

	_, _, errs = ordeal(t, dir, "store", "-config="+localDir+"/store1.toml", "-id=4", "-data=store4", "-api=txn",
		"-listen=127.0.0.1:0", "-clients=127.0.0.1:0")
	require.Contains(t, errs, "start it with -api=raw")
}

// TestUp checks that a cluster started by `ordeal up` keeps its data when nodes are killed and when
// it is restarted.
func TestUp(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	dir := t.TempDir()
	ctl := func(args ...string) string {
		t.Helper()
		code, out, errs := ordeal(t, dir, append([]string{"ctl", "-timeout=20s"}, args...)...)
		require.Equal(t, cli.ExitOK, code, "%q: %s", args, errs)
		return strings.TrimSpace(out)
	}
	c := startCluster(t, dir)
	require.Equal(t, "OK", ctl("put", "a", "1"))
	code, out, errs := ordeal(t, dir, "up", "-port=0")
	require.Equal(t, cli.ExitInconclusive, code, out)
	require.Contains(t, errs, "directory ordeal-data is in use by process "+strconv.Itoa(c.cmd.Process.Pid))

	// The cluster tolerates the loss of one store, even the leader, and one PD member.
	var regions []struct {
		Leader uint64 `json:"leader_store"`
	}
	require.NoError(t, json.Unmarshal([]byte(ctl("regions", "-json")), &regions))
	require.Len(t, regions, 1)
	require.Regexp(t, `^store +before +after\n2 +[\d.]+ MiB +[\d.]+ MiB$`, ctl("compact", "2"))
	c.kill(t, "store"+strconv.FormatUint(regions[0].Leader, 10))
	require.Equal(t, "1", ctl("get", "a"))
	c.kill(t, "pd1")
	require.Equal(t, "1", ctl("get", "a"))
	require.Equal(t, "OK", ctl("cas", "a", "1", "2"))
	require.Equal(t, "OK", ctl("put", "temperature", "-5"))
	require.Equal(t, "OK", ctl("cas", "temperature", "-5", "--", "-cold"))
	require.Equal(t, "-cold", ctl("get", "--", "temperature"))
	require.Equal(t, "OK", ctl("--", "delete", "temperature"))

	// Exercise the administrative commands.
	code, out, errs = ordeal(t, dir, "ctl", "bench", "-for=100ms", "-clients=2", "-keys=10")
	require.Equal(t, cli.ExitOK, code, errs)
	require.Regexp(t, `(?s)^\d+ requests/s with 2 clients.*get .*p99 .*put `, out)
	require.Contains(t, ctl("backup", "saved"), "keys: 1, size: 2 B")
	require.Equal(t, "OK", ctl("put", "a", "3"))
	code, _, errs = ordeal(t, dir, "ctl", "restore", "saved")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, errs, "such as key a")
	ctl("restore", "saved", "replace", "-yes")
	require.Equal(t, "2", ctl("get", "a"))
	code, out, errs = ordeal(t, dir, "ctl", "compact")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Regexp(t, `compact store \d at .*connection refused`, errs)
	require.Equal(t, 3, strings.Count(out, "\n"), "want a header and the two running stores: %s", out)
	ctl("split", "m")
	require.NoError(t, json.Unmarshal([]byte(ctl("regions", "-json")), &regions))
	require.Len(t, regions, 2)
	code, _, errs = ordeal(t, dir, "ctl", "-timeout=3s", "decommission", "1")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, errs, "add a store first")

	// The nodes exit with their parent, even if it is killed.
	c.stop(t, syscall.SIGKILL)
	c = startCluster(t, dir)
	require.Equal(t, "2", ctl("get", "a"))
	require.Equal(t, cli.ExitOK, c.stop(t, syscall.SIGINT), c)
}

func TestCtlErrors(t *testing.T) {
	t.Parallel()
	code, _, errs := ordeal(t, t.TempDir(), "ctl", "get", "a")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, errs, "start one with `ordeal up`")
	code, _, errs = ordeal(t, t.TempDir(), "ctl", "verify", "nothing")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, errs, "no backup found in nothing")
}

// TestUpMergesRegions checks that real processes merge small regions, even if PD has stored its
// policy.
func TestUpMergesRegions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startCluster(t, dir, "-set=pd.merging.split-interval=1s")
	for _, args := range [][]string{{"schedulers", "remove", "balance-leader"}, {"put", "z", "1"}, {"split", "m"}} {
		code, _, errs := ordeal(t, dir, append([]string{"ctl", "-timeout=20s"}, args...)...)
		require.Equal(t, cli.ExitOK, code, "%q: %s", args, errs)
	}
	require.Eventually(t, func() bool {
		_, out, _ := ordeal(t, dir, "ctl", "operators")
		return regexp.MustCompile(`merge into r\d+: finished`).MatchString(out)
	}, upTimeout, 200*time.Millisecond)
	_, out, errs := ordeal(t, dir, "ctl", "-timeout=20s", "get", "z")
	require.Equal(t, "1\n", out, errs)
}

// TestCtlWithoutQuorum checks that the long-running commands fail with the reason after the loss of
// two of three stores.
func TestCtlWithoutQuorum(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	dir := t.TempDir()
	c := startCluster(t, dir)
	code, _, errs := ordeal(t, dir, "ctl", "backup", "saved")
	require.Equal(t, cli.ExitOK, code, errs)
	c.kill(t, "store1")
	c.kill(t, "store2")
	for _, args := range [][]string{{"restore", "saved", "replace"}, {"backup", "other"}, {"decommission", "3"}} {
		code, out, errs := ordeal(t, dir, append([]string{"ctl"}, args...)...)
		require.Equal(t, cli.ExitInconclusive, code, errs)
		require.Empty(t, out)
		require.Contains(t, errs, "region 1 (from the beginning to the end) has no quorum: stores 1, 2 are down")
		require.Contains(t, errs, "ordeal ctl doctor")
	}
}
