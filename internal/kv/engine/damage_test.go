package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func anyBlock(*Block) bool { return true }

// corruptDisk returns a disk with the keys k000 to k499 and one corrupt block, and a key in that
// block.
func corruptDisk(t *testing.T, n uint64) (SimDisk, *Engine, string) {
	t.Helper()
	d := NewSimDisk()
	e := open(t, d)
	b := e.NewBatch()
	b.Put(RegionStateKey(1), bytes.Repeat([]byte{7}, 100))
	for i := range 500 {
		b.Put(DataKey(fmt.Appendf(nil, "k%03d", i)), bytes.Repeat([]byte{byte(i)}, 40))
	}
	e.Commit(b)
	require.NoError(t, d.Close())
	block, err := d.CorruptBlock(n, anyBlock)
	require.NoError(t, err)
	require.NotNil(t, block)
	return d, open(t, d), string(UserKey(block.First))
}

func isCorruptError(err error) bool {
	var bad *CorruptError
	return errors.As(err, &bad)
}

func TestCorruptionIsDetected(t *testing.T) {
	t.Parallel()
	for n := range uint64(6) {
		d, e, key := corruptDisk(t, n)
		_, _, err := e.Read(DataKey([]byte(key)))
		require.True(t, isCorruptError(err), "block %d with %s: %v", n, key, err)
		require.Panics(t, func() { e.Get(DataKey([]byte(key))) })
		lo, hi := DataRange(nil, nil)
		view := e.View()
		_, _, err = view.Hash(lo, hi)
		require.True(t, isCorruptError(err))
		view.Close()
		for _, read := range []func(lo, hi []byte, fn func(k, v []byte) bool) error{e.ReadRange, e.ReverseReadRange} {
			pairs := 0
			require.True(t, isCorruptError(read(lo, hi, func(_, _ []byte) bool {
				pairs++
				return true
			})))
			require.Less(t, pairs, 500)
		}
		_, ok := e.Get(RegionStateKey(1))
		require.True(t, ok, "only user data is corrupt")
		require.NoError(t, d.Close())
	}
}

func TestExciseRemovesCorruption(t *testing.T) {
	t.Parallel()
	d, e, key := corruptDisk(t, 5)
	// An excision that splits the corrupt block fails and has no effect.
	lo, hi := DataRange([]byte(key+"+"), []byte("k499"))
	unsynced := e.NewBatch()
	unsynced.Put(RegionStateKey(2), []byte("state"))
	e.Commit(unsynced)
	require.True(t, isCorruptError(e.Excise(lo, hi)))
	require.Less(t, d.Durable(), d.Position(), "a store may repeat it for hundreds of regions, so it must not flush")
	lo, hi = DataRange([]byte("k010"), []byte("k490"))
	require.NoError(t, e.Excise(lo, hi))
	_, ok, err := e.Read(DataKey([]byte(key)))
	require.NoError(t, err)
	require.False(t, ok)
	count := func(e *Engine) int {
		lo, hi := DataRange(nil, nil)
		_, pairs := e.Hash(lo, hi)
		return pairs
	}
	require.Equal(t, 20, count(e))
	// The engine keeps working through flushes, compactions and crashes.
	b := e.NewBatch()
	for i := range 3000 {
		b.Put(DataKey(fmt.Appendf(nil, "k%05d", i)), bytes.Repeat([]byte{1}, 1000))
		e.Commit(b)
	}
	want := count(e)
	d.Crash(d.Position(), false)
	require.Equal(t, want, count(open(t, d)))
	require.NoError(t, d.Close())
}

// TestMetadataReadableWithCorruptData corrupts the first data block and checks that reads of other
// key spaces do not touch it, even for missing keys that would sort next to it.
func TestMetadataReadableWithCorruptData(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	b := e.NewBatch()
	b.Put(RaftLogKey(1, 1), bytes.Repeat([]byte{7}, 130))
	for i := range 500 {
		b.Put(DataKey(fmt.Appendf(nil, "k%03d", i)), bytes.Repeat([]byte{byte(i)}, 40))
	}
	e.Commit(b)
	require.NoError(t, d.Close())
	first, err := d.CorruptBlock(0, anyBlock)
	require.NoError(t, err)
	require.Equal(t, DataKey([]byte("k000")), first.First)
	e = open(t, d)
	lo, hi := RegionStateRange()
	e.Scan(lo, hi, func(_, _ []byte) bool { return true })
	lo, hi = AllSpoolsRange()
	e.ReverseScan(lo, hi, func(_, _ []byte) bool { return true })
	_, ok := e.Get(RegionStateKey(1))
	require.False(t, ok)
	require.NoError(t, d.Close())
}

// TestExciseAtTheEndOfATable checks that a corrupt last block can be excised together with all keys
// after it.
func TestExciseAtTheEndOfATable(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	b := e.NewBatch()
	for i := range 500 {
		b.Put(DataKey(fmt.Appendf(nil, "k%03d", i)), bytes.Repeat([]byte{byte(i)}, 40))
	}
	// The range tombstone extends to the end of the data key space, and so does the table.
	lo, hi := DataRange([]byte("l"), nil)
	b.DeleteRange(lo, hi)
	e.Commit(b)
	require.NoError(t, d.Close())
	last, err := d.CorruptBlock(0, func(b *Block) bool { return b.Before == nil })
	require.NoError(t, err)
	require.Equal(t, DataKey([]byte("k499")), last.Last)
	e = open(t, d)
	lo, hi = DataRange([]byte("k100"), nil)
	require.NoError(t, e.Excise(lo, hi))
	lo, hi = DataRange(nil, nil)
	_, pairs := e.Hash(lo, hi)
	require.Equal(t, 100, pairs)
	require.NoError(t, d.Close())
}

// TestExciseAfterExcisedBlock checks an excision that directly follows a corrupt block which was
// already excised but is still in the file.
func TestExciseAfterExcisedBlock(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	b := e.NewBatch()
	b.Put(DataKey([]byte("m")), []byte("deleted"))
	e.Commit(b)
	require.NoError(t, d.Close())
	e = open(t, d)
	b = e.NewBatch()
	for i := range 500 {
		b.Put(DataKey(fmt.Appendf(nil, "k%03d", i)), bytes.Repeat([]byte{byte(i)}, 40))
	}
	large := "k5" + strings.Repeat("x", 10_000) // last key of its block
	b.Put(DataKey([]byte(large)), nil)
	b.Put(DataKey([]byte("q")), []byte("stays"))
	lo, hi := DataRange([]byte("l"), []byte("q"))
	b.DeleteRange(lo, hi)
	e.Commit(b)
	require.NoError(t, d.Close())
	last, err := d.CorruptBlock(0, func(b *Block) bool { return string(UserKey(b.Last)) == large })
	require.NoError(t, err)
	require.NotNil(t, last)
	e = open(t, d)
	for _, r := range [][2]string{{"k100", "l5"}, {"n", "p"}} {
		lo, hi = DataRange([]byte(r[0]), []byte(r[1]))
		require.NoError(t, e.Excise(lo, hi))
	}
	lo, hi = DataRange(nil, nil)
	_, pairs := e.Hash(lo, hi)
	require.Equal(t, 101, pairs, "deleted keys stay deleted")
	require.NoError(t, d.Close())
}

func TestWritesWithCorruptBlock(t *testing.T) {
	t.Parallel()
	d, e, key := corruptDisk(t, 9)
	b := e.NewBatch()
	for i := range 3000 {
		b.Put(DataKey(fmt.Appendf(nil, "m%05d", i)), bytes.Repeat([]byte{1}, 1000))
		e.Commit(b)
	}
	_, _, err := e.Read(DataKey([]byte(key)))
	require.True(t, isCorruptError(err))
	v, ok := e.Get(DataKey([]byte("m02000")))
	require.True(t, ok)
	require.Len(t, v, 1000)
	d.Crash(d.Position(), false)
	require.NoError(t, d.Close())
}

// TestCompactionReportsCorruption checks that a compaction reports a corrupt block that no read has
// touched, and reports it again until the block is excised.
func TestCompactionReportsCorruption(t *testing.T) {
	t.Parallel()
	d, e, key := corruptDisk(t, 5)
	b := e.NewBatch()
	fill := func() {
		for i := range 3000 {
			b.Put(DataKey(fmt.Appendf(nil, "m%05d", i)), bytes.Repeat([]byte{1}, 1000))
			e.Commit(b)
		}
	}
	require.False(t, e.HasDamage())
	for range 2 {
		fill()
		require.True(t, e.HasDamage())
		found := e.TakeDamages()
		require.False(t, e.HasDamage())
		require.Len(t, found, 1)
		start, end := found[0].Range()
		require.Negative(t, bytes.Compare(start, DataKey([]byte(key))))
		require.Negative(t, bytes.Compare(DataKey([]byte(key)), end))
		affects := func(from, to string) bool {
			lo, hi := DataRange([]byte(from), []byte(to))
			return e.Affects(found[0], lo, hi)
		}
		require.True(t, affects("", ""))
		require.True(t, affects(key, key+"+"))
		require.True(t, affects("k0", "k4"))
		require.False(t, affects("k0", "k01"))
		require.False(t, affects("k4", ""))
	}
	lo, hi := DataRange([]byte("k010"), []byte("k490"))
	require.NoError(t, e.Excise(lo, hi))
	e.TakeDamages() // Excise flushes first, so a compaction may have hit the block again
	fill()
	require.False(t, e.HasDamage())
	require.NoError(t, d.Close())
}

func TestBlockOverlaps(t *testing.T) {
	t.Parallel()
	b := Block{After: []byte("b"), First: []byte("c"), Last: []byte("e"), Before: []byte("g")}
	for _, c := range []struct {
		start, end string
		want       bool
	}{
		{start: "", end: "b", want: false},
		{start: "", end: "b0", want: true},
		{start: "a", end: "z", want: true},
		{start: "d", end: "d0", want: true},
		{start: "f", end: "", want: true},
		{start: "g", end: "", want: false},
		{start: "", end: "", want: true},
	} {
		require.Equal(t, c.want, b.Overlaps([]byte(c.start), []byte(c.end)), "[%q, %q)", c.start, c.end)
	}
	require.True(t, (&Block{}).Overlaps([]byte("z"), []byte("zz")), "the only block of its table")
}

func TestCorruptBlockWithoutData(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	b, err := d.CorruptBlock(0, anyBlock)
	require.NoError(t, err)
	require.Nil(t, b)
	open(t, d)
	_, err = d.CorruptBlock(0, anyBlock)
	require.Error(t, err)
	require.NoError(t, d.Close())
}

// corruptDiskIn returns a disk with the keys k000 to k499 in one table, and a corrupt block that
// overlaps [from, to).
func corruptDiskIn(t *testing.T, from, to string) (SimDisk, *Engine, *Block) {
	d := NewSimDisk()
	e := open(t, d)
	b := e.NewBatch()
	for i := range 500 {
		b.Put(DataKey(fmt.Appendf(nil, "k%03d", i)), bytes.Repeat([]byte{byte(i)}, 40))
	}
	e.Commit(b)
	require.NoError(t, d.Close())
	lo, hi := DataRange([]byte(from), []byte(to))
	block, err := d.CorruptBlock(3, func(b *Block) bool { return b.Overlaps(lo, hi) })
	require.NoError(t, err)
	return d, open(t, d), block
}

// TestReadNearCorruptBlock checks a corrupt block that is hidden by a range tombstone and remains
// until it is excised. A scan that hits the block while seeking to the end of the tombstone reports
// the table, and the block does not affect the scanned range.
func TestReadNearCorruptBlock(t *testing.T) {
	t.Parallel()
	d, e, block := corruptDiskIn(t, "k300", "k400")
	require.True(t, d.HasBlock(block))
	in := string(UserKey(block.Last))
	start, end := DataRange([]byte("k100"), []byte(in))
	b := e.NewBatch()
	b.DeleteRange(start, end)
	e.Commit(b)
	lo, hi := DataRange(nil, []byte("k200"))
	err := e.ReadRange(lo, hi, func(_, _ []byte) bool { return true })
	var bad *CorruptError
	require.True(t, errors.As(err, &bad))
	require.True(t, bad.Damage.Known())
	require.False(t, e.Affects(bad.Damage, lo, hi))
	_, _, err = e.Read(DataKey([]byte("k150")))
	require.NoError(t, err, "a point read does not touch other keys")
	require.NoError(t, e.ReadMany([][]byte{DataKey([]byte("k150"))}, func(int, []byte, bool) bool { return true }))
	require.True(t, e.Affects(bad.Damage, DataKey([]byte(in)), nil))
	require.True(t, d.HasBlock(block))
	require.NoError(t, e.Excise(DataKey([]byte("k200")), DataKey([]byte("k450"))))
	require.False(t, d.HasBlock(block))
	require.NoError(t, e.ReadRange(lo, hi, func(_, _ []byte) bool { return true }))
	require.NoError(t, d.Close())
}

// TestReverseReadNearCorruptBlock checks reverse scans to the start of a partly excised table.
// Pebble then loads the preceding block, which may be corrupt and already excised.
func TestReverseReadNearCorruptBlock(t *testing.T) {
	t.Parallel()
	d, e, block := corruptDiskIn(t, "k300", "k301")
	start, end := DataRange(UserKey(block.Before), []byte("k490"))
	require.NoError(t, e.Excise(DataKey([]byte("k200")), start))
	var forward, backward []string
	require.NoError(t, e.ReadRange(start, end, func(k, _ []byte) bool {
		forward = append(forward, string(k))
		return true
	}))
	require.NoError(t, e.ReverseReadRange(start, end, func(k, v []byte) bool {
		require.Len(t, v, 40)
		backward = append(backward, string(k))
		return true
	}))
	slices.Reverse(backward)
	require.Equal(t, forward, backward)
	require.NotEmpty(t, forward)
	for n := range forward {
		left := n + 1
		require.NoError(t, e.ReverseReadRange(start, end, func(_, _ []byte) bool {
			left--
			return left > 0
		}))
		require.Zero(t, left)
	}
	require.NoError(t, d.Close())
}

// compactingFS compacts all tables before the first one is opened.
type compactingFS struct {
	vfs.FS
	e *Engine
}

func (fs *compactingFS) Open(path string, o ...vfs.OpenOption) (vfs.File, error) {
	if e := fs.e; e != nil {
		fs.e = nil
		commit(e, [2]string{"a", "2"}, [2]string{"e", "2"})
		if err := errors.Join(e.db.Flush(), e.db.Compact(context.Background(), nil, keysEnd, false)); err != nil {
			return nil, err
		}
		e.db.TestOnlyWaitForCleaning()
	}
	return fs.FS.Open(path, o...)
}

// TestExciseWhileTablesAreCompacted checks that Excise tolerates a concurrent compaction that
// removes a table before Excise opens it.
func TestExciseWhileTablesAreCompacted(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	commit(e, [2]string{"a", "1"}, [2]string{"c", "1"}, [2]string{"e", "1"})
	e.fs = &compactingFS{FS: e.fs, e: e}
	require.NoError(t, e.Excise([]byte("b"), []byte("d")))
	require.Equal(t, "a=2 e=2 ", dump(e, "", ""))
	require.NoError(t, d.Close())
}

// TestCorruptBlockWithOldVersions checks that the corrupted block is the reported one if the table
// also has value blocks. Pebble puts the values of old versions there while a snapshot needs them.
func TestCorruptBlockWithOldVersions(t *testing.T) {
	t.Parallel()
	for _, overwritten := range []int{1, 300} {
		for n := range uint64(8) {
			d := NewSimDisk()
			e := open(t, d)
			write := func(keys int) {
				b := e.NewBatch()
				for i := range keys {
					b.Put(DataKey(fmt.Appendf(nil, "k%03d", i)), bytes.Repeat([]byte{byte(i)}, 40))
				}
				e.Commit(b)
			}
			write(500)
			view := e.View()
			write(overwritten)
			require.NoError(t, e.db.Flush())
			view.Close()
			require.NoError(t, d.Close())
			block, err := d.CorruptBlock(n, anyBlock)
			require.NoError(t, err)
			require.NotNil(t, block)
			e = open(t, d)
			for i := range 500 {
				key := DataKey(fmt.Appendf(nil, "k%03d", i))
				inBlock := bytes.Compare(block.First, key) <= 0 && bytes.Compare(key, block.Last) <= 0
				_, _, err := e.Read(key)
				require.Equal(t, inBlock, isCorruptError(err), "block %d, key %q, %d old versions", n, key, overwritten)
			}
			require.NoError(t, d.Close())
		}
	}
}
