//go:build linux && (amd64 || arm64)

package disk

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"ordeal/internal/disktest"
)

// mountsVariable is the environment variable that is set when the test binary runs in a private
// mount namespace.
const mountsVariable = "ORDEAL_TEST_MOUNTS"

// hasOwnMounts reports whether this process has a private mount namespace. If not, it reruns the
// test in one.
func hasOwnMounts(t *testing.T) bool {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mounting needs root")
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip(err)
	}
	if os.Getenv(mountsVariable) != "" {
		return true
	}
	c := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v")
	c.Env = append(os.Environ(), mountsVariable+"=1")
	c.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := c.CombinedOutput()
	if err != nil && len(out) == 0 {
		t.Skip("mount namespaces are not permitted: ", err)
	}
	require.NoError(t, err, string(out))
	if bytes.Contains(out, []byte("--- SKIP")) {
		t.Skip(string(out))
	}
	return false
}

// ext4 is a real file system on a loop device, against which tests validate the model.
type ext4 struct {
	t          *testing.T
	dir, image string
}

// newExt4 mounts an empty file system. It returns nil if the test has already run in a child
// process; see hasOwnMounts.
func newExt4(t *testing.T) *ext4 {
	t.Helper()
	if !hasOwnMounts(t) {
		return nil
	}
	e := &ext4{t: t, dir: t.TempDir(), image: filepath.Join(t.TempDir(), "image")}
	out, err := exec.Command("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=1,nodiscard", e.image, "32M").
		CombinedOutput()
	require.NoError(t, err, string(out))
	if err := e.mount(); err != nil {
		t.Skip("cannot mount a loop device: ", err)
	}
	t.Cleanup(e.unmount)
	return e
}

func (e *ext4) mount() error {
	return exec.Command("mount", "-t", "ext4", "-o", "loop", e.image, e.dir).Run()
}

// unmount retries while the kernel is still closing the files of a killed process.
func (e *ext4) unmount() {
	unmounted := func() bool { return unix.Unmount(e.dir, 0) == nil }
	require.Eventually(e.t, unmounted, settleTimeout, 5*time.Millisecond)
}

// wipe durably empties the file system.
func (e *ext4) wipe() {
	entries, err := os.ReadDir(e.dir)
	require.NoError(e.t, err)
	for _, entry := range entries {
		require.NoError(e.t, os.RemoveAll(filepath.Join(e.dir, entry.Name())))
	}
	e.onRoot(unix.Syncfs)
}

// fillerName is the name of the directory with which fill takes all space.
const fillerName = "filler"

// fill takes all free blocks. A large file may fail to get the last ones, so it continues until a new file
// gets none.
func (e *ext4) fill() {
	dir := filepath.Join(e.dir, fillerName)
	require.NoError(e.t, os.Mkdir(dir, 0o700))
	for grew := true; grew; {
		f, err := os.CreateTemp(dir, "")
		require.NoError(e.t, err)
		for grew = false; ; grew = true {
			if _, err = f.Write(make([]byte, pageSize)); err != nil {
				break
			}
		}
		require.ErrorIs(e.t, err, unix.ENOSPC)
		require.NoError(e.t, f.Close())
		e.onRoot(unix.Syncfs)
	}
}

// start starts a test program on the file system.
func (e *ext4) start(command ...string) *process {
	p := newProcess(e.t, e.dir, command...)
	p.start()
	return p
}

// losePower shuts the file system down without flushing its journal, kills p, and remounts.
func (e *ext4) losePower(p *process) {
	const (
		shutdown   = 0x8004587d // EXT4_IOC_SHUTDOWN
		noLogFlush = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH
	)
	e.onRoot(func(fd int) error { return unix.IoctlSetPointerInt(fd, shutdown, noLogFlush) })
	p.kill()
	e.unmount()
	require.NoError(e.t, e.mount())
}

// onRoot calls f with a descriptor of the root directory.
func (e *ext4) onRoot(f func(fd int) error) {
	root, err := os.Open(e.dir)
	require.NoError(e.t, err)
	defer root.Close()
	require.NoError(e.t, f(int(root.Fd())))
}

// TestCasesMatchExt4 checks the expected results of the model against real ext4.
func TestCasesMatchExt4(t *testing.T) {
	t.Parallel()
	e := newExt4(t)
	if e == nil {
		return
	}
	for _, c := range disktest.Cases() {
		if c.SyncFails || c.Fault.Fails || c.Fault.NoDescriptors || c.Name == "sync" || c.Strict {
			// A loop device does not fail on demand, descriptors do not depend on the file system, and sync
			// would flush the whole machine. The mount has the default options.
			continue
		}
		e.wipe()
		e.losePower(runScripts(c.Scripts, func(script string) *process {
			if c.Fault.Full && script == c.Scripts[len(c.Scripts)-1] {
				e.fill()
			}
			return e.start("script", script)
		}))
		require.NoError(t, os.RemoveAll(filepath.Join(e.dir, fillerName)))
		if left := describe(t, e.dir); !slices.Contains(c.Ext4, left) {
			assert.Equal(t, c.Outcomes[0], left, c.Name)
		}
	}
	for _, l := range lossCases {
		e.wipe()
		p := e.start(l.name)
		p.awaitLine("done")
		e.losePower(p)
		assert.Equal(t, l.left, readFiles(t, e.dir), l.name)
	}
}

// TestExt4TearsAppends shows that one write can survive in part. The script only decides the moments at
// which the kernel writes pages back and commits its journal, as it may do by itself at any time.
func TestExt4TearsAppends(t *testing.T) {
	t.Parallel()
	e := newExt4(t)
	if e == nil {
		return
	}
	for writtenBack, want := range map[string]string{"4096": "f=olda{4093} other=", "8192": "f=olda{8189} other="} {
		e.wipe()
		p := e.start("script", "create f old; write f a{8192}; sync_file_range f "+writtenBack+"; create other")
		p.awaitLine("done")
		e.losePower(p)
		assert.Equal(t, want, describe(t, e.dir))
	}
}
