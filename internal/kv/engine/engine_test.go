package engine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/version"
	"ordeal/world"
)

// SimDisk is a *simdisk.Disk. That package imports this one, so these tests cannot import it.
type SimDisk interface {
	Disk
	Durable() uint64
	Footprint() (files, pairs uint64)
	Files(yield func(name string, content []byte) bool)
	Inspect(f func(*DiskReader) error) error
	InjectFault(f world.DiskFault)
	ClearFaults() (failedOps uint64)
	WithoutFaults(f func())
	CorruptBlock(n uint64, match func(*Block) bool) (*Block, error)
	CorruptKey(key []byte) error
	HasBlock(b *Block) bool
}

// NewSimDisk returns an empty simulated disk. It is set in main_test.go.
var NewSimDisk func() SimDisk

// onBothDisks runs test on an empty simulated disk and on an empty real one.
func onBothDisks(t *testing.T, test func(t *testing.T, d Disk)) {
	t.Parallel()
	for name, disk := range map[string]func() Disk{
		"sim": func() Disk { return NewSimDisk() },
		"dir": func() Disk { return NewDirDisk(t.TempDir()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := disk()
			t.Cleanup(func() { require.NoError(t, d.Close()) })
			test(t, d)
		})
	}
}

func open(t *testing.T, d Disk) *Engine {
	t.Helper()
	e, err := d.Open()
	require.NoError(t, err)
	e.UseVersion(version.Current)
	return e
}

// commit writes pairs in one batch.
func commit(e *Engine, pairs ...[2]string) {
	b := e.NewBatch()
	for _, p := range pairs {
		b.Put([]byte(p[0]), []byte(p[1]))
	}
	e.Commit(b)
}

// dump formats the pairs in [start, end).
func dump(e *Engine, start, end string) string {
	var out strings.Builder
	e.Scan([]byte(start), []byte(end), func(k, v []byte) bool {
		fmt.Fprintf(&out, "%s=%s ", k, v)
		return true
	})
	return out.String()
}

// TestBatch checks that the operations of a batch take effect in order at the commit, and that only
// a non-empty batch advances the disk position.
func TestBatch(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := open(t, d)
		b := e.NewBatch()
		require.True(t, b.Empty())
		require.Zero(t, b.Count())
		e.Commit(b)
		require.Zero(t, d.Position(), "an empty batch does not advance the position")

		b.Put([]byte("a"), []byte("1"))
		b.Put([]byte("b"), []byte("2"))
		b.Put([]byte("c"), nil)
		b.Delete([]byte("a"))
		b.Delete([]byte("never there"))
		b.Put([]byte("b"), []byte("3"))
		require.False(t, b.Empty())
		require.Equal(t, 6, b.Count())
		require.Greater(t, b.Size(), 20)
		require.Empty(t, dump(e, "", ""), "writes are invisible before the commit")
		e.Commit(b)
		require.Equal(t, "b=3 c= ", dump(e, "", ""), "the last write to a key wins")
		require.Equal(t, uint64(1), d.Position())
		require.True(t, b.Empty(), "Commit resets the batch")

		b.Put([]byte("d"), []byte("4"))
		b.DeleteRange([]byte("b"), []byte("d"))
		e.Commit(b)
		require.Equal(t, "d=4 ", dump(e, "", ""), "the end key is exclusive")

		b.Put([]byte("e"), []byte("5"))
		b.Reset()
		require.True(t, b.Empty())
		b.DeleteRange([]byte("e"), []byte("a"))
		b.DeleteRange([]byte("d"), []byte("d"))
		require.True(t, b.Empty(), "an empty or inverted range adds no operation")
		require.Panics(t, func() { b.DeleteRange([]byte("a"), nil) })
		require.Equal(t, uint64(2), d.Position())
	})
}

func TestBatchCopies(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := open(t, d)
		k, v := []byte("key"), []byte("value")
		b := e.NewBatch()
		b.Put(k, v)
		k[0], v[0] = 'X', 'X'
		e.Commit(b)
		require.Equal(t, "key=value ", dump(e, "", ""))

		got, ok := e.Get([]byte("key"))
		require.True(t, ok)
		got[0] = 'X'
		got, _ = e.Get([]byte("key"))
		require.Equal(t, "value", string(got), "Get returns a copy")
	})
}

func TestGet(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := open(t, d)
		commit(e, [2]string{"a", "1"}, [2]string{"empty", ""})
		v, ok := e.Get([]byte("a"))
		require.True(t, ok)
		require.Equal(t, "1", string(v))
		v, ok = e.Get([]byte("empty"))
		require.True(t, ok)
		require.NotNil(t, v)
		require.Empty(t, v)
		v, ok = e.Get([]byte("b"))
		require.False(t, ok)
		require.Nil(t, v)
	})
}

// TestScan checks scan bounds and early termination in both directions. An empty end key limits a
// scan to the keys that share the first byte of the start key.
func TestScan(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := open(t, d)
		commit(e, [2]string{"a1", ""}, [2]string{"a2", ""}, [2]string{"a3", ""}, [2]string{"b1", ""},
			[2]string{"\xff\xff", ""})
		const noLimit = 99 // longer than any output
		for _, c := range []struct {
			start, end string
			// limit is the output length, in bytes, at which the scan stops.
			limit    int
			forward  string
			backward string
		}{
			{start: "a1", end: "a3", limit: noLimit, forward: "a1 a2 ", backward: "a2 a1 "},
			{start: "a1", end: "a3", limit: 1, forward: "a1 ", backward: "a2 "},
			{start: "a2", end: "", limit: noLimit, forward: "a2 a3 ", backward: "a3 a2 "},
			{start: "b", end: "", limit: noLimit, forward: "b1 ", backward: "b1 "},
			{start: "c", end: "", limit: noLimit, forward: "", backward: ""},
			{start: "\xff", end: "", limit: noLimit, forward: "\xff\xff ", backward: "\xff\xff "},
			{start: "", end: "", limit: noLimit, forward: "a1 a2 a3 b1 \xff\xff ", backward: "\xff\xff b1 a3 a2 a1 "},
			{start: "", end: "a2", limit: noLimit, forward: "a1 ", backward: "a1 "},
			{start: "a3", end: "a1", limit: noLimit, forward: "", backward: ""},
			{start: "a1", end: "a1", limit: noLimit, forward: "", backward: ""},
		} {
			got := ""
			collect := func(k, _ []byte) bool {
				got += string(k) + " "
				return len(got) < c.limit
			}
			e.Scan([]byte(c.start), []byte(c.end), collect)
			require.Equal(t, c.forward, got, "scan %q to %q", c.start, c.end)
			got = ""
			e.ReverseScan([]byte(c.start), []byte(c.end), collect)
			require.Equal(t, c.backward, got, "reverse scan %q to %q", c.start, c.end)
		}
	})
}

func TestScanDoesNotSeeItsOwnCommits(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := open(t, d)
		commit(e, [2]string{"a", "1"})
		seen := 0
		e.Scan([]byte("a"), nil, func(k, _ []byte) bool {
			seen++
			commit(e, [2]string{string(k) + "+", ""})
			return seen < 10
		})
		require.Equal(t, 1, seen)
		require.Equal(t, "a=1 a+= ", dump(e, "", ""))
	})
}

func TestHash(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := open(t, d)
		empty, pairs := e.Hash(nil, nil)
		require.Zero(t, pairs)
		seen := map[uint64]string{empty: "nothing"}
		for _, c := range []struct {
			key, value string
			pairs      int
		}{
			{key: "ab", value: "c", pairs: 1},
			{key: "ab", value: "", pairs: 1},
			{key: "a", value: "bc", pairs: 2},
			{key: "b", value: "", pairs: 3},
		} {
			commit(e, [2]string{c.key, c.value})
			h, pairs := e.Hash(nil, nil)
			require.Equal(t, c.pairs, pairs)
			require.NotContains(t, seen, h)
			seen[h] = c.key
		}
		one, _ := e.Hash([]byte("a"), []byte("ab"))
		commit(e, [2]string{"b", "other"})
		again, pairs := e.Hash([]byte("a"), []byte("ab"))
		require.Equal(t, one, again, "keys outside the range do not affect the hash")
		require.Equal(t, 1, pairs)
	})
}

func TestHashIsTheSameOnBothDisks(t *testing.T) {
	t.Parallel()
	sim, dir := NewSimDisk(), NewDirDisk(t.TempDir())
	a, b := open(t, sim), open(t, dir)
	for i := range 100 {
		for _, e := range []*Engine{a, b} {
			commit(e, [2]string{fmt.Sprint(i % 30), fmt.Sprint(i)})
		}
	}
	ha, na := a.Hash(nil, nil)
	hb, nb := b.Hash(nil, nil)
	require.Equal(t, ha, hb)
	require.Equal(t, na, nb)
	require.NoError(t, sim.Close())
	require.NoError(t, dir.Close())
}

func TestOpenTwice(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		open(t, d)
		_, err := d.Open()
		require.ErrorContains(t, err, "already open")
	})
}

func TestClosePersistsCommits(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		require.Error(t, d.Sync(), "Sync fails before the first Open")
		require.NoError(t, d.Close())
		for i := range 3 {
			e := open(t, d)
			require.Equal(t, uint64(i), d.Position(), "the position persists across opens")
			commit(e, [2]string{fmt.Sprint(i), "x"})
			require.NoError(t, d.Sync())
			require.NoError(t, d.Close())
			require.NoError(t, d.Close(), "Close is idempotent")
			require.Error(t, d.Sync())
		}
		e := open(t, d)
		require.Equal(t, "0=x 1=x 2=x ", dump(e, "", ""))
	})
}

func TestReadMany(t *testing.T) {
	t.Parallel()
	disk := NewSimDisk()
	e, err := disk.Open()
	require.NoError(t, err)
	b := e.NewBatch()
	b.Put([]byte("b"), []byte("1"))
	b.Put([]byte("d"), nil)
	e.Commit(b)
	var got []string
	read := func(until int, keys ...string) {
		got = nil
		var requested [][]byte
		for _, k := range keys {
			requested = append(requested, []byte(k))
		}
		require.NoError(t, e.ReadMany(requested, func(i int, v []byte, ok bool) bool {
			got = append(got, fmt.Sprintf("%s=%s %v", keys[i], v, ok))
			return len(got) < until
		}))
	}
	read(9, "d", "a", "b", "c", "b", "e")
	require.Equal(t, []string{"d= true", "a= false", "b=1 true", "c= false", "b=1 true", "e= false"}, got)
	read(2, "b", "d", "a")
	require.Len(t, got, 2)
	read(9)
	require.Empty(t, got)
	require.NoError(t, disk.Close())
}

// ReverseScan is like Scan, but in descending order, starting with the last key before end.
func (e *Engine) ReverseScan(start, end []byte, fn func(key, value []byte) bool) {
	if err := e.ReverseReadRange(start, end, fn); err != nil {
		panic(err)
	}
}

// Hash returns the hash (see [Hasher]) and the number of the pairs in [start, end). The bounds are
// as for Scan.
func (e *Engine) Hash(start, end []byte) (hash uint64, pairs int) {
	h := NewHasher()
	e.Scan(start, end, func(k, v []byte) bool {
		h.Add(k, v)
		return true
	})
	return h.Sum(), h.Pairs()
}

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
