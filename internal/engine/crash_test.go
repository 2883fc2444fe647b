package engine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"ordeal/internal/engine/wal"
)

// writeNumbered writes the keys in [from, n), one per commit, with values of the given size.
func writeNumbered(e *Engine, from, n, valueSize int) {
	b := e.NewBatch()
	for i := from; i < n; i++ {
		b.Put([]byte(fmt.Sprintf("%06d", i)), bytes.Repeat([]byte{byte(i)}, valueSize))
		e.Commit(b)
	}
}

// requireNumbered checks that exactly the first n numbered keys exist.
func requireNumbered(t *testing.T, e *Engine, n int) {
	t.Helper()
	i := 0
	e.Scan(nil, nil, func(k, v []byte) bool {
		require.Equal(t, fmt.Sprintf("%06d", i), string(k))
		require.Equal(t, len(v), bytes.Count(v, []byte{byte(i)}))
		i++
		return true
	})
	require.Equal(t, n, i)
}

func TestCrashKeepsRequestedCommits(t *testing.T) {
	t.Parallel()
	for _, valueSize := range []int{
		0, 10,
		1000,   // many records per log block
		20_000, // records that span two blocks
		60_000, // records that span three blocks
	} {
		for _, torn := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d bytes, torn %v", valueSize, torn), func(t *testing.T) {
				t.Parallel()
				commits := min(20, flushBytes/(valueSize+entryBytesMax))
				for keep := 0; keep <= commits; keep++ {
					d := NewSimDisk()
					writeNumbered(open(t, d), 0, commits, valueSize)
					require.Zero(t, d.Durable(), "everything fits in the memtable")
					require.Equal(t, uint64(commits-keep), d.Crash(uint64(keep), torn))
					require.Equal(t, uint64(keep), d.Position())

					// Crashing again before or right after recovery loses nothing more.
					require.Zero(t, d.Crash(0, true))
					e := open(t, d)
					requireNumbered(t, e, keep)
					require.Zero(t, d.Crash(0, torn))
					e = open(t, d)
					requireNumbered(t, e, keep)

					// The next incarnation continues where the previous one stopped.
					writeNumbered(e, keep, commits, valueSize)
					require.Equal(t, uint64(commits), d.Position())
					requireNumbered(t, e, commits)
					require.NoError(t, d.Close())
				}
			})
		}
	}
}

// TestCrashAnywhereInARecord truncates the log at offsets that Crash never chooses.
func TestCrashAnywhereInARecord(t *testing.T) {
	t.Parallel()
	sizes := []int{5, 70_000, 5} // the second record gets its own segment
	disk := func() (*SimDisk, []wal.Record) {
		d := NewSimDisk()
		e := open(t, d)
		for i, size := range sizes {
			writeNumbered(e, i, i+1, size)
		}
		require.Zero(t, d.Crash(3, false))
		records := logRecords(t, d)
		require.Len(t, records, len(sizes))
		return d, records
	}
	_, log := disk()
	for whole, r := range log {
		for at := r.From; at < r.To; at++ {
			if r.To-r.From > 1000 && at-r.From >= 30 && r.To-at >= 3 && at%4999 != 0 {
				continue
			}
			d, records := disk()
			for i, later := range records {
				if i == whole {
					d.fs.truncateDurable(r.File, int(at))
				} else if i > whole && later.File != r.File {
					require.NoError(t, d.fs.Remove(simDir+"/"+later.File))
				}
			}
			// The sync mark would record a later position.
			require.NoError(t, d.fs.Remove(simDir+"/"+wal.MarkName))
			require.NoError(t, d.fs.syncDir())
			d.fs.thaw()
			d.lastSeq = uint64(whole)
			require.NotPanics(t, func() { requireNumbered(t, open(t, d), whole) }, "log truncated at byte %d", at)
			require.NoError(t, d.Close())
		}
	}
}

// logRecords returns the records of a closed disk.
func logRecords(t *testing.T, d *SimDisk) (records []wal.Record) {
	t.Helper()
	require.NoError(t, wal.Scan(logDir{d.fs, simDir}, func(r wal.Record) error {
		records = append(records, r)
		return nil
	}))
	return records
}

func TestCrashAtTheEndOfASegment(t *testing.T) {
	t.Parallel()
	// The second record ends at a segment boundary, or up to 100 bytes before or after it.
	for short := range 100 {
		d := NewSimDisk()
		e := open(t, d)
		writeNumbered(e, 0, 1, 100)
		writeNumbered(e, 1, 2, simLogSizes.SegmentBytes-350+2*short)
		writeNumbered(e, 2, 4, 100)
		require.Equal(t, uint64(2), d.Crash(2, short%2 == 0))
		requireNumbered(t, open(t, d), 2)
		require.NoError(t, d.Close())
	}
}

func TestCrashKeepsFlushedCommits(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	const size = 1000
	writeNumbered(e, 0, 1000, size)
	durable := d.Durable()
	require.Positive(t, durable, "a megabyte exceeds the memtable")
	require.Less(t, durable, uint64(1000))
	require.Less(t, 1000-durable, uint64(flushBytes/size))
	require.Equal(t, 1000-durable, d.Crash(0, true))
	require.Equal(t, durable, d.Position())
	requireNumbered(t, open(t, d), int(durable))
	require.NoError(t, d.Close())
}

func TestCrashKeepsSyncedCommits(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	writeNumbered(e, 0, 5, 10)
	require.NoError(t, d.Sync())
	require.Equal(t, uint64(5), d.Durable())
	writeNumbered(e, 5, 8, 10)
	require.Equal(t, uint64(2), d.Crash(6, true))
	writeNumbered(open(t, d), 6, 7, 10)
	require.Equal(t, uint64(1), d.Crash(0, false), "recovery makes the replayed commits durable")
	requireNumbered(t, open(t, d), 6)
	require.NoError(t, d.Close())
}

func TestLargeBatchIsDurableImmediately(t *testing.T) {
	t.Parallel()
	for _, size := range []int{largeBatchBytes - 300, largeBatchBytes, flushBytes, memTableSize, 4 * memTableSize} {
		d := NewSimDisk()
		e := open(t, d)
		writeNumbered(e, 0, 1, 10)
		writeNumbered(e, 1, 2, size)
		writeNumbered(e, 2, 4, 10)
		want := uint64(2)
		if size < largeBatchBytes-200 {
			want = 0
		}
		require.Equal(t, want, d.Durable(), "%d bytes", size)
		requireNumbered(t, e, 4)
		require.Equal(t, uint64(1), d.Crash(3, true))
		requireNumbered(t, open(t, d), 3)
		require.NoError(t, d.Close())
	}
}

func TestTinyEntriesFitInMemTable(t *testing.T) {
	t.Parallel()
	// Skiplist node overhead matters most for the smallest entries. The flush scheduler panics if
	// Pebble's memtable fills up first.
	d := NewSimDisk()
	e := open(t, d)
	b := e.NewBatch()
	for i := range 20_000 {
		b.Put([]byte{byte(i), byte(i >> 8)}, nil)
		if i%7 == 0 {
			e.Commit(b)
		}
	}
	e.Commit(b)
	require.Positive(t, d.Durable())
	_, pairs := e.Hash(nil, nil)
	require.Equal(t, 20_000, pairs)
	d.Crash(d.Position(), false)
}

func TestManyCrashesLeaveFewFiles(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	for i := range 100 {
		writeNumbered(open(t, d), 0, 2, 10)
		d.Crash(d.Position()-1, true)
		names, err := d.fs.List(simDir)
		require.NoError(t, err)
		require.Less(t, len(names), 20, "after crash %d: %q", i, names)
	}
}

func TestCrashedDatabaseWritesNothing(t *testing.T) {
	t.Parallel()
	// Pebble's own WAL is unused here, but Pebble writes a trailer to it on a clean close.
	logs := func(d *SimDisk) (all []byte) {
		names, err := d.fs.List(simDir)
		require.NoError(t, err)
		for _, name := range names {
			if strings.HasSuffix(name, ".log") {
				content, _ := d.fs.durableContent(name)
				all = append(all, content...)
			}
		}
		return all
	}
	d := NewSimDisk()
	writeNumbered(open(t, d), 0, 2, 10)
	d.Crash(2, false)
	require.Empty(t, logs(d))

	writeNumbered(open(t, d), 2, 3, 10)
	require.NoError(t, d.Close())
	require.NotEmpty(t, logs(d))
}

func TestCrashMisuse(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	require.Zero(t, d.Crash(0, true), "a disk that was never opened loses nothing")
	e := open(t, d)
	writeNumbered(e, 0, 3, 10)
	require.PanicsWithValue(t, "engine: crash cannot keep 4 commits: only 3 exist", func() { d.Crash(4, false) })
	require.Zero(t, d.Crash(3, true), "there is no record to tear after the last commit")
	require.Panics(t, func() { writeNumbered(e, 3, 4, 10) }, "the engine of a crashed incarnation is unusable")
	requireNumbered(t, open(t, d), 3)
	require.NoError(t, d.Close())
}

func TestCrashInsideAScan(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	writeNumbered(e, 0, 3, 10)
	require.PanicsWithValue(t, "failpoint", func() {
		e.Scan(nil, nil, func(_, _ []byte) bool { panic("failpoint") })
	})
	require.Equal(t, uint64(1), d.Crash(2, false), "the scan leaked no iterator")
	requireNumbered(t, open(t, d), 2)
	require.NoError(t, d.Close())
}

// TestNoGoroutineLeaks is not parallel, so that it sees only the goroutines of its own
// disk.
func TestNoGoroutineLeaks(t *testing.T) {
	before := goleak.IgnoreCurrent()
	d := NewSimDisk()
	for i := range 3 {
		writeNumbered(open(t, d), 1000*i, 1000*(i+1), 1000)
		d.Crash(d.Position()-10, true)
		writeNumbered(open(t, d), 1000*(i+1)-10, 1000*(i+1), 10)
		require.NoError(t, d.Close())
		require.NoError(t, goleak.Find(before))
	}
}

// TestCrashFSKeepsSyncedData checks that a crash keeps only synced file contents and synced
// directory entries, and discards all changes made between freeze and thaw.
func TestCrashFSKeepsSyncedData(t *testing.T) {
	t.Parallel()
	fs := newCrashFS()
	// write creates a file. With sync, it syncs content and then appends an unsynced "tail".
	write := func(name, content string, sync bool) {
		f, err := fs.Create(simDir+"/"+name, "")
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
		names, err := fs.List(simDir)
		require.NoError(t, err)
		out := ""
		for _, name := range names {
			out += name + "=" + string(fs.names[name].data.read(0, fs.names[name].data.size())) + " "
		}
		return strings.TrimSpace(out)
	}
	dir, err := fs.OpenDir(simDir)
	require.NoError(t, err)

	write("kept", "a", true)
	write("emptied", "b", false)
	write("moved", "c", true)
	write("gone", "d", true)
	require.NoError(t, dir.Sync())
	write("unsynced", "e", true)
	require.NoError(t, fs.Rename(simDir+"/moved", simDir+"/to"))
	require.NoError(t, fs.Remove(simDir+"/gone"))
	require.Equal(t, "emptied=b kept=atail to=ctail unsynced=etail", show())

	fs.freeze()
	write("late", "f", true)
	require.NoError(t, dir.Sync())
	require.NoError(t, fs.Remove(simDir+"/kept"))
	fs.thaw()
	require.Equal(t, "emptied= gone=d kept=a moved=c", show())
	write("new", "g", false)
	require.Equal(t, "emptied= gone=d kept=a moved=c new=g", show())
	require.Len(t, fs.durable, 4)
}

// durableContent returns the content that a file would have after a crash. The caller must not
// modify it.
func (fs *crashFS) durableContent(name string) ([]byte, bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n, ok := fs.durable[name]
	if !ok {
		return nil, false
	}
	return n.data.read(0, n.synced), true
}

// truncateDurable limits the durable content of a file to length bytes.
func (fs *crashFS) truncateDurable(name string, length int) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	n := fs.durable[name]
	if n == nil || length > n.synced {
		panic(fmt.Sprintf("engine: truncate %s to %d: beyond the durable content", name, length))
	}
	n.synced = length
}
