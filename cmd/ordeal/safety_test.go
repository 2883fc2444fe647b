package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
)

// TestDefaultsAreSafe shares one cluster among the checks that need real processes.
func TestDefaultsAreSafe(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	up := startCluster(t, dir)
	ctl := func(want int, command string) string {
		t.Helper()
		code, out, errs := ordeal(t, dir, strings.Fields("ctl -timeout=30s "+command)...)
		require.Equal(t, want, code, "%s: %s%s", command, out, errs)
		return out + errs
	}
	ctl(cli.ExitOK, "put a 1")
	ctl(cli.ExitOK, "backup saved")
	ctl(cli.ExitOK, "put a 2")

	// Nothing is destroyed without -yes.
	for _, command := range []string{"restore saved replace", "settings pd.replicas=1", "remove-member 3"} {
		require.Contains(t, ctl(cli.ExitFail, command), "Add -yes")
	}
	require.Equal(t, "2\n", ctl(cli.ExitOK, "get a"))
	require.Equal(t, "pd.replicas=3\n", ctl(cli.ExitOK, "settings pd.replicas"))
	require.Contains(t, ctl(cli.ExitUsage, "settings store.region-split-bytes=256"), "want 64KiB to")

	// Files are private.
	for _, name := range []string{"saved", localDir + "/store1", localDir + "/pd1"} {
		require.NoError(t, filepath.Walk(filepath.Join(dir, name), func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				require.Zero(t, info.Mode().Perm()&0o077, path)
			}
			if os.IsNotExist(err) {
				return nil // the node has just deleted it
			}
			return err
		}))
	}

	// No write fails once a frozen store has lost its region.
	c := connect(t, dir)
	require.NoError(t, c.Put(t.Context(), []byte("a"), []byte("3")))
	leader := func() string {
		return regexp.MustCompile(`"leader_store": ?(\d+)`).FindStringSubmatch(ctl(cli.ExitOK, "regions -json"))[1]
	}
	frozen := leader()
	up.signal(t, "store"+frozen, syscall.SIGSTOP)
	defer up.signal(t, "store"+frozen, syscall.SIGCONT)
	require.Eventually(t, func() bool {
		code, _, _ := ordeal(t, dir, "ctl", "put", "a", "4")
		return code == cli.ExitOK
	}, upTimeout, 100*time.Millisecond)
	require.NoError(t, c.Put(t.Context(), []byte("a"), []byte("5")))
	require.Regexp(t, `(?m)^`+frozen+` +down `, ctl(cli.ExitOK, "stores"))
}
