//go:build linux

package simproc

import (
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/disktest"
	"ordeal/world"
)

// checkTraps checks that a trap crashes a process exactly where it reports, and hits rare
// operations.
func checkTraps(t *testing.T, program string) {
	t.Helper()
	for _, c := range []struct {
		trap Trap
		want []string
	}{
		{
			trap: Trap{Ops: Truncations},
			want: []string{"after the truncation of f: f=", "before the truncation of f: f=old"},
		},
		{trap: Trap{Ops: Writes}, want: []string{"after the write to f: f=new", "before the write to f: f="}},
		{
			trap: Trap{Ops: Renames},
			want: []string{"after the rename to g: Snap1= g=new", "before the rename to g: Snap1= f=new"},
		},
		{
			trap: Trap{Ops: Removals},
			want: []string{"after the removal of g: Snap1=", "before the removal of g: Snap1= g=new"},
		},
		{
			trap: Trap{Ops: AllFileOps, Words: []string{"other", "snap"}},
			want: []string{"after the creation of Snap1: Snap1= f=new", "before the creation of Snap1: f=new"},
		},
		{
			trap: Trap{Ops: Creations | Renames, Skip: []string{
				"before the creation of Snap*", "after the creation of Snap*", "before the rename to g",
			}},
			want: []string{"after the rename to g: Snap1= g=new"},
		},
		{
			trap: Trap{Ops: Writes, CutsPower: true},
			want: []string{"after the write to f: f=new", "after the write to f: f=old",
				"before the write to f: f=", "before the write to f: f=old"},
		},
	} {
		seen := map[string]bool{}
		for seed := uint64(0); seed < seedsMax && len(seen) < len(c.want); seed++ {
			seen[runTrap(t, program, "replace", seed, c.trap)] = true
		}
		require.Equal(t, c.want, slices.Sorted(maps.Keys(seen)))
	}
	rare := 0
	for seed := range uint64(20) {
		trap := Trap{Ops: Syncs, Odds: 2, Interval: time.Second}
		result := runTrap(t, program, "skewed", seed, trap)
		if strings.Contains(result, "sync of rare") {
			rare++
		}
	}
	require.InDelta(t, 10, rare, 8)
	checkHold(t, program)
	checkErrorTraps(t, program)
	checkFailedWrites(t, program)
}

// checkFailedWrites checks that a failed write never ends within a page.
func checkFailedWrites(t *testing.T, program string) {
	t.Helper()
	want := []string{"0", "4096", "8192"}
	sizes := map[string]bool{}
	for seed := uint64(0); seed < seedsMax && len(sizes) < len(want); seed++ {
		n := newNode(t, seed)
		var output strings.Builder
		n.SetErrorTrap(ErrorTrap{Trap: Trap{Ops: Writes}, Errno: syscall.EIO, Dir: n.Dir()})
		require.NoError(t, n.Start(Command{Path: program, Args: []string{"long write"}, Output: &output}))
		require.NoError(t, n.w.Run(time.Second))
		sizes[strings.TrimSuffix(output.String(), "\ndone\n")] = true
	}
	require.Equal(t, want, slices.Sorted(maps.Keys(sizes)))
}

// checkErrorTraps checks that exactly the reported operation fails, even in the first turn of a process.
func checkErrorTraps(t *testing.T, program string) {
	t.Helper()
	for ops, want := range map[FileOps]string{
		Creations:   "at the creation of f; open f",
		Writes:      "at the write to f; write f",
		Syncs:       "at the sync of f; sync f",
		Truncations: "at the truncation of f; truncate f",
		Openings:    "at the opening of f; open f",
		Reads:       "at the read of f; read f",
		Renames:     "at the rename to g; rename f g",
		Removals:    "at the removal of g; remove g",
	} {
		n := newNode(t, uint64(ops))
		var output strings.Builder
		note := func(location string) { output.WriteString(location + "; ") }
		n.SetErrorTrap(ErrorTrap{Trap: Trap{Ops: ops}, Errno: syscall.EIO, Dir: n.Dir()})
		require.NoError(t, n.Start(Command{Path: program, Args: []string{"retry"}, Output: &output, OnFileError: note}))
		require.NoError(t, n.w.Run(time.Second))
		require.Equal(t, want+": input/output error\ndone\n", output.String())
	}
}

// checkHold checks that a fault which follows a hold meets the next operation.
func checkHold(t *testing.T, program string) {
	t.Helper()
	n := newNode(t, 1)
	held := ""
	require.NoError(t, n.Start(Command{Path: program, Args: []string{"replace"}, OnHold: func(at string) { held = at }}))
	n.SetTrap(Trap{Ops: Truncations, Hold: time.Second})
	_, err := n.w.RunWhile(func() bool { return held == "" }, time.Minute)
	require.NoError(t, err)
	require.Equal(t, "after the truncation of f", PointOf(held))

	n.SetDisk(world.DiskFault{Full: true})
	require.NoError(t, n.w.Run(2*time.Second))
	require.EqualValues(t, 1, n.TakeAffectedCalls())
}

func TestPointOf(t *testing.T) {
	t.Parallel()
	require.Equal(t, "before the sync of *-*.wal", PointOf("before the sync of /my data/wal/0000-00af.wal"))
	require.Equal(t, "after the rename to db", PointOf("after the rename to snap/db"))
}

// runTrap sets a trap in a running process, and returns where it triggered and the files that are
// left.
func runTrap(t *testing.T, program, scenario string, seed uint64, trap Trap) string {
	t.Helper()
	w, err := New(Config{Seed: seed, Dir: t.TempDir(), Latency: 50 * time.Millisecond})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	require.NoError(t, n.Start(Command{Path: program, Args: []string{scenario}}))
	require.NoError(t, w.Run(time.Second/2))
	n.SetTrap(trap)
	_, err = w.RunWhile(n.Up, time.Minute)
	require.NoError(t, err)
	left, err := disktest.Describe(n.Dir())
	require.NoError(t, err)
	if !n.Up() {
		files, _ := n.TakeLostFiles()
		require.Equal(t, len(files) > 0, n.CutPower() > 0, "the trap's lost writes are counted")
		require.Zero(t, n.CutPower(), "they are counted once")
	}
	return strings.NewReplacer(TrapStatus, "", n.Dir()+"/", "").Replace(n.ExitStatus()) + ": " + left
}
