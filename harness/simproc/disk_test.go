package simproc

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/simproc/toolchain"
)

// diskSeeds is how often each way to change a file is tried.
const diskSeeds = 20

// hangMax is far more than the program needs until it spins, also on a busy machine.
const hangMax = 5 * time.Second

const gone = "(no file)"

// TestPowerLoss holds what is left of a file against what ext4 can leave: anything else accuses servers that are right, or
// acquits wrong ones.
func TestPowerLoss(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "files")
	require.NoError(t, toolchain.Build(t.Context(), toolchain.Options{Package: "./testdata/files", Out: program}))
	t.Run("stopped", func(t *testing.T) {
		t.Parallel()
		stoppedLoss(t, program)
	})
	t.Run("hung", func(t *testing.T) {
		t.Parallel()
		ended, printed := hang(t, program)
		require.Contains(t, ended, "it did not end its turn")
		require.Contains(t, printed, "main.main()")
	})
	t.Run("addresses", func(t *testing.T) {
		t.Parallel()
		runtime.LockOSThread() // the thread ends with the test
		if err := fixAddresses(); err != nil {
			t.Skip("this machine gives memory random addresses: ", err)
		}
		require.Equal(t, mappedAt(t, program), mappedAt(t, program))
	})
	for way, why := range map[string]string{"panic": "for a reason", "fatal": "fatal error: sync: unlock of unlocked mutex"} {
		t.Run("output of "+way, func(t *testing.T) {
			t.Parallel()
			lastOutput(t, program, way, why)
		})
	}
	for _, c := range []struct {
		// lives are the ways of one process after the other, of which the last one loses power.
		lives string
		disk  Disk
		left  []string
	}{
		{lives: "sync", left: []string{"synced", "synced more"}},
		{lives: "syncfs", left: []string{"synced", "synced more"}},
		{lives: "race", left: []string{"synced"}},
		{lives: "truncate", left: []string{"01234", "01234x"}},
		{lives: "page", left: []string{"new", "new tail", "old"}},
		{lives: "grown", left: []string{"\x00\x00\x00\x00"}},
		{lives: "mapped", left: []string{"new", "old"}},
		{lives: "mapped wait", left: []string{"new", "old"}},
		{lives: "msync", left: []string{"NEW", "new"}},
		{lives: "replace", left: []string{"new", "old"}},
		{lives: "link", left: []string{gone, "text"}},
		{lives: "failed", disk: Disk{Fails: true}, left: []string{"\x00\x00\x00\x00"}},
		{lives: "rewritten", disk: Disk{Fails: true}, left: []string{"text"}},
		{lives: "unsynced wait", left: []string{"synced", "synced not"}},
		{lives: "unsynced wait wait", left: []string{"synced", "synced not"}},
		{lives: "panic wait", left: []string{"synced", "synced not"}},
		{lives: "fatal wait", left: []string{"synced", "synced not"}},
		{lives: "unsynced resync", left: []string{"synced not"}},
	} {
		t.Run(c.lives, func(t *testing.T) {
			t.Parallel()
			seen := map[string]bool{}
			for seed := range uint64(diskSeeds) {
				seen[powerLoss(t, program, seed, c.disk, strings.Fields(c.lives))] = true
			}
			require.Equal(t, c.left, slices.Sorted(maps.Keys(seen)))
		})
	}
}

// powerLoss returns what the file holds after the last of the lives.
func powerLoss(t *testing.T, program string, seed uint64, disk Disk, lives []string) string {
	t.Helper()
	w, err := New(Config{Seed: seed, Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	n.SetDisk(disk)
	for i, way := range lives {
		var out bytes.Buffer
		require.NoError(t, n.Start(Command{Path: program, Args: []string{way}, Output: &out}))
		_, err := w.RunWhile(func() bool { return n.Up() && !strings.Contains(out.String(), "done") }, time.Second)
		require.NoError(t, err)
		if i < len(lives)-1 {
			n.Kill()
		}
	}
	require.True(t, n.Up(), n.Ended())
	n.CutPower()
	text, err := os.ReadFile(filepath.Join(n.Dir(), "file"))
	if os.IsNotExist(err) {
		return gone
	}
	require.NoError(t, err)
	return string(text)
}

// hang runs a process that never gives its turn back. It returns how it has ended, and what it has printed.
func hang(t *testing.T, program string) (ended, printed string) {
	t.Helper()
	w, err := New(Config{Dir: t.TempDir(), TurnMax: hangMax})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	var out bytes.Buffer
	require.NoError(t, n.Start(Command{Path: program, Args: []string{"spin"}, Output: &out}))
	return n.Ended(), out.String()
}

// stoppedLoss cuts the power of a process that was stopped, which does nothing in the time between.
func stoppedLoss(t *testing.T, program string) {
	t.Helper()
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	require.NoError(t, n.Start(Command{Path: program, Args: []string{"count"}}))
	require.NoError(t, w.Run(time.Second))
	size := func() int64 {
		st, err := os.Stat(filepath.Join(n.Dir(), "file"))
		require.NoError(t, err)
		return st.Size()
	}
	n.Pause()
	before := size()
	require.NotZero(t, before)
	require.NoError(t, w.Run(time.Minute))
	n.CutPower()
	require.LessOrEqual(t, size(), before)
}

// lastOutput runs a process that prints, crashes, and prints why. Printing takes real time, so all of it has to come when the
// process has ended.
func lastOutput(t *testing.T, program, way, why string) {
	t.Helper()
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	out := &timedOutput{world: w, times: map[time.Duration]bool{}}
	require.NoError(t, n.Start(Command{Path: program, Args: []string{way}, Output: out}))
	require.NoError(t, w.Run(time.Second))
	require.Equal(t, "exit status 2", n.Ended())
	require.Contains(t, out.String(), "it ends")
	require.Contains(t, out.String(), why)
	require.Contains(t, out.String(), "main.main()")
	require.Len(t, out.times, 1)
}

// timedOutput remembers when something was printed.
type timedOutput struct {
	bytes.Buffer
	world *World
	times map[time.Duration]bool
}

func (o *timedOutput) Write(b []byte) (int, error) {
	o.times[o.world.Now()] = true
	return o.Buffer.Write(b)
}

// mappedAt returns where a process has a file in its memory.
func mappedAt(t *testing.T, program string) string {
	t.Helper()
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	var out bytes.Buffer
	require.NoError(t, w.AddNode("server").Start(Command{Path: program, Args: []string{"mapped"}, Output: &out}))
	require.NoError(t, w.Run(time.Second))
	require.Regexp(t, "^0x[0-9a-f]+\ndone\n$", out.String())
	return out.String()
}
