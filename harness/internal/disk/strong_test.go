//go:build linux && (amd64 || arm64)

package disk

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// ownMounts is the environment variable of the test's program in a mount namespace of its own.
const ownMounts = "ORDEAL_TEST_MOUNTS"

// hasOwnMounts says whether this process has a mount namespace that others can't copy. If not, the test is run in one.
func hasOwnMounts(t *testing.T) bool {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mounting needs root")
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip(err)
	}
	if os.Getenv(ownMounts) != "" {
		return true
	}
	c := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v")
	c.Env = append(os.Environ(), ownMounts+"=1")
	c.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := c.CombinedOutput()
	if err != nil && len(out) == 0 {
		t.Skip("this machine allows no mount namespace: ", err)
	}
	require.NoError(t, err, string(out))
	if bytes.Contains(out, []byte("--- SKIP")) {
		t.Skip(string(out))
	}
	return false
}

// What is true of the simulated power loss is true of ext4.
func TestStrongDiskLosesTheSame(t *testing.T) {
	t.Parallel()
	d, dir := newStrong(t)
	if d == nil {
		return
	}
	for _, l := range losses {
		if l.name == "everything synced" {
			continue // it would sync the whole machine
		}
		p := begin(t, d, l.name)
		p.until("done")
		p.losePower()
		if got := list(t, dir); l.unlucky == nil || !maps.Equal(got, l.unlucky) {
			require.Equal(t, l.left, got, l.name)
		}
		require.NoError(t, d.Wipe())
		syncAll(t, dir)
	}
	p := begin(t, d, "obeys")
	p.until("ready")
	d.Hurt(Trouble{Slow: syncsTake})
	p.order("sync", "-")
	require.GreaterOrEqual(t, p.expect("sync", 0), syncsTake)
	d.Hurt(Trouble{Full: true, Fails: true})
	p.order("append", "x")
	p.expect("append", unix.ENOSPC)
	p.order("sync", "-")
	p.expect("sync", unix.EIO)
	p.kill()
}

// syncAll makes all that is on the disk of a folder durable.
func syncAll(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Open(dir)
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, unix.Syncfs(int(f.Fd())))
}
