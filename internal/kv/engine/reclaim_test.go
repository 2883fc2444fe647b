package engine

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/version"
)

const (
	// The tests fill a disk with reclaimKeys values of reclaimValueBytes each.
	reclaimKeys, reclaimValueBytes = 512, 16 << 10
	// emptyDiskBytes bounds the files of a real disk without data.
	emptyDiskBytes = 4 << 20
)

func reclaimKey(i int) []byte { return DataKey(fmt.Appendf(nil, "%06d", i)) }

// commitEach makes one commit for each key.
func commitEach(e *Engine, write func(b *Batch, i int)) {
	b := e.NewBatch()
	for i := range reclaimKeys {
		write(b, i)
		e.Commit(b)
	}
}

// putRandom writes randomValue(i).
func putRandom(b *Batch, i int) { b.Put(reclaimKey(i), randomValue(i)) }

// randomValue returns a value that cannot be compressed.
func randomValue(i int) []byte {
	value := make([]byte, reclaimValueBytes)
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(value) // never fails
	return value
}

// filledDisk returns a real disk whose data is all in the bottom level.
func filledDisk(t *testing.T, d *DirDisk) *Engine {
	e := open(t, d)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	commitEach(e, putRandom)
	require.NoError(t, d.Compact())
	return e
}

func runPass(d *DirDisk, p pass) error {
	d.reclaimer.running.Lock()
	defer d.reclaimer.running.Unlock()
	return d.reclaimer.run(p)
}

// reclaimUntilEmpty repeats passes until the disk is nearly empty. A single pass may miss garbage,
// because Pebble flushes and loads the statistics of tables in the background.
func reclaimUntilEmpty(t *testing.T, d *DirDisk) {
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, runPass(d, pass{}))
		require.Less(c, diskBytes(c, d), emptyDiskBytes)
	}, time.Minute, 10*time.Millisecond)
}

func diskBytes(t require.TestingT, d *DirDisk) int {
	d.db.TestOnlyWaitForCleaning()
	n, err := d.FileBytes()
	require.NoError(t, err)
	return int(n)
}

func TestReclaimFreesSupersededData(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(*Batch, int){
		"point deletions": func(b *Batch, i int) { b.Delete(reclaimKey(i)) },
		"range deletions": func(b *Batch, i int) { b.DeleteRange(reclaimKey(i), reclaimKey(i+1)) },
		"smaller values":  func(b *Batch, i int) { b.Put(reclaimKey(i), []byte("x")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := NewDirDisk(t.TempDir())
			e := filledDisk(t, d)
			commitEach(e, write)
			want := dump(e, "", "")
			require.NoError(t, d.Close())
			e = open(t, d)
			reclaimUntilEmpty(t, d)
			require.Equal(t, want, dump(e, "", ""))
		})
	}
}

func TestReclaimFlushesDeletions(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := filledDisk(t, d)
	commitEach(e, func(b *Batch, i int) { b.Delete(reclaimKey(i)) })
	reclaimUntilEmpty(t, d)
}

func TestReclaimDoesNotRewriteForATrickle(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := filledDisk(t, d)
	before, segments := d.db.(*pebble.DB).Metrics(), len(d.log.log.Segments())
	for i := range 20 {
		commit(e, [2]string{string(reclaimKey(i * 25)), "x"})
		require.NoError(t, runPass(d, pass{memory: true}))
	}
	after := d.db.(*pebble.DB).Metrics()
	require.Equal(t, before.Flush.Count, after.Flush.Count)
	require.Equal(t, before.Compact.Count, after.Compact.Count)
	require.Len(t, d.log.log.Segments(), segments)
}

// TestShrinkKeepsLiveEntries checks that the log shrinks around its live entries, that they survive
// a kill, and that another pass has nothing to do.
func TestShrinkKeepsLiveEntries(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	commitEach(e, func(b *Batch, i int) {
		b.Put(RaftLogKey(1, uint64(i)), fmt.Appendf(nil, "entry %d", i))
		b.Put(RaftLogKey(2, 1), make([]byte, 3*reclaimValueBytes))
	})
	want := dump(e, "", "")
	require.NoError(t, d.Sync())
	require.NoError(t, runPass(d, pass{}))
	require.Less(t, diskBytes(t, d), emptyDiskBytes)
	require.False(t, d.log.isOversized())

	left := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, os.CopyFS(left, os.DirFS(d.path)))
	require.NoError(t, d.Close())
	after := NewDirDisk(left)
	require.Equal(t, want, dump(open(t, after), "", ""))
	require.NoError(t, after.Close())
}

func TestCompactDuringCommits(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	written := make(chan struct{})
	go func() {
		defer close(written)
		commitEach(e, func(b *Batch, i int) {
			putRandom(b, i)
			b.Put(RaftLogKey(1, uint64(i)), []byte("entry"))
		})
	}()
	for done := false; !done; {
		select {
		case <-written:
			done = true
		default:
		}
		require.NoError(t, d.Compact())
	}
	want, _ := e.Hash(nil, nil)
	require.NoError(t, d.Close())
	got, pairs := open(t, d).Hash(nil, nil)
	require.Equal(t, want, got)
	require.Equal(t, 2*reclaimKeys, pairs)
	require.NoError(t, d.Close())
	require.ErrorContains(t, d.Compact(), "not open")
}

// shrinkingFS reports enough free space until a file of the given category is created.
type shrinkingFS struct {
	vfs.FS
	category vfs.DiskWriteCategory
	// full is closed at that point.
	full chan struct{}
}

func (fs shrinkingFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == fs.category && freeBytes(fs, "") > 0 {
		close(fs.full)
	}
	return fs.FS.Create(path, c)
}

func (fs shrinkingFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	select {
	case <-fs.full:
		return vfs.DiskUsage{}, nil
	default:
		return vfs.DiskUsage{AvailBytes: 1 << 40}, nil
	}
}

func TestCompactFailsBeforeTheDiskIsFull(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	d.baseFS = shrinkingFS{FS: vfs.Default, category: compactionWrites, full: make(chan struct{})}
	e, err := d.Open() // at version 1, which keeps the values in the tables
	require.NoError(t, err)
	for range 2 { // two tables, so that Pebble cannot just move one
		b := e.NewBatch()
		for i := range 2 * spaceCheckBytes / reclaimValueBytes {
			putRandom(b, i)
		}
		e.Commit(b)
		require.NoError(t, d.db.Flush())
	}
	want := dump(e, "", "")
	require.ErrorIs(t, d.Compact(), errLowSpace)
	require.Equal(t, want, dump(e, "", ""))
	require.NoError(t, d.Close())
}

func TestBlobRewriteFailsBeforeTheDiskIsFull(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	d.baseFS = shrinkingFS{FS: vfs.Default, category: blobRewrites, full: make(chan struct{})}
	e := open(t, d)
	b := e.NewBatch()
	for i := range 4 * spaceCheckBytes / reclaimValueBytes {
		putRandom(b, i)
	}
	e.Commit(b)
	require.NoError(t, d.Compact())
	files := blobFiles(t, d)
	b.Delete(reclaimKey(0))
	e.Commit(b)
	want := dump(e, "", "")
	require.ErrorIs(t, d.Compact(), errLowSpace)
	require.Equal(t, want, dump(e, "", ""))
	require.NoError(t, d.Close())
	require.Equal(t, files, blobFiles(t, d))
}

func TestReclaimWaitsUntilQuietOrNearlyFull(t *testing.T) {
	t.Parallel()
	for name, reclaim := range map[string]func(*Engine){
		"quiet": func(e *Engine) { e.Reclaim(Demand{}) },
		"nearly full": func(e *Engine) {
			commitEach(e, churn)
			e.Reclaim(Demand{LowSpace: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := NewSimDisk()
			e := open(t, d)
			commitEach(e, churn)
			busy, _ := d.Footprint()
			e.Reclaim(Demand{})
			files, _ := d.Footprint()
			require.Equal(t, busy, files, "a busy engine was compacted")
			reclaim(e)
			files, _ = d.Footprint()
			require.Less(t, files, uint64(SimIdleBytes))

			want := dump(e, "", "")
			d.Crash(0, false)
			require.Equal(t, want, dump(open(t, d), "", ""))
			require.NoError(t, d.Close())
		})
	}
}

// churn overwrites one value and one Raft entry.
func churn(b *Batch, i int) {
	b.Put(reclaimKey(0), fmt.Appendf(nil, "%1000d", i))
	b.Put(RaftLogKey(1, 1), fmt.Appendf(nil, "%1000d", i))
}

func TestShrinkEndsIfLiveBytesAreMiscounted(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	commitEach(e, func(b *Batch, _ int) { b.Put(RaftLogKey(1, 1), make([]byte, 3*reclaimValueBytes)) })
	require.NoError(t, d.Sync())
	d.log.mu.Lock()
	d.log.entries.liveBytes[d.log.log.Segments()[0].Number]++
	d.log.mu.Unlock()
	require.ErrorContains(t, runPass(d, pass{}), "1 of its bytes count as live")
}

// TestBusyEngineFreesFewLargeValues deletes values whose size no average reveals.
func TestBusyEngineFreesFewLargeValues(t *testing.T) {
	t.Parallel()
	const smallKeys, largeEvery = 6000, 100
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	e.UseVersion(version.Current)
	large := make([]byte, 320<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(large) // never fails
	puts, deletions := e.NewBatch(), e.NewBatch()
	for i := range smallKeys {
		puts.Put(reclaimKey(i), []byte("small"))
		if i%largeEvery == 0 {
			puts.Put(reclaimKey(i), large)
			deletions.Delete(reclaimKey(i))
		}
	}
	e.Commit(puts)
	require.NoError(t, d.Compact())
	before := d.db.(*pebble.DB).Metrics().Compact.Count
	require.NoError(t, runPass(d, pass{busy: true}))
	require.Equal(t, before, d.db.(*pebble.DB).Metrics().Compact.Count, "live data must not be rewritten")

	e.Commit(deletions)
	require.NoError(t, runPass(d, pass{busy: true}))
	require.Less(t, int(d.reclaimer.tableBytes()), emptyDiskBytes)
}
