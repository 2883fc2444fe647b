package simdisk

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/crashfs"
	"ordeal/internal/kv/engine/wal"
	"ordeal/internal/kv/version"
	_ "ordeal/internal/testutil" // tunes the heap
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t *testing.T, d *Disk) *engine.Engine {
	t.Helper()
	e, err := d.Open()
	require.NoError(t, err)
	e.UseVersion(version.Current)
	return e
}

// requireFailedError returns the *FailedError that f panics with.
func requireFailedError(t *testing.T, f func()) (bad *engine.FailedError) {
	t.Helper()
	defer func() {
		var ok bool
		bad, ok = recover().(*engine.FailedError)
		require.True(t, ok, "expected a panic with a *engine.FailedError")
	}()
	f()
	return nil
}

// files returns the content of each file.
func files(d *Disk) map[string][]byte { return maps.Collect(d.Files) }

// replaceFile replaces a file with one whose content is durable, except for the tail.
func replaceFile(t *testing.T, d *Disk, name string, content, tail []byte) {
	f, err := d.fs.Create(crashfs.Dir+"/"+name, "")
	require.NoError(t, err)
	_, err = f.Write(content)
	require.NoError(t, errors.Join(err, f.Sync()))
	_, err = f.Write(tail)
	require.NoError(t, errors.Join(err, f.Close(), engine.LogDir(d.fs, crashfs.Dir).Sync()))
}

// writeNumbered writes the keys in [from, n), one per commit, with values of the given size.
func writeNumbered(e *engine.Engine, from, n, valueSize int) {
	b := e.NewBatch()
	for i := from; i < n; i++ {
		b.Put([]byte(fmt.Sprintf("%06d", i)), bytes.Repeat([]byte{byte(i)}, valueSize))
		e.Commit(b)
	}
}

// requireNumbered checks that exactly the first n numbered keys exist.
func requireNumbered(t *testing.T, e *engine.Engine, n int) {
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
					d := New()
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
	disk := func() (*Disk, []wal.Record) {
		d := New()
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
					replaceFile(t, d, r.File, files(d)[r.File][:at], nil)
				} else if i > whole && later.File != r.File {
					require.NoError(t, d.fs.Remove(crashfs.Dir+"/"+later.File))
				}
			}
			// The sync mark would record a later position.
			require.NoError(t, d.fs.Remove(crashfs.Dir+"/"+wal.MarkName))
			require.NoError(t, engine.LogDir(d.fs, crashfs.Dir).Sync())
			d.fs.RestartMachine()
			d.lastSeq = uint64(whole)
			require.NotPanics(t, func() { requireNumbered(t, open(t, d), whole) }, "log truncated at byte %d", at)
			require.NoError(t, d.Close())
		}
	}
}

// logRecords returns the records of a closed disk.
func logRecords(t *testing.T, d *Disk) (records []wal.Record) {
	t.Helper()
	require.NoError(t, wal.Scan(engine.LogDir(d.fs, crashfs.Dir), func(r wal.Record) error {
		records = append(records, r)
		return nil
	}))
	return records
}

func TestCrashAtTheEndOfASegment(t *testing.T) {
	t.Parallel()
	// The second record ends at a segment boundary, or up to 100 bytes before or after it.
	for short := range 100 {
		d := New()
		e := open(t, d)
		writeNumbered(e, 0, 1, 100)
		writeNumbered(e, 1, 2, engine.SimLogSizes.SegmentBytes-350+2*short)
		writeNumbered(e, 2, 4, 100)
		require.Equal(t, uint64(2), d.Crash(2, short%2 == 0))
		requireNumbered(t, open(t, d), 2)
		require.NoError(t, d.Close())
	}
}

func TestCrashKeepsFlushedCommits(t *testing.T) {
	t.Parallel()
	d := New()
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
	d := New()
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
	for _, size := range []int{largeBatchBytes - 300, largeBatchBytes, flushBytes, engine.SimMemTableBytes, 4 * engine.SimMemTableBytes} {
		d := New()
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
	// Skiplist node overhead matters most for the smallest entries. The disk panics if
	// Pebble's memtable fills up first.
	d := New()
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
	_, pairs, err := e.View().Hash(nil, nil)
	require.NoError(t, err)
	require.Equal(t, 20_000, pairs)
	d.Crash(d.Position(), false)
}

func TestManyCrashesLeaveFewFiles(t *testing.T) {
	t.Parallel()
	d := New()
	for i := range 100 {
		writeNumbered(open(t, d), 0, 2, 10)
		d.Crash(d.Position()-1, true)
		names, err := d.fs.List(crashfs.Dir)
		require.NoError(t, err)
		require.Less(t, len(names), 20, "after crash %d: %q", i, names)
	}
}

func TestCrashedDatabaseWritesNothing(t *testing.T) {
	t.Parallel()
	// Pebble's own WAL is unused here, but Pebble writes a trailer to it on a clean close.
	logs := func(d *Disk) (all []byte) {
		d.fs.RestartMachine() // leaves only the durable content
		for name, content := range d.Files {
			if strings.HasSuffix(name, ".log") {
				all = append(all, content...)
			}
		}
		return all
	}
	d := New()
	writeNumbered(open(t, d), 0, 2, 10)
	d.Crash(2, false)
	require.Empty(t, logs(d))

	writeNumbered(open(t, d), 2, 3, 10)
	require.NoError(t, d.Close())
	require.NotEmpty(t, logs(d))
}

func TestCrashMisuse(t *testing.T) {
	t.Parallel()
	d := New()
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
	d := New()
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
	d := New()
	for i := range 3 {
		writeNumbered(open(t, d), 1000*i, 1000*(i+1), 1000)
		d.Crash(d.Position()-10, true)
		writeNumbered(open(t, d), 1000*(i+1)-10, 1000*(i+1), 10)
		require.NoError(t, d.Close())
		require.NoError(t, goleak.Find(before))
	}
}

// observerLog is a Observer that lists its calls.
type observerLog []string

func (l *observerLog) add(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

func (l *observerLog) Put(commit uint64, _, value []byte) { l.add("%d: put %s", commit, value) }
func (l *observerLog) PutEntry(commit, region, index uint64) {
	l.add("%d: entry %d/%d", commit, region, index)
}
func (l *observerLog) Recovered(commit uint64) { l.add("recovered %d", commit) }
func (l *observerLog) Wiped()                  { l.add("wiped") }

func TestDiskObserver(t *testing.T) {
	t.Parallel()
	var log observerLog
	d := New()
	d.Observe(&log)
	open := func() *engine.Engine {
		e, err := d.Open()
		require.NoError(t, err)
		return e
	}
	batch := func(e *engine.Engine, value string) *engine.Batch {
		b := e.NewBatch()
		b.Put(engine.HardStateKey(7), []byte(value))
		return b
	}

	e := open()
	b := batch(e, "kept")
	b.Put(engine.RaftLogKey(7, 11), []byte("entry"))
	b.Put(engine.DataKey([]byte("key")), []byte("data"))
	e.Commit(b)
	e.Commit(batch(e, "lost"))
	d.Crash(1, false /* torn */)

	// The node stops inside a commit whose record is already in the log.
	e = open()
	b = batch(e, "interrupted")
	d.beginCommit(b)
	interrupted := d.watch
	d.Observe(nil)
	e.Commit(b)
	d.watch = interrupted
	d.committed.Store(1)
	require.NoError(t, d.Close())
	value, _ := open().Get(engine.HardStateKey(7))
	require.Equal(t, "interrupted", string(value))

	require.NoError(t, d.Close())
	require.NoError(t, d.Wipe())
	require.Equal(t, observerLog{
		"recovered 0", "1: put kept", "1: entry 7/11", "2: put lost", "recovered 1",
		"2: put interrupted", "recovered 2", "wiped",
	}, log)
}
