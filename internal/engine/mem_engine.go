package engine

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/tidwall/btree"
)

// pairs are keys and values in order. Neither is ever modified.
type pairs = btree.Map[string, []byte]

// memEngine stands for the Pebble of a simulated disk as long as nobody looks into its tables: Pebble takes a fifth of what
// a run costs. What was flushed outlives a crash, as with Pebble; the log of turns has the rest. The tree remembers what
// it was told, so that tables can be made of it that are the same as if Pebble had been there from the beginning.
type memEngine struct {
	now, flushed *pairs
	// scans counts those that are under way: they go on with the pairs that they began with.
	scans int
	// moments are the open snapshots.
	moments []*moment
	told    opLog
}

func newTree(fs *crashFS) *memEngine {
	return &memEngine{now: &pairs{}, flushed: &pairs{}, told: opLog{fs: fs, max: toldMax}}
}

// NewBatch implements content.
func (t *memEngine) NewBatch(...pebble.BatchOption) *pebble.Batch { return &pebble.Batch{} }

// Apply implements content.
func (t *memEngine) Apply(b *pebble.Batch, _ *pebble.WriteOptions) error {
	if t.scans > 0 {
		t.now = t.now.Copy()
	}
	repr := slices.Clone(b.Repr())
	t.told.add(event{kind: toldBatch, batch: repr})
	for r := batchrepr.Read(repr); ; {
		kind, key, value, ok, err := r.Next()
		if !ok {
			return err
		}
		switch kind {
		case pebble.InternalKeyKindSet:
			t.now.Set(string(key), value)
		case pebble.InternalKeyKindDelete:
			t.now.Delete(string(key))
		case pebble.InternalKeyKindRangeDelete:
			remove(t.now, key, value)
		default:
			panic(fmt.Sprintf("engine: a batch has an operation of kind %v", kind))
		}
	}
}

// remove removes the keys in [start, end).
func remove(from *pairs, start, end []byte) {
	var gone []string
	last := string(end)
	from.Ascend(string(start), func(k string, _ []byte) bool {
		if k < last {
			gone = append(gone, k)
		}
		return k < last
	})
	for _, k := range gone {
		from.Delete(k)
	}
}

// Flush implements content.
func (t *memEngine) Flush() error {
	t.flushed = t.now.Copy()
	t.told.durable(event{kind: toldFlush})
	if t.told.bytes > t.told.max && len(t.moments) == 0 {
		return t.told.makeTables()
	}
	return nil
}

// Compact implements content.
func (t *memEngine) Compact(context.Context, []byte, []byte, bool) error {
	t.told.durable(event{kind: toldCompact})
	return nil
}

// Excise implements content. What it removes must have been flushed.
func (t *memEngine) Excise(_ context.Context, r pebble.KeyRange) error {
	t.told.durable(event{kind: toldExcise, start: bytes.Clone(r.Start), end: bytes.Clone(r.End)})
	if t.scans > 0 {
		t.now = t.now.Copy()
	}
	remove(t.now, r.Start, r.End)
	remove(t.flushed, r.Start, r.End)
	for _, m := range t.moments {
		m.pairs = m.pairs.Copy() // a scan goes on with the old ones
		remove(m.pairs, r.Start, r.End)
	}
	return nil
}

// SSTables implements content. There are none.
func (t *memEngine) SSTables(...pebble.SSTablesOption) ([][]pebble.SSTableInfo, error) {
	return nil, nil
}

// TestOnlyWaitForCleaning implements content.
func (t *memEngine) TestOnlyWaitForCleaning() {}

// marker is markerOf for a tree.
func (t *memEngine) marker() uint64 {
	if v, ok := t.flushed.Get(string(markerKey)); ok {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// Get implements reader.
func (t *memEngine) Get(key []byte) ([]byte, io.Closer, error) { return get(t.now, key) }

// Close implements reader. As with a Pebble without a log, what was not flushed is gone.
func (t *memEngine) Close() error {
	t.now, t.scans, t.moments = t.flushed.Copy(), 0, nil
	t.told.crash()
	return nil
}

// walk is scan for a tree.
func (t *memEngine) walk(start, end []byte, reverse bool, fn func(key, value []byte) bool) {
	t.scans++
	defer func() { t.scans = max(0, t.scans-1) }() // a crash ends all scans
	walk(t.now, start, end, reverse, fn)
}

func (t *memEngine) snapshot() *moment {
	m := &moment{of: t, pairs: t.now.Copy(), id: t.told.opened()}
	t.moments = append(t.moments, m)
	return m
}

// moment is a snapshot of a tree.
type moment struct {
	of    *memEngine
	pairs *pairs
	id    int
}

// Get implements reader.
func (m *moment) Get(key []byte) ([]byte, io.Closer, error) { return get(m.pairs, key) }

// Close implements reader.
func (m *moment) Close() error {
	m.of.moments = slices.DeleteFunc(m.of.moments, func(o *moment) bool { return o == m })
	m.of.told.closed(m.id)
	return nil
}

func (m *moment) walk(start, end []byte, reverse bool, fn func(key, value []byte) bool) {
	walk(m.pairs, start, end, reverse, fn)
}

// nothing is the closer of values that stay.
type nothing struct{}

func (nothing) Close() error { return nil }

func get(from *pairs, key []byte) ([]byte, io.Closer, error) {
	v, ok := from.Get(string(key))
	if !ok {
		return nil, nil, pebble.ErrNotFound
	}
	return v, nothing{}, nil
}

// walk calls fn with the pairs in [start, end) until it returns false. No end is the end of everything.
func walk(over *pairs, start, end []byte, reverse bool, fn func(key, value []byte) bool) {
	first, last := string(start), string(end)
	var key []byte
	show := func(k string, v []byte) bool {
		key = append(key[:0], k...)
		return fn(key, v)
	}
	switch {
	case !reverse:
		over.Ascend(first, func(k string, v []byte) bool { return (end == nil || k < last) && show(k, v) })
	case end == nil:
		over.Reverse(func(k string, v []byte) bool { return k >= first && show(k, v) })
	default:
		over.Descend(last, func(k string, v []byte) bool { return k >= first && (k == last || show(k, v)) })
	}
}
