//go:build linux && (amd64 || arm64)

package disk

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"ordeal/world"
)

// callCase is a program that must behave alike with and without a Disk.
type callCase struct {
	// name identifies the program.
	name string
	// needs, if not 0, is a system call that some machines refuse.
	needs uintptr
	// do makes the calls, and prints their results with show.
	do func()
	// left describes the files after a power loss; see disktest.Describe.
	left string
	// note matches the only note, or is "" if there must be none.
	note string
}

// show prints the results of a call.
func show(results ...any) { fmt.Println(results...) }

// showOpen prints the error of an open call, and writes to the file if there is none.
func showOpen(fd int, err error) {
	show(err)
	if err == nil {
		show(unix.Write(fd, []byte("new")))
	}
}

// checked returns v, and aborts a test program if err is not nil.
func checked[T any](v T, err error) T {
	must(err)
	return v
}

// fdOf returns the descriptor of f.
func fdOf(f *os.File) int { return int(f.Fd()) }

// skipIfUnavailable skips a test if the machine refuses a system call, whatever its arguments.
func skipIfUnavailable(t *testing.T, nr uintptr) {
	if _, _, errno := unix.Syscall6(nr, 0, 0, 0, 0, 0, 0); errno == unix.ENOSYS || errno == unix.EPERM {
		t.Skipf("system call %d: %v", nr, errno)
	}
}

// createUnsynced creates a file without syncing it.
func createUnsynced(name, content string) *os.File {
	f := checked(os.Create(name))
	write(f, content)
	return f
}

// fileCases are the call cases.
var fileCases = []callCase{
	{name: "copy_file_range", left: "f=a{8192} g=new", do: func() {
		f := create("f", strings.Repeat("a", 2*pageSize))
		show(unix.CopyFileRange(fdOf(create("g", "new")), new(int64), fdOf(f), new(int64(1)), math.MaxInt, 0))
	}},
	{name: "sendfile", left: "f=old g=new", do: func() {
		show(unix.Sendfile(fdOf(create("f", "old")), fdOf(create("g", "new")), new(int64), 3))
	}},
	{name: "splice", left: "f=old", do: func() {
		r, w, err := os.Pipe()
		must(err)
		write(w, "new")
		show(unix.Splice(fdOf(r), nil, fdOf(create("f", "old")), nil, 3, 0))
	}},
	{name: "FICLONE", left: "f=old g=new", do: func() {
		f := create("f", "old")
		show(unix.IoctlFileClone(fdOf(f), fdOf(create("g", "new"))))
		show(unix.IoctlFileClone(fdOf(f), -1))
	}},
	{name: "O_TMPFILE", left: "f=old", do: func() {
		f := checked(os.OpenFile(".", os.O_RDWR|unix.O_TMPFILE, 0o666))
		show(checked(f.Stat()).Mode())
		write(f, "old")
		must(f.Sync())
		show(unix.Linkat(unix.AT_FDCWD, ownFDFile(fdOf(f)), unix.AT_FDCWD, "f", unix.AT_SYMLINK_FOLLOW))
		write(f, "lost")
	}},
	{name: "openat2", needs: unix.SYS_OPENAT2, left: "f=old", do: func() {
		create("f", "old")
		must(os.Symlink("f", "link"))
		for _, name := range []string{"f", "link", "g", "missing/g", checked(filepath.Abs("f"))} {
			for _, resolve := range []uint64{0, unix.RESOLVE_BENEATH, unix.RESOLVE_NO_SYMLINKS, 1 << 40} {
				how := unix.OpenHow{Flags: unix.O_RDWR | unix.O_CREAT, Mode: 0o600, Resolve: resolve}
				showOpen(unix.Openat2(unix.AT_FDCWD, name, &how))
			}
		}
	}},
	{name: "lowered limit", left: "f=old g=new", do: func() {
		f := create("f", "old")
		must(unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 64, Max: 64}))
		write(create("g", "new"), "lost")
		write(f, "lost")
	}},
	{name: "lowered limit and O_DSYNC", left: "f=new", note: "any of the node's writes", do: func() {
		must(unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 64, Max: 64}))
		showOpen(unix.Open("f", unix.O_RDWR|unix.O_CREAT|unix.O_DSYNC, 0o600))
	}},
	{name: "many open files", left: "f=old", do: func() {
		create("f", "old")
		var limit unix.Rlimit
		must(unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
		for range min(dataMax, limit.Max/2) + 1 {
			checked(unix.Open("f", unix.O_RDWR, 0))
		}
	}},
	{name: "F_DUPFD minimum", left: "f=old", do: func() {
		f := create("f", "old")
		minimum := fdOf(f) + 100
		fd := checked(unix.FcntlInt(f.Fd(), unix.F_DUPFD, minimum))
		show(fd - minimum)
		showOpen(fd, nil)
		showOpen(unix.FcntlInt(f.Fd(), unix.F_DUPFD, -1))
	}},
	{name: "dup of a replaced descriptor", needs: unix.SYS_PIDFD_GETFD, left: "f=old g=old", do: func() {
		f := create("f", "old")
		must(unix.Dup3(fdOf(create("g", "old")), fdOf(f), 0))
		showOpen(unix.Dup(fdOf(f)))
	}},
	{name: "dup2", left: "f=oldnew", do: func() {
		must(unix.Dup3(fdOf(create("f", "old")), 100, 0))
		showOpen(100, nil)
		must(unix.Fsync(100))
		showOpen(100, nil)
	}},
	{name: "dup2 and O_DSYNC", left: "f=new", note: "any of the node's writes", do: func() {
		createUnsynced("f", "old")
		fd := checked(unix.Open("f", unix.O_RDWR|unix.O_DSYNC, 0))
		showOpen(100, unix.Dup3(fd, 100, 0))
	}},
	{name: "lock of a duplicate", needs: unix.SYS_PIDFD_GETFD, left: "f=old", do: func() {
		f := create("f", "old")
		first := checked(unix.Open("f", unix.O_RDWR, 0))
		second := checked(unix.Dup(first))
		show(unix.Flock(second, unix.LOCK_EX))
		show(unix.Flock(fdOf(f), unix.LOCK_EX|unix.LOCK_NB))
		third := checked(unix.Dup(second))
		showOpen(third, nil)
		must(unix.CloseRange(uint(first), uint(third), 0)) // like an exit, it is not intercepted
		show(unix.Flock(fdOf(f), unix.LOCK_EX))
	}},
	{name: "O_DSYNC through an alias", left: "f=new", do: func() {
		showOpen(unix.Open(ownFDFile(fdOf(createUnsynced("f", "old"))), unix.O_RDWR|unix.O_DSYNC, 0))
	}},
	{name: "msync after mprotect", left: "f=new", do: func() {
		memory := checked(unix.Mmap(fdOf(createUnsynced("f", "old")), 0, 3, unix.PROT_READ, unix.MAP_SHARED))
		must(unix.Mprotect(memory, unix.PROT_READ|unix.PROT_WRITE))
		copy(memory, "new")
		show(unix.Msync(memory, unix.MS_SYNC))
		copy(memory, "not")
	}},
	{name: "asynchronous msync", do: func() {
		memory := checked(unix.Mmap(fdOf(createUnsynced("f", "old")), 0, 3, unix.PROT_READ, unix.MAP_SHARED))
		show(unix.Msync(memory, unix.MS_ASYNC))
	}},
	{name: "msync of a private mapping", do: func() {
		memory := checked(unix.Mmap(fdOf(createUnsynced("f", "old")), 0, 3, unix.PROT_READ, unix.MAP_PRIVATE))
		show(unix.Msync(memory, unix.MS_SYNC))
	}},
	{name: "msync of other memory", do: func() {
		checked(unix.Mmap(fdOf(createUnsynced("f", "old")), 0, 3, unix.PROT_READ, unix.MAP_SHARED))
		memory := checked(unix.Mmap(-1, 0, pageSize, unix.PROT_READ, unix.MAP_SHARED|unix.MAP_ANONYMOUS))
		show(unix.Msync(memory, unix.MS_SYNC))
	}},
	{name: "brief mapping", left: "f=old", do: func() {
		f := createUnsynced("f", "old")
		must(f.Sync())
		must(unix.Munmap(checked(unix.Mmap(fdOf(f), 0, 3, unix.PROT_WRITE, unix.MAP_SHARED))))
		write(f, "lost")
	}},
	{name: "lasting mapping", left: "f=old", do: func() {
		f := createUnsynced("f", "old")
		checked(unix.Mmap(fdOf(f), 0, 3, unix.PROT_WRITE, unix.MAP_SHARED))
		must(f.Sync())
		write(f, "lost")
	}},
	{name: "synchronous write to a mapped file", left: "f=newa{8189}", do: func() {
		f := create("f", strings.Repeat("a", 2*pageSize))
		memory := checked(unix.Mmap(fdOf(f), 0, 2*pageSize, unix.PROT_WRITE, unix.MAP_SHARED))
		copy(memory[pageSize:], "lost")
		showOpen(unix.Open("f", unix.O_RDWR|unix.O_DSYNC, 0))
	}},
	{name: "msync of a mapping with an offset", left: "f=.{65536}new", do: func() {
		const offset = 1 << 16 // a multiple of each size of a page of memory
		f := create("f", "")
		must(f.Truncate(offset + 3))
		first := checked(unix.Mmap(fdOf(f), 0, offset, unix.PROT_WRITE, unix.MAP_SHARED))
		second := checked(unix.Mmap(fdOf(f), offset, 3, unix.PROT_WRITE, unix.MAP_SHARED))
		must(f.Close())
		copy(first, "lost")
		copy(second, "new")
		show(unix.Msync(second, unix.MS_SYNC))
	}},
	{name: "too many mapped files", note: "^f is one of too many", do: func() {
		for range imagesMax {
			f := checked(os.OpenFile(".", os.O_RDWR|unix.O_TMPFILE, 0o600))
			checked(unix.Mmap(fdOf(f), 0, 1, unix.PROT_WRITE, unix.MAP_SHARED))
			must(f.Close())
		}
		checked(unix.Mmap(fdOf(createUnsynced("f", "")), 0, 1, unix.PROT_WRITE, unix.MAP_SHARED))
	}},
	{name: "execution of a new file", do: func() {
		must(os.WriteFile("f", []byte("#!/bin/sh\n"), 0o700))
		// A concurrent fork in the test can hold the supervisor's descriptor briefly.
		err := exec.Command("./f").Run()
		for try := 0; err != nil && try < 1000; try++ {
			err = exec.Command("./f").Run()
		}
		show(err)
	}},
	{name: "modes", left: "f=old", do: func() {
		unix.Umask(0o002)
		must(unix.Chmod(".", 0o2775))
		f := checked(os.OpenFile("f", os.O_WRONLY|os.O_CREATE, 0o444))
		write(f, "old")
		must(f.Sync())
		show(f.Truncate(1))
		show(checked(f.Stat()).Mode())
		must(os.Mkdir("a", 0o777))
		show(checked(os.Stat("a")).Mode())
	}},
	{name: "invalid sizes", left: "f=old", do: func() {
		f := create("f", "old")
		readOnly := checked(unix.Open("f", unix.O_CREAT, 0))
		show(unix.Ftruncate(readOnly, 0))
		show(unix.Fallocate(readOnly, 0, 0, 9))
		show(unix.Ftruncate(fdOf(f), -1))
		show(unix.Fallocate(fdOf(f), unix.FALLOC_FL_PUNCH_HOLE, 0, 1))
	}},
	{name: "unusual paths", left: "a/ a/b/ dangling->g f=old link->a/b", do: func() {
		must(os.MkdirAll("a/b", 0o700))
		must(os.Symlink("a/b", "link"))
		must(os.Symlink("g", "dangling"))
		create("f", "old")
		for _, name := range []string{"f/", "c/", "no/../f", "link/../h", "link/", "a/b/.", "dangling", "a"} {
			showOpen(unix.Open(name, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL, 0o600))
			showOpen(unix.Open(name, unix.O_RDWR|unix.O_CREAT, 0o600))
			show(name, unix.Truncate(name, 1))
			show(name, unix.Link("f", name))
			show(name, unix.Mkdir(name, 0o700))
			show(name, unix.Rmdir(name))
			show(name, unix.Unlink(name))
		}
	}},
}

func init() {
	testPrograms["asynchronous"] = func() {
		for _, nr := range []uintptr{unix.SYS_IO_SETUP, unix.SYS_IO_URING_SETUP} {
			_, _, errno := unix.Syscall(nr, 1, 0, 0)
			show(unix.ErrnoName(errno))
		}
		printLine("done")
	}
	for _, c := range fileCases {
		testPrograms[c.name] = func() {
			c.do()
			printLine("done")
		}
	}
}

// results returns the lines that a process prints before "done".
func (p *process) results() (lines []string) {
	for p.lines.Scan() && p.lines.Text() != "done" {
		lines = append(lines, p.lines.Text())
	}
	require.Equal(p.t, "done", p.lines.Text(), "process exited")
	return lines
}

// TestCallsMatchPlainSystem compares the results and the effects of calls with those without a
// Disk, and then checks the outcome of a power loss.
func TestCallsMatchPlainSystem(t *testing.T) {
	t.Parallel()
	for _, c := range fileCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if c.needs != 0 {
				skipIfUnavailable(t, c.needs)
			}
			plain := newProcess(t, t.TempDir(), c.name)
			plain.start()
			d, dir := newDisk(t)
			p := startOnDisk(t, d, c.name)
			require.Equal(t, plain.results(), p.results())
			require.Equal(t, describe(t, plain.cmd.Dir), describe(t, dir))
			notes := d.Notes()
			if c.note == "" {
				require.Empty(t, notes)
			} else {
				require.Len(t, notes, 1)
				require.Regexp(t, c.note, notes[0])
			}
			p.losePower()
			require.Equal(t, c.left, describe(t, dir))
			require.NoError(t, d.Close())
			require.Equal(t, notes, d.Notes())
		})
	}
}

func TestAsynchronousIOIsRefused(t *testing.T) {
	t.Parallel()
	d, _ := newDisk(t)
	require.Equal(t, []string{"ENOSYS", "ENOSYS"}, startOnDisk(t, d, "asynchronous").results())
}

// TestOpenFileLimitIsNotLowered checks that the limit changes only to include the data descriptors.
func TestOpenFileLimitIsNotLowered(t *testing.T) {
	t.Parallel()
	command := []string{"sh", "-c", "ulimit -Sn; ulimit -Hn; echo done"}
	d, dir := newDisk(t)
	plain := newProcess(t, dir, command...)
	plain.start()
	var soft, hard int
	_, err := fmt.Sscan(strings.Join(plain.results(), " "), &soft, &hard)
	require.NoError(t, err)
	needed := min(hard, min(hard/2, dataFrom)+dataMax)
	require.Equal(t, fmt.Sprint(max(soft, needed)), startOnDisk(t, d, command...).results()[0])
}

// TestTrackingResumesAfterExit checks that the next process can lose writes again.
func TestTrackingResumesAfterExit(t *testing.T) {
	t.Parallel()
	d, _ := newDisk(t)
	p := startOnDisk(t, d, "dup2 and O_DSYNC")
	p.awaitLine("done")
	require.Zero(t, p.losePower())
	p = startOnDisk(t, d, "script", "open f; mkdir a; open a/g; write a/g new")
	p.awaitLine("done")
	require.Equal(t, []string{"a", "a/g", "f"}, p.losePower().Files)
}

// TestSynchronousWriteAfterFailedSync checks that such a write replaces the lost pages.
func TestSynchronousWriteAfterFailedSync(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	d.Inject(world.DiskFault{Fails: true})
	p := startOnDisk(t, d, "script", "open f; write f old; fails EIO fsync f; open f sync; write f durable")
	p.awaitLine("done")
	p.losePower()
	require.Equal(t, "f=durable", describe(t, dir))
}

// TestWriteDuringSynchronousWrite checks that a page is not saved while another thread may still be
// writing it synchronously.
func TestWriteDuringSynchronousWrite(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	f := create(filepath.Join(dir, "f"), strings.Repeat("a", 2*pageSize))
	defer f.Close()
	var st unix.Stat_t
	require.NoError(t, unix.Fstat(fdOf(f), &st))
	d.beginDurableWrite(uint32(os.Getpid()), durableWrite{span: span{id: inodeOf(&st), end: 1}, fd: uint32(f.Fd())})
	require.Nil(t, d.track(&st, f.Name(), extent{at: 1, end: 2}))
	require.NotNil(t, d.track(&st, f.Name(), extent{at: pageSize, end: pageSize + 1}))
}

// TestReplacementIsAtomicInFullLog checks that the limit on steps cannot split a rename, which
// would leave neither file under the new name.
func TestReplacementIsAtomicInFullLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var undo undoLog
	for range stepsMax - 1 {
		undo.record(undoStep{revert: func() error { return nil }})
	}
	for _, name := range []string{"old", "new"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600))
	}
	require.NoError(t, undo.rename(filepath.Join(dir, "new"), filepath.Join(dir, "old"), 0))
	_, err := undo.revert()
	require.NoError(t, err)
	require.Equal(t, "old=new", describe(t, dir))
}
