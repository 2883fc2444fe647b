package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// crashLoop commits, syncs and ingests on a disk that crashes at its file operations.
type crashLoop struct {
	t    *testing.T
	disk *SimDisk
	// e is nil while the disk is closed.
	e *Engine
	// synced is the number of numbered keys that a completed sync has covered.
	synced int
	// trace describes each crash and its result.
	trace []string
}

// step performs random work, or recovers from the last crash.
func (l *crashLoop) step() {
	defer func() {
		if r := recover(); r != nil {
			require.IsType(l.t, crashError{}, r)
			require.True(l.t, l.disk.FinishCrash())
			l.e = nil
			l.trace = append(l.trace, fmt.Sprint(r, l.disk.Position(), len(l.disk.fs.names)))
		}
	}()
	if l.e == nil {
		l.e = open(l.t, l.disk)
		require.GreaterOrEqual(l.t, l.count(), l.synced, "after %q", l.trace)
		if value, ok := l.e.Get(ApplyStateKey(1)); ok {
			requireReplaced(l.t, l.e, string(value))
		}
	}
	if l.disk.Rand.IntN(8) == 0 {
		commitReplacement(l.t, l.e, fmt.Sprint(l.disk.Position()))
		l.e.FinishIngestion()
	}
	n := l.count()
	writeNumbered(l.e, n, n+2, l.disk.Rand.IntN(3000))
	if l.disk.Rand.IntN(2) == 0 {
		l.disk.RequestCrash()
	}
	l.disk.CompleteSync(l.disk.Position())
	l.synced = n + 2
}

// count returns the number of numbered keys, which must be consecutive.
func (l *crashLoop) count() (n int) {
	l.e.Scan([]byte("0"), []byte("1"), func(k, _ []byte) bool {
		require.Equal(l.t, fmt.Sprintf("%06d", n), string(k))
		n++
		return true
	})
	return n
}

// TestFileCrashes checks that crashes at file operations lose nothing durable, reach every kind of
// operation, and are reproducible.
func TestFileCrashes(t *testing.T) {
	t.Parallel()
	run := func() (trace []string, hits map[string]uint64) {
		hits = map[string]uint64{}
		for seed := range uint64(4) {
			l := &crashLoop{t: t, disk: NewSimDisk()}
			l.disk.Rand = rand.New(rand.NewPCG(seed, 1))
			l.disk.StartCrashes(FileCrashes{PowerLoss: true, Hits: hits})
			for range 100 {
				l.step()
			}
			require.NoError(t, l.disk.Close())
			trace = append(trace, l.trace...)
		}
		return trace, hits
	}
	trace, hits := run()
	for _, want := range []string{
		"power loss", "process killed", "before the", "during the", "after the",
		"creation of", "write of", "sync of", "rename of", "link of", "removal of", "of the directory",
		"(recovery)", "(ingestion)", "(log sync)", "(compaction)",
	} {
		require.Contains(t, fmt.Sprint(trace), want)
	}
	again, hitsAgain := run()
	require.Equal(t, trace, again)
	require.Equal(t, hits, hitsAgain)
}

// TestPowerLossKeepsParts checks the states in which a power loss can leave unsynced changes.
func TestPowerLossKeepsParts(t *testing.T) {
	t.Parallel()
	sizes, contents, names := map[int]bool{}, map[string]bool{}, map[string]bool{}
	for seed := range uint64(300) {
		fs := newCrashFS()
		fs.rng = rand.New(rand.NewPCG(seed, 1))
		f, err := fs.Create(simDir+"/a", "")
		require.NoError(t, err)
		_, err = f.Write(bytes.Repeat([]byte("o"), 2*pageBytes+1))
		require.NoError(t, errors.Join(err, f.Sync()))
		require.NoError(t, fs.syncDir())
		_, err = f.WriteAt(bytes.Repeat([]byte("n"), 4*pageBytes+1), 0)
		require.NoError(t, errors.Join(err, fs.Link(simDir+"/a", simDir+"/b"), fs.Rename(simDir+"/a", simDir+"/c")))

		fs.freeze()
		fs.thaw()
		list, err := fs.List(simDir)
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
		fs := newCrashFS()
		fs.rng = rand.New(rand.NewPCG(seed, 1))
		for i := range files {
			f, err := fs.Create(fmt.Sprint(simDir, "/", i), "")
			require.NoError(t, err)
			_, err = f.Write([]byte("x"))
			require.NoError(t, err)
		}
		fs.syncDir()
		fs.freeze()
		fs.thaw()
		survivors := 0
		for _, n := range fs.names {
			survivors += n.data.size()
		}
		bySurvivors[survivors]++
	}
	require.Greater(t, bySurvivors[0], seeds/4)
	require.Greater(t, bySurvivors[files], seeds/10)
}

// TestFailedLogWrite checks that a node exits if it cannot write its log, and then recovers.
func TestFailedLogWrite(t *testing.T) {
	t.Parallel()
	for fault, errno := range map[world.DiskFault]error{
		{Full: true}:          syscall.ENOSPC,
		{NoDescriptors: true}: syscall.EMFILE,
	} {
		d := NewSimDisk()
		e := open(t, d)
		writeNumbered(e, 0, 1, 10)
		d.CompleteSync(1)
		writeNumbered(e, 1, 3, 3000) // only the first fits into the file's last page
		writeNumbered(e, 3, 4, simLogSizes.SegmentBytes)
		d.InjectFault(fault)
		require.ErrorIs(t, requireFailedError(t, func() { d.CompleteSync(4) }), errno)
		require.True(t, d.FinishCrash())
		_, err := d.Open()
		require.ErrorIs(t, err, errno)

		want := 3
		if fault.Full {
			want = 2
			require.Equal(t, pageBytes, d.fs.names["turns-0001"].data.size())
		}
		require.Equal(t, uint64(want), d.Position())
		require.Positive(t, d.ClearFaults())
		requireNumbered(t, open(t, d), want)
		require.NoError(t, d.Close())
	}
}

// TestOpenReplacesUnsyncedManifest checks that recovery does not rely on an edit of the manifest that a
// killed process has not synced. The engine leaves that to Pebble, which writes a new manifest.
func TestOpenReplacesUnsyncedManifest(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	writeNumbered(open(t, d), 0, 3, 10)
	*d.flusher.flushes = compactFlushes
	d.flusher.flush()
	require.NoError(t, d.Close())
	for name, n := range d.fs.names {
		if kindOfFile(name) == manifestFile {
			n.synced-- // the compaction's edit
		}
	}
	open(t, d)
	require.Zero(t, d.Crash(d.Position(), false))
	requireNumbered(t, open(t, d), 3)
	require.NoError(t, d.Close())
}
