package crashfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// TestCrashFSKeepsSyncedData checks that a crash keeps only synced file contents and synced
// directory entries, and discards all changes made between freeze and thaw.
func TestCrashFSKeepsSyncedData(t *testing.T) {
	t.Parallel()
	fs := New()
	// write creates a file. With sync, it syncs content and then appends an unsynced "tail".
	write := func(name, content string, sync bool) {
		f, err := fs.Create(Dir+"/"+name, "")
		require.NoError(t, err)
		_, err = f.Write([]byte(content))
		require.NoError(t, err)
		if sync {
			require.NoError(t, f.Sync())
			_, err = f.Write([]byte("tail"))
			require.NoError(t, err)
		}
	}
	show := func() string {
		names, err := fs.List(Dir)
		require.NoError(t, err)
		out := ""
		for _, name := range names {
			out += name + "=" + string(fs.names[name].data.read(0, fs.names[name].data.size())) + " "
		}
		return strings.TrimSpace(out)
	}
	dir, err := fs.OpenDir(Dir)
	require.NoError(t, err)

	write("kept", "a", true)
	write("emptied", "b", false)
	write("moved", "c", true)
	write("gone", "d", true)
	require.NoError(t, dir.Sync())
	write("unsynced", "e", true)
	require.NoError(t, fs.Rename(Dir+"/moved", Dir+"/to"))
	require.NoError(t, fs.Remove(Dir+"/gone"))
	require.Equal(t, "emptied=b kept=atail to=ctail unsynced=etail", show())

	fs.Freeze()
	write("late", "f", true)
	require.NoError(t, dir.Sync())
	require.NoError(t, fs.Remove(Dir+"/kept"))
	fs.RestartMachine()
	require.Equal(t, "emptied= gone=d kept=a moved=c", show())
	write("new", "g", false)
	require.Equal(t, "emptied= gone=d kept=a moved=c new=g", show())
	require.Len(t, fs.durable, 4)
}

// TestFailedSyncLosesPages checks that pages lost by a failed sync remain readable, and reach the
// disk only if they are written again.
func TestFailedSyncLosesPages(t *testing.T) {
	t.Parallel()
	old, fresh := make([]byte, 3*pageBytes), make([]byte, 3*pageBytes)
	for i := range old {
		old[i], fresh[i] = 'o', 'f'
	}
	fs := New()
	f, err := fs.OpenReadWrite(Dir+"/a", "")
	require.NoError(t, err)
	_, err = f.Write(old)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, fs.syncDir())
	fs.FailSyncs(true)
	_, err = f.WriteAt(fresh, 0)
	require.NoError(t, err)
	require.ErrorIs(t, f.Sync(), syscall.EIO)
	fs.FailSyncs(false)

	_, err = f.WriteAt([]byte("x"), pageBytes+7) // the whole page is written back
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	_, err = f.WriteAt([]byte("x"), 7)
	require.NoError(t, err)
	shown := make([]byte, 3*pageBytes)
	_, err = f.ReadAt(shown, 0)
	require.NoError(t, err)
	require.Equal(t, "fffffffx", string(shown[:8]))
	fs.Freeze()
	fs.RestartMachine()
	_, err = f.ReadAt(shown, 0)
	require.NoError(t, err)
	require.Equal(t, "oooooooo", string(shown[:8]), "the page was rewritten but not synced")
	require.Equal(t, "fffffffx", string(shown[pageBytes:pageBytes+8]))
	require.Equal(t, "oooooooo", string(shown[2*pageBytes:2*pageBytes+8]))
}

// TestPowerLossKeepsParts checks the states in which a power loss can leave unsynced changes.
func TestPowerLossKeepsParts(t *testing.T) {
	t.Parallel()
	sizes, contents, names := map[int]bool{}, map[string]bool{}, map[string]bool{}
	for seed := range uint64(300) {
		fs := New()
		fs.Rand = rand.New(rand.NewPCG(seed, 1))
		f, err := fs.Create(Dir+"/a", "")
		require.NoError(t, err)
		_, err = f.Write(bytes.Repeat([]byte("o"), 2*pageBytes+1))
		require.NoError(t, errors.Join(err, f.Sync()))
		require.NoError(t, fs.syncDir())
		_, err = f.WriteAt(bytes.Repeat([]byte("n"), 4*pageBytes+1), 0)
		require.NoError(t, errors.Join(err, fs.Link(Dir+"/a", Dir+"/b"), fs.Rename(Dir+"/a", Dir+"/c")))

		fs.Freeze()
		fs.RestartMachine()
		list, err := fs.List(Dir)
		require.NoError(t, err)
		data := fs.names[list[0]].data
		names[fmt.Sprint(list)] = true
		sizes[data.size()] = true
		contents[string(data.read(0, 1))+string(data.read(pageBytes, 1))] = true
	}
	require.Equal(t, map[string]bool{"[a]": true, "[a b]": true, "[b c]": true}, names)
	require.Equal(t, map[int]bool{2*pageBytes + 1: true, 3 * pageBytes: true, 4 * pageBytes: true, 4*pageBytes + 1: true},
		sizes)
	require.Equal(t, map[string]bool{"oo": true, "on": true, "no": true, "nn": true}, contents)
}

// TestPowerLossOftenLosesAllFiles checks that the outcomes for the whole disk do not become rare
// with the number of files.
func TestPowerLossOftenLosesAllFiles(t *testing.T) {
	t.Parallel()
	const files, seeds = 20, 200
	bySurvivors := map[int]int{}
	for seed := range uint64(seeds) {
		fs := New()
		fs.Rand = rand.New(rand.NewPCG(seed, 1))
		for i := range files {
			f, err := fs.Create(fmt.Sprint(Dir, "/", i), "")
			require.NoError(t, err)
			_, err = f.Write([]byte("x"))
			require.NoError(t, err)
		}
		fs.syncDir()
		fs.Freeze()
		fs.RestartMachine()
		survivors := 0
		for _, n := range fs.names {
			survivors += n.data.size()
		}
		bySurvivors[survivors]++
	}
	require.Greater(t, bySurvivors[0], seeds/4)
	require.Greater(t, bySurvivors[files], seeds/10)
}

// TestRemovedFileKeepsReachableData checks that the memory of a removed file is reused only if no
// handle, no other name and no crash can lead to its data.
func TestRemovedFileKeepsReachableData(t *testing.T) {
	t.Parallel()
	content := bytes.Repeat([]byte("data"), chunkBytes)
	newFS := func() *FS {
		fs := New()
		f, err := fs.Create(Dir+"/a", vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.Write(content)
		require.NoError(t, err)
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
		require.NoError(t, fs.syncDir())
		return fs
	}
	open := func(fs *FS, name string) vfs.File {
		f, err := fs.Open(Dir + "/" + name)
		require.NoError(t, err)
		return f
	}
	requireIntact := func(f vfs.File) {
		got, err := io.ReadAll(f)
		require.NoError(t, err)
		require.Equal(t, content, got)
	}

	fs := newFS()
	f := open(fs, "a")
	require.NoError(t, fs.Remove(Dir+"/a"))
	require.NoError(t, fs.syncDir())
	requireIntact(f)

	fs = newFS()
	require.NoError(t, fs.Link(Dir+"/a", Dir+"/b"))
	require.NoError(t, fs.Remove(Dir+"/a"))
	require.NoError(t, fs.syncDir())
	requireIntact(open(fs, "b"))

	fs = newFS()
	require.NoError(t, fs.Remove(Dir+"/a"))
	fs.Freeze()
	fs.RestartMachine()
	require.NoError(t, fs.syncDir())
	requireIntact(open(fs, "a"))

	fs = newFS()
	removed := fs.names["a"]
	require.NoError(t, fs.Remove(Dir+"/a"))
	require.NoError(t, fs.syncDir())
	require.Empty(t, removed.data)
}

// TestChunksMatchASlice checks that chunks behave like a single slice, especially at chunk
// boundaries.
func TestChunksMatchASlice(t *testing.T) {
	t.Parallel()
	position := rapid.Custom(func(t *rapid.T) int {
		return max(0, rapid.IntRange(0, 2).Draw(t, "chunks")*chunkBytes+rapid.IntRange(-3, 3).Draw(t, "bytes"))
	})
	rapid.Check(t, func(t *rapid.T) {
		var c chunks
		model := []byte{}
		for step := range 10 {
			off, n := position.Draw(t, "offset"), position.Draw(t, "length")
			if rapid.Bool().Draw(t, "write") {
				p := bytes.Repeat([]byte{byte(step + 1)}, n)
				c.writeAt(p, off)
				model = append(model, make([]byte, max(0, off+n-len(model)))...)
				copy(model[off:], p)
			} else {
				model = model[:min(off, len(model))]
				c.truncate(len(model))
			}
			require.Equal(t, len(model), c.size())
			require.True(t, bytes.Equal(model, c.read(0, len(model)+1)))
			off = position.Draw(t, "read")
			require.True(t, bytes.Equal(model[min(off, len(model)):min(off+n, len(model))], c.read(off, n)))
		}
	})
}
