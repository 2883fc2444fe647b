//go:build linux && (amd64 || arm64)

package disk

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"ordeal/internal/disktest"
	"ordeal/world"
)

// lossCases supplement the shared cases of package disktest with those that only this package runs.
// left holds the files that remain after the power loss.
var lossCases = []struct {
	name string
	do   func()
	left files
}{
	{"vectored writes", func() {
		f := create("f", "0123456789")
		_, err := f.Seek(2, 0)
		must(err)
		_, err = unix.Writev(int(f.Fd()), [][]byte{[]byte("aa"), []byte("bb")})
		must(err)
		_, err = unix.Pwritev(int(f.Fd()), [][]byte{[]byte("c"), []byte("d")}, 8)
		must(err)
	}, files{"f": "0123456789"}},

	{"write through a duplicated descriptor", func() {
		f := create("f", "durable")
		for _, copied := range []func() (int, error){
			func() (int, error) { return unix.Dup(int(f.Fd())) },
			func() (int, error) { return unix.FcntlInt(f.Fd(), unix.F_DUPFD, 3) },
			func() (int, error) { return 1, unix.Dup2(int(f.Fd()), 1) },
		} {
			saved, err := unix.FcntlInt(1, unix.F_DUPFD_CLOEXEC, 100)
			must(err)
			fd, err := copied()
			must(err)
			_, err = unix.Write(fd, []byte("not"))
			must(err)
			must(unix.Dup2(saved, 1))
		}
	}, files{"f": "durable"}},

	{"unreadable file removed", func() {
		create("f", "x")
		must(os.Chmod("f", 0))
		must(os.Remove("f"))
		create("other", "")
	}, files{"other": ""}},
}

type files = map[string]string

// create creates a file and syncs it.
func create(name, content string) *os.File {
	f, err := os.Create(name)
	must(err)
	write(f, content)
	must(f.Sync())
	return f
}

func write(f *os.File, content string) {
	_, err := f.WriteString(content)
	must(err)
}

func init() {
	testPrograms["script"] = func() {
		disktest.Run(os.Args[1])
		printLine("done")
	}
	for _, l := range lossCases {
		testPrograms[l.name] = func() {
			l.do()
			printLine("done")
		}
	}
}

// readFiles returns the files under dir.
func readFiles(t *testing.T, dir string) files {
	t.Helper()
	found := files{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		if e.IsDir() {
			found[name+"/"] = ""
			return nil
		}
		b, err := os.ReadFile(path)
		found[name] = string(b)
		return err
	}))
	return found
}

// describe is disktest.Describe for a test.
func describe(t *testing.T, dir string) string {
	t.Helper()
	left, err := disktest.Describe(dir)
	require.NoError(t, err)
	return left
}

// runScripts runs each script in a process that start returns. It kills all but the last process.
func runScripts(scripts []string, start func(script string) *process) (last *process) {
	for _, script := range scripts {
		if last != nil {
			last.kill()
		}
		last = start(script)
		last.awaitLine("done")
	}
	return last
}

func TestSharedCases(t *testing.T) {
	t.Parallel()
	for _, c := range disktest.Cases() {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			d, dir := newDisk(t)
			d.undo.strict = c.Strict
			d.Inject(world.DiskFault{Fails: c.SyncFails})
			loss := runScripts(c.Scripts, func(script string) *process {
				if c.Fault.CausesErrors() && script == c.Scripts[len(c.Scripts)-1] {
					d.Inject(c.Fault)
				}
				return startOnDisk(t, d, "script", script)
			}).losePower()
			require.Equal(t, c.Outcomes[0], describe(t, dir))
			require.Equal(t, c.Unforgiven(c.Outcomes[0]), loss.Unforgiven)
			require.Empty(t, d.Notes())
		})
	}
}

func TestPowerLossKeepsPartOfAnAppend(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	p := startOnDisk(t, d, "script", "create f old; create g old; write f a{8192}; write g new")
	p.awaitLine("done")
	d.KeepPart()
	p.losePower()
	require.Contains(t, []string{"f=olda{4093} g=old", "f=olda{8189} g=old"}, describe(t, dir))
}

func TestPowerLossKeepsAnySubsetOfPages(t *testing.T) {
	t.Parallel()
	const pages = 64
	for _, overwrite := range []string{"pwrite f 0", "mmap f 262144; store f 0"} {
		d, dir := newDisk(t)
		p := startOnDisk(t, d, "script", "create f a{262144}; "+overwrite+" b{262144}")
		p.awaitLine("done")
		d.KeepPart()
		loss := p.losePower()
		left := readFiles(t, dir)["f"]
		require.Len(t, left, pages*pageSize)
		require.Equal(t, loss.Pages*pageSize, strings.Count(left, "a"))
		require.True(t, strings.Contains(left, "ab") && strings.Contains(left, "ba"), "the pages are in no order")
	}
}

func TestStrictPowerLossKeepsRenameWithoutContent(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	d.undo.strict = true
	p := startOnDisk(t, d, "script", "create f old; open tmp; write tmp new; rename tmp f")
	p.awaitLine("done")
	d.KeepPart()
	require.Equal(t, []string{"f"}, p.losePower().Unforgiven)
	require.Equal(t, "f=", describe(t, dir))
}

// TestDeferredComparison checks that a sync of a large mapping holds although it has not updated the image,
// and that later stores can be lost again.
func TestDeferredComparison(t *testing.T) {
	t.Parallel()
	for _, refreshes := range []bool{false, true} {
		d, dir := newDisk(t)
		const size = 2 * cheapPages * pageSize
		f := create(filepath.Join(dir, "f"), strings.Repeat("a", size))
		defer f.Close()
		var st unix.Stat_t
		require.NoError(t, unix.Fstat(fdOf(f), &st))
		d.keepImage(&st, f.Name())
		tracked := d.undo.files[inodeOf(&st)]
		require.NotZero(t, tracked.restsUntil)
		tracked.restsUntil = time.Now().Add(time.Hour)
		checked(f.WriteAt([]byte("synced"), 0))
		d.recordSync(whole(inodeOf(&st)))
		require.True(t, tracked.isStale)
		if refreshes {
			d.Inject(world.DiskFault{Slow: time.Second})
			checked(f.WriteAt([]byte("lost"), 0))
		}
		d.resumeTracking()
		d.CutPower()
		checked(d.Settle())
		require.Equal(t, fmt.Sprintf("f=synceda{%d}", size-len("synced")), describe(t, dir))
	}
}

func TestPowerLossWithoutTornAppendLosesNames(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	p := startOnDisk(t, d, "script", "create f old; open g; write g new")
	p.awaitLine("done")
	d.KeepPart()
	p.losePower()
	require.Equal(t, "f=old", describe(t, dir))
}

func TestPowerLossDropsUnsyncedData(t *testing.T) {
	t.Parallel()
	for _, l := range lossCases {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			d, dir := newDisk(t)
			p := startOnDisk(t, d, l.name)
			p.awaitLine("done")
			p.losePower()
			require.Equal(t, l.left, readFiles(t, dir))
			require.Empty(t, d.Notes())
		})
	}
}

// TestRestoredDirectoryKeepsOwnerAndMode checks that a server that runs as another user can still
// write to a directory whose removal was reverted.
func TestRestoredDirectoryKeepsOwnerAndMode(t *testing.T) {
	t.Parallel()
	const otherID = 12345
	path := filepath.Join(t.TempDir(), "sub")
	require.NoError(t, os.Mkdir(path, 0o700))
	require.NoError(t, os.Chmod(path, 0o777)) // includes bits that the usual umask clears
	if err := os.Chown(path, otherID, otherID); err != nil {
		t.Logf("only the mode is tested: %v", err)
	}
	var before, after unix.Stat_t
	require.NoError(t, unix.Stat(path, &before))

	var undo undoLog
	require.NoError(t, undo.remove(path, unix.AT_REMOVEDIR))
	_, err := undo.revert()
	require.NoError(t, err)

	require.NoError(t, unix.Stat(path, &after))
	require.Equal(t, before.Uid, after.Uid)
	require.Equal(t, before.Gid, after.Gid)
	require.Equal(t, before.Mode, after.Mode)
}

func TestKillLosesNothing(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	p := startOnDisk(t, d, "script", "create f old; write f new")
	p.awaitLine("done")
	p.kill()
	l, err := d.Settle()
	require.NoError(t, err)
	require.Zero(t, l)
	require.Equal(t, files{"f": "oldnew"}, readFiles(t, dir))
	// The unsynced data can still be lost during the next process.
	p = startOnDisk(t, d, "script", "")
	p.awaitLine("done")
	require.Equal(t, Loss{Files: []string{"f"}, Pages: 1}, p.losePower())
	require.Equal(t, files{"f": "old"}, readFiles(t, dir))
}
