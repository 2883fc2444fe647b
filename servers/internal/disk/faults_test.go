//go:build linux && (amd64 || arm64)

package disk

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"ordeal/world"
)

func init() {
	// This program executes one command per input line and prints each result.
	testPrograms["obeys"] = func() {
		f := create("f", "durable")
		must(unix.Fallocate(int(f.Fd()), 0, 0, pageSize))
		must(f.Sync())
		printLine("ready")
		var command, text string
		for {
			if _, err := fmt.Scanln(&command, &text); err != nil {
				return
			}
			begin := time.Now()
			var err error
			switch command {
			case "write":
				_, err = f.WriteAt([]byte(text), 0)
			case "append":
				_, err = f.WriteAt([]byte(text), pageSize)
			case "allocate":
				err = unix.Fallocate(int(f.Fd()), 0, 0, 4*pageSize)
			case "sync":
				err = f.Sync()
			}
			var e unix.Errno
			errors.As(err, &e)
			printLine(fmt.Sprintf("%s %d %d", command, int(e), time.Since(begin)))
		}
	}
	// This program appends to one log per goroutine, and prints each record once it is synced.
	testPrograms["many threads"] = func() {
		var all sync.WaitGroup
		for i := range 8 {
			all.Go(func() {
				f := create(fmt.Sprint("log", i), "")
				for n := 0; ; n++ {
					write(f, fmt.Sprintf("%d\n", n))
					must(f.Sync())
					printLine(fmt.Sprintf("%d %d", i, n))
				}
			})
		}
		all.Wait()
	}
}

const syncDelay = 50 * time.Millisecond

// send sends a command to the "obeys" program.
func (p *process) send(command, text string) { fmt.Fprintln(p.in, command, text) }

// expect checks the result of a command and returns its duration.
func (p *process) expect(command string, e unix.Errno) (took time.Duration) {
	p.t.Helper()
	require.True(p.t, p.lines.Scan(), "process exited")
	var done string
	var got int
	_, err := fmt.Sscan(p.lines.Text(), &done, &got, &took)
	require.NoError(p.t, err)
	require.Equal(p.t, command, done)
	require.Equal(p.t, e, unix.Errno(got), command)
	return took
}

func TestSlowSyncs(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	p := startOnDisk(t, d, "obeys")
	p.awaitLine("ready")
	d.Inject(world.DiskFault{Slow: syncDelay})
	p.send("write", "D")
	p.expect("write", 0)
	p.send("sync", "-")
	require.GreaterOrEqual(t, p.expect("sync", 0), syncDelay)
	require.EqualValues(t, 1, heal(d))
	require.Zero(t, heal(d))
	p.losePower()
	require.True(t, strings.HasPrefix(readFiles(t, dir)["f"], "Durable"))
}

// TestStalledSyncEndsOnHeal checks that a stalled sync succeeds once the disk is healed, and
// persists nothing if the power is cut first.
func TestStalledSyncEndsOnHeal(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	p := startOnDisk(t, d, "obeys")
	p.awaitLine("ready")
	d.Inject(world.DiskFault{Stalls: true})
	p.send("sync", "-")
	require.Eventually(t, func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.affectedCalls == 1
	}, 10*time.Second, time.Millisecond)
	time.Sleep(syncDelay)
	require.EqualValues(t, 1, heal(d))
	require.GreaterOrEqual(t, p.expect("sync", 0), syncDelay)
	// A sync that is in progress when the power is cut has no effect.
	d.Inject(world.DiskFault{Stalls: true})
	p.send("write", "D")
	p.expect("write", 0)
	p.send("sync", "-")
	require.Eventually(t, func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.affectedCalls == 1
	}, 10*time.Second, time.Millisecond)
	p.losePower()
	require.True(t, strings.HasPrefix(readFiles(t, dir)["f"], "durable"))
}

// TestFailedSyncLosesDirtyPages checks that the sync after a failed one succeeds without
// writing anything. The data of the failed sync is lost unless it is rewritten.
func TestFailedSyncLosesDirtyPages(t *testing.T) {
	t.Parallel()
	for _, again := range []bool{false, true} {
		d, dir := newDisk(t)
		p := startOnDisk(t, d, "obeys")
		p.awaitLine("ready")
		for _, text := range []string{"DUR", "dUR"} {
			p.send("write", text)
			p.expect("write", 0)
			if text == "DUR" || again {
				p.send("append", "x")
				p.expect("append", 0)
			}
			if text == "DUR" {
				d.Inject(world.DiskFault{Fails: true})
				p.send("sync", "-")
				p.expect("sync", unix.EIO)
			}
			if !again {
				break
			}
		}
		p.send("sync", "-")
		p.expect("sync", 0)
		require.EqualValues(t, 1, heal(d))
		p.losePower()
		got := readFiles(t, dir)["f"]
		want := map[bool]string{false: "durable", true: "dURable"}[again]
		require.Equal(t, want, got[:7])
		require.Equal(t, map[bool]string{false: "\x00", true: "x"}[again], got[pageSize:])
	}
}

func TestFullAndBrokenDisks(t *testing.T) {
	t.Parallel()
	d, _ := newDisk(t)
	p := startOnDisk(t, d, "obeys")
	p.awaitLine("ready")
	for _, step := range []struct {
		fault    world.DiskFault
		order    string
		expected unix.Errno
	}{
		{fault: world.DiskFault{Full: true}, order: "write", expected: 0}, // the blocks are already allocated
		{fault: world.DiskFault{Full: true}, order: "append", expected: unix.ENOSPC},
		{fault: world.DiskFault{Full: true}, order: "allocate", expected: unix.ENOSPC},
		{fault: world.DiskFault{Full: true}, order: "sync", expected: 0},
		{fault: world.DiskFault{Unreadable: true}, order: "write", expected: unix.EIO},
		{fault: world.DiskFault{}, order: "append", expected: 0},
	} {
		d.Inject(step.fault)
		p.send(step.order, "text")
		p.expect(step.order, step.expected)
	}
	require.EqualValues(t, 3, heal(d))
}

// TestPowerLossWhileManyThreadsWrite checks that all synced data survives a power loss at any
// moment.
func TestPowerLossWhileManyThreadsWrite(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	for round := range 3 {
		p := startOnDisk(t, d, "many threads")
		synced := map[int]int{}
		remaining := 100 * (round + 1)
		for remaining > 0 && p.lines.Scan() {
			var thread, n int
			_, err := fmt.Sscan(p.lines.Text(), &thread, &n)
			require.NoError(t, err)
			synced[thread] = n
			remaining--
		}
		require.Zero(t, remaining, "process exited")
		p.losePower()
		for thread, n := range synced {
			b, err := os.ReadFile(filepath.Join(dir, fmt.Sprint("log", thread)))
			require.NoError(t, err)
			lines := strings.Split(string(b), "\n")
			require.Greater(t, len(lines), n+1, "thread %d had synced %d", thread, n)
			for i, line := range lines[:len(lines)-1] {
				require.Equal(t, fmt.Sprint(i), line)
			}
			require.Empty(t, lines[len(lines)-1], "no partial record remains")
		}
	}
}

// TestShellsAndTheirChildren checks that a power loss also discards the unsynced writes and renames
// of child processes, and that the surviving files keep their permissions.
func TestShellsAndTheirChildren(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"sh", "dd", "sync"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	d, dir := newDisk(t)
	p := startOnDisk(t, d, "sh", "-c", `
		umask 027
		mkdir a
		echo durable > a/f
		dd if=/dev/zero of=g bs=4096 count=2 conv=fsync 2>/dev/null
		sync a/f
		(echo not >> a/f; echo not > h) &
		wait
		echo not | dd of=g conv=notrunc 2>/dev/null
		mv a b
		echo done
		cat`)
	p.awaitLine("done")
	require.Equal(t, "durable\nnot\n", readFiles(t, dir)["b/f"])
	p.losePower()
	require.Equal(t, files{"a/": "", "a/f": "durable\n", "g": strings.Repeat("\x00", 8192)}, readFiles(t, dir))
	require.Empty(t, d.Notes())
	for name, mode := range map[string]os.FileMode{"a": 0o750, "a/f": 0o640} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, mode, info.Mode().Perm(), name)
	}
}

func TestMissingProgram(t *testing.T) {
	t.Parallel()
	d, _ := newDisk(t)
	c := exec.Command("/not/there")
	started, err := d.Wrap(c)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	require.ErrorContains(t, started(), "start /not/there: no such file")
	require.Error(t, c.Wait())
	_, err = d.Wrap(exec.Command("not-in-the-path"))
	require.ErrorIs(t, err, exec.ErrNotFound)
}

// TestProcessOfAnotherUser checks that if root starts a program as another user, that user owns the
// program's files.
func TestProcessOfAnotherUser(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("requires root")
	}
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip(err)
	}
	d, dir := newDisk(t)
	require.NoError(t, os.Chmod(dir, 0o777))
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	c := exec.Command("sh", "-c", "umask 077; mkdir a; echo x > a/f; exec sync a/f")
	c.Dir = dir
	c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 12345, Gid: 12346}}
	started, err := d.Wrap(c)
	require.NoError(t, err)
	if err := c.Start(); errors.Is(err, syscall.EPERM) {
		require.Error(t, started())
		t.Skip("this namespace has only one user: ", err)
	} else {
		require.NoError(t, err)
	}
	require.NoError(t, started())
	require.NoError(t, c.Wait())
	for _, name := range []string{"a", "a/f"} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.EqualValues(t, 12345, info.Sys().(*syscall.Stat_t).Uid, name)
		require.EqualValues(t, 12346, info.Sys().(*syscall.Stat_t).Gid, name)
		require.Zero(t, info.Mode().Perm()&0o077)
	}
}

func TestWipeAfterClose(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	p := startOnDisk(t, d, "script",
		"mkdir a; symlink f link; create f old; write f new; remove a; remove link; remove f")
	p.awaitLine("done")
	p.kill()
	require.NoError(t, errors.Join(d.Close(), os.RemoveAll(dir), os.Mkdir(dir, 0o755)))
	p = startOnDisk(t, d, "script", "create f durable; write f lost")
	p.awaitLine("done")
	p.losePower()
	require.Equal(t, files{"f": "durable"}, readFiles(t, dir), "wiped files are not restored")
}

// heal clears the fault of a disk, and returns the number of calls that it has affected.
func heal(d *Disk) uint64 {
	d.Inject(world.DiskFault{})
	return d.TakeAffectedCalls()
}
