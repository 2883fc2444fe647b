package main

import (
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// mustCtl runs `ordeal ctl` in dir, requires the given exit code, and returns the standard output.
func mustCtl(t *testing.T, dir string, wantCode int, args ...string) string {
	t.Helper()
	code, out, errs := ordeal(t, dir, append([]string{"ctl"}, args...)...)
	require.Equal(t, wantCode, code, "%v: %s%s", args, out, errs)
	return out
}

// TestRemoveFailedStores recovers a cluster that has lost two of its three stores. The command must
// refuse live stores, change nothing without -yes, and be safe to repeat. A removed store must not
// start again.
func TestRemoveFailedStores(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	dir := t.TempDir()
	c := startCluster(t, dir)
	mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "put", "a", "1")
	// A restart waits until all replicas have applied the write.
	c.stop(t, syscall.SIGINT)
	c = startCluster(t, dir)
	code, _, errs := ordeal(t, dir, "ctl", "-yes", "remove-failed-stores", "2", "3")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, errs, "alive")

	c.kill(t, "store2")
	c.kill(t, "store3")
	require.Contains(t, mustCtl(t, dir, cli.ExitFail, "-timeout=1s", "doctor"), "ordeal ctl remove-failed-stores 2 3")
	plan := mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "remove-failed-stores", "2", "3")
	require.Contains(t, plan, "from the beginning to the end: served by the replica of region 1 on store 1")
	require.Contains(t, plan, "Nothing was changed")

	mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "-yes", "remove-failed-stores", "2", "3")
	require.Equal(t, "1\n", mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "get", "a"))
	require.Contains(t, mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "-yes", "remove-failed-stores", "2", "3"),
		"nothing to do")

	// The first start learns of the removal from PD, and the second from the data directory.
	for range 2 {
		code, _, errs = ordeal(t, dir, "store", "-config="+filepath.Join(localDir, "store2.toml"))
		require.Equal(t, cli.ExitInconclusive, code)
		require.Contains(t, errs, "removed from the cluster as failed")
	}
}

func TestRebuildPD(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	dir := t.TempDir()
	c := startCluster(t, dir, "-api=txn")
	_, _, refusal := ordeal(t, dir, "ctl", "purge", "61")
	require.Contains(t, refusal, "no store reports key a as broken")
	mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "put", "a", "1")
	figures := mustCtl(t, dir, cli.ExitOK, "bench", "-for=200ms", "-clients=2", "-keys=10")
	require.Regexp(t, `^[1-9]\d* requests/s`, figures)
	require.NotContains(t, mustCtl(t, dir, cli.ExitOK, "scan"), benchPrefix)
	for _, name := range []string{"pd1", "pd2"} {
		c.kill(t, name)
		require.NoError(t, os.RemoveAll(filepath.Join(dir, localDir, name)))
	}
	c.kill(t, "pd3")
	flag := regexp.MustCompile(`-rebuild=\d+-1`).FindString(mustCtl(t, dir, cli.ExitFail, "doctor"))
	require.NotEmpty(t, flag)
	c.stop(t, syscall.SIGINT)

	code, _, errs := ordeal(t, dir, "up", "-port=0", "-api=txn")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, errs, flag)

	startCluster(t, dir, "-api=txn", flag)
	require.Equal(t, "1\n", mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "get", "a"))
	require.Regexp(t, `\n1\d{9} `, mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "split", "m"), "the new region's ID")
	require.Contains(t, mustCtl(t, dir, cli.ExitOK, "-timeout=20s", "doctor"), "healthy")
}
