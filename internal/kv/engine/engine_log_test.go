package engine

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine/wal"
)

func testEntry(region, index uint64) []byte {
	return bytes.Repeat([]byte{byte(region), byte(index)}, int(100+region+index))
}

// logBytes returns the total size of the log files in path.
func logBytes(t *testing.T, path string) (n int64) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(path, "turns-*"))
	require.NoError(t, err)
	for _, f := range files {
		info, err := os.Stat(f)
		require.NoError(t, err)
		n += info.Size()
	}
	return n
}

// smallLogSizes configures a log that soon has to release segments and move entries.
var smallLogSizes = LogSizes{
	Options:      wal.Options{SegmentBytes: 64 << 10, PreallocBytes: 16 << 10, FreeMax: 4},
	GarbageBytes: 256 << 10, MoveBytes: 16 << 10, FlushBytes: 256 << 10, BufferBytes: 64 << 10,
}

// writeWithIdleRegions commits one entry for each of many idle regions, then the writes of one busy
// region that periodically compacts its log. It returns the number of bytes written.
func writeWithIdleRegions(t *testing.T, d Disk, e *Engine, regions, commits int) (written int) {
	t.Helper()
	b := e.NewBatch()
	for r := range regions {
		b.Put(RaftLogKey(uint64(100+r), 7), testEntry(uint64(r%50), 7))
		b.Put(HardStateKey(uint64(100+r)), []byte("term"))
		if r%10 == 9 {
			e.Commit(b)
		}
	}
	for i := range uint64(commits) {
		b.Put(RaftLogKey(1, i), make([]byte, 1000))
		b.Put(DataKey(fmt.Append(nil, i%500)), make([]byte, 1000))
		if i%100 == 99 {
			lo, hi := RaftLogRange(1, 0, i-10)
			b.DeleteRange(lo, hi)
		}
		written += b.Size()
		e.Commit(b)
		if i%10 == 0 {
			require.NoError(t, d.Sync())
		}
	}
	return written
}

// TestIdleRegionsDoNotPinLog checks that the entries of a thousand idle regions do not keep the log
// from shrinking while another region is busy.
func TestIdleRegionsDoNotPinLog(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	d.sizes = smallLogSizes
	e := open(t, d)
	written := writeWithIdleRegions(t, d, e, 1000, 5000)
	require.NoError(t, d.Sync())
	live := int64(1000*(opPutBytes+len(testEntry(50, 7))) + 200*1000)
	flushedMax := 2*live + smallLogSizes.GarbageBytes
	unflushedMax := unflushedFactorMax * smallLogSizes.FlushBytes
	spareMax := int64(smallLogSizes.FreeMax+4) * int64(smallLogSizes.SegmentBytes)
	bound := flushedMax + unflushedMax + spareMax
	require.Greater(t, int64(written), 3*bound)
	require.Less(t, logBytes(t, d.path), bound)
	check := func(e *Engine) {
		for r := range uint64(1000) {
			v, ok := e.Get(RaftLogKey(100+r, 7))
			require.True(t, ok)
			require.Equal(t, testEntry(r%50, 7), v)
		}
	}
	check(e)
	require.NoError(t, d.Close())
	check(open(t, d))
	require.NoError(t, d.Close())
}

// TestIdleRegionsDoNotPinSimLog checks that idle regions do not pin the log of a simulated
// disk.
func TestIdleRegionsDoNotPinSimLog(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	writeWithIdleRegions(t, d, e, 1000, 5000)
	size := 0
	for name, content := range d.Files {
		if matched, _ := filepath.Match("turns-*", name); matched {
			size += len(content)
		}
	}
	require.Less(t, size, 2<<20)
	d.Crash(d.Position(), true)
	e = open(t, d)
	for r := range uint64(1000) {
		v, ok := e.Get(RaftLogKey(100+r, 7))
		require.True(t, ok)
		require.Equal(t, testEntry(r%50, 7), v)
	}
	require.NoError(t, d.Close())
}

// TestDirDiskDetectsLogCorruption checks that corruption anywhere in a real log is detected, after
// both clean and unclean shutdowns.
func TestDirDiskDetectsLogCorruption(t *testing.T) {
	t.Parallel()
	for how, shutDown := range map[string]func(t *testing.T, d *DirDisk, e *Engine) string{
		"closed": func(t *testing.T, d *DirDisk, _ *Engine) string {
			require.NoError(t, d.Close())
			return d.path
		},
		"killed": func(t *testing.T, d *DirDisk, e *Engine) string {
			writeNumbered(e, 40, 41, 10) // not synced
			left := filepath.Join(t.TempDir(), "left")
			require.NoError(t, os.CopyFS(left, os.DirFS(d.path)))
			require.NoError(t, d.Close())
			return left
		},
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			d := NewDirDisk(t.TempDir())
			d.sizes = smallLogSizes
			e := open(t, d)
			for i := range 40 {
				writeNumbered(e, i, i+1, 150*i)
				require.NoError(t, d.Sync())
			}
			path := shutDown(t, d, e)
			var records []wal.Record
			require.NoError(t, wal.Scan(logDir{vfs.Default, path}, func(r wal.Record) error {
				records = append(records, r)
				return nil
			}))
			require.Len(t, records, 40)
			requireOpenFails := func(name string, content []byte) {
				file := filepath.Join(path, name)
				whole, err := os.ReadFile(file)
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(file, content, 0o600))
				_, err = NewDirDisk(path).Open()
				var damaged *LogDamagedError
				require.ErrorAs(t, err, &damaged)
				require.NoError(t, os.WriteFile(file, whole, 0o600))
			}
			for _, r := range records {
				bad, err := os.ReadFile(filepath.Join(path, r.File))
				require.NoError(t, err)
				bad[r.To-1] ^= 4
				requireOpenFails(r.File, bad)
				requireOpenFails(r.File, bad[:r.To-1])
			}
			requireOpenFails(records[0].File, nil)
			requireOpenFails(records[39].File, nil)
			after := NewDirDisk(path)
			_, ok := open(t, after).Get([]byte("000039"))
			require.True(t, ok)
			require.NoError(t, after.Close())
		})
	}
}

// TestCleanlyClosedLogReopens checks that a cleanly closed log is never mistaken for a truncated
// one, wherever in a segment it ends.
func TestCleanlyClosedLogReopens(t *testing.T) {
	t.Parallel()
	for short := range 170 {
		d := NewSimDisk()
		writeNumbered(open(t, d), 0, 1, SimLogSizes.SegmentBytes-short)
		require.NoError(t, d.Close())
		requireNumbered(t, open(t, d), 1)
		require.NoError(t, d.Close())
	}
}

// copyLiveDir copies the directory of an open engine as a crash would leave it, and returns the
// path of the copy. A compaction may change files meanwhile, so it retries until no name or size
// changes.
func copyLiveDir(t *testing.T, dir string) string {
	sizes := func() map[string]int64 {
		all := map[string]int64{}
		_ = filepath.Walk(dir, func(path string, info os.FileInfo, err error) error { // skips deleted files
			if err == nil {
				all[path] = info.Size()
			}
			return nil
		})
		return all
	}
	const triesMax = 100
	var err error
	for range triesMax {
		before, to := sizes(), filepath.Join(t.TempDir(), "left")
		if err = os.CopyFS(to, os.DirFS(dir)); err == nil && maps.Equal(before, sizes()) {
			return to
		}
	}
	t.Fatalf("%s changed during each of %d copies (last error: %v)", dir, triesMax, err)
	return ""
}

// TestFlushSyncsLog checks that flushed tables never contain a commit that a crash would
// remove from the log.
func TestFlushSyncsLog(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	d.sizes = smallLogSizes
	e := open(t, d)
	b := e.NewBatch()
	for i := range uint64(2000) {
		b.Put(RaftLogKey(1, i), make([]byte, 300))
		b.Put(ApplyStateKey(1), fmt.Append(nil, i))
		e.Commit(b)
		if i%400 != 399 {
			continue
		}
		require.NoError(t, d.db.Flush())
		// The test never called Sync, so the flush must have synced the log.
		after := NewDirDisk(copyLiveDir(t, d.path))
		again := open(t, after)
		state, ok := again.Get(ApplyStateKey(1))
		require.True(t, ok)
		require.Equal(t, fmt.Sprint(i), string(state))
		_, ok = again.Get(RaftLogKey(1, i))
		require.True(t, ok)
		require.NoError(t, after.Close())
	}
	require.NoError(t, d.Close())
}

// logEntry commits entry i of region 1, which contains randomValue(i).
func logEntry(e *Engine, i int) {
	b := e.NewBatch()
	b.Put(RaftLogKey(1, uint64(i)), slices.Concat([]byte("header"), randomValue(i), []byte("trailer")))
	e.Commit(b)
}

// applyEntry commits the value of entry i, and removes the entry.
func applyEntry(e *Engine, i int) {
	b := e.NewBatch()
	b.BeginEntry(1, uint64(i))
	putRandom(b, i)
	b.Delete(RaftLogKey(1, uint64(i)))
	e.Commit(b)
}

// logAndApply returns the number of bytes that logEntry and applyEntry add to the log.
func logAndApply(e *Engine, i int) int {
	before := e.log.unflushedBytes.Load()
	logEntry(e, i)
	applyEntry(e, i)
	return int(e.log.unflushedBytes.Load() - before)
}

// TestReferencesKeepTheirSegment checks that a segment outlives its last entry for as long as
// recovery needs a value from it, also after a restart.
func TestReferencesKeepTheirSegment(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	logEntry(e, 1)
	e.log.startSegment()
	require.NoError(t, d.db.Flush())
	applyEntry(e, 1)
	want := dump(e, "", "")

	_, err := e.log.release(d.db)
	require.NoError(t, err)
	for range 2 { // a file is removed once a later header no longer needs it
		e.log.startSegment()
		require.NoError(t, e.log.syncAndRemoveFree())
	}
	killed := NewDirDisk(filepath.Join(t.TempDir(), "copy"))
	require.NoError(t, os.CopyFS(killed.path, os.DirFS(d.path)))
	require.Equal(t, want, dump(open(t, killed), "", ""))
	require.NoError(t, killed.Close())

	require.NoError(t, d.Compact())
	require.Greater(t, e.log.log.Segments()[0].Number, uint32(1), "the flush did not free the segment")
	require.NoError(t, d.Close())
}
