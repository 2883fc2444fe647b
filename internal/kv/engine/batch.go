package engine

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// Batch collects writes that are applied atomically and in order: a later write to a key overrides
// an earlier one. Keys and values are copied. A batch may only be used with the engine that created
// it, and is not safe for concurrent use.
type Batch struct {
	batch writeBatch
	// entries holds the encoded operations on Raft entries, which are not stored in Pebble; see
	// entries.go.
	entries []byte
	// sources holds the entries that the batch applies, in order; see log_references.go.
	sources []source
	// computed holds the offsets in the Pebble batch at which the values of PutComputed end.
	computed []int
	// scratch is the buffer that Scratch lends to the caller.
	scratch []byte
	// count is the total number of operations.
	count int
	// dataOps is the number of puts and point deletions of user data.
	dataOps int
	// payloadBytes is the total size of keys and values.
	payloadBytes int
	// pebbleBytes is the part of that size that is written to Pebble.
	pebbleBytes int
	// writers records the callers of Put, for reports. It is nil on a real disk.
	writers writers
	// OnData, if not nil, receives the range of user keys of each put or deletion when it is added. An
	// empty end means no bound.
	OnData func(start, end []byte)
}

// scratchBytesMax bounds the buffer that a batch keeps for Scratch.
const scratchBytesMax = 512 << 10

// Scratch returns an empty buffer with the given capacity, in which to encode a value for Put. It is valid
// until the next call.
func (b *Batch) Scratch(capacity int) []byte {
	if capacity > scratchBytesMax {
		return make([]byte, 0, capacity)
	}
	b.scratch = slices.Grow(b.scratch, capacity)
	return b.scratch
}

// Put sets key to value.
func (b *Batch) Put(key, value []byte) {
	if region, index, ok := DecodeRaftLogKey(key); ok {
		b.entries = appendPut(b.entries, position{region: region, index: index}, value)
		b.accountOp(len(key) + len(value))
		return
	}
	b.writers.record(key, b.isRoutine(key))
	b.accountDataOp(key)
	err := b.batch.Set(key, value, nil)
	b.accountPebbleOp(len(key)+len(value), err)
}

// Delete removes key if it exists.
func (b *Batch) Delete(key []byte) {
	if region, index, ok := DecodeRaftLogKey(key); ok {
		at := position{region: region, index: index}
		b.entries = appendRemove(b.entries, at, at.next())
		b.accountOp(len(key))
		return
	}
	b.accountDataOp(key)
	err := b.batch.Delete(key, nil)
	b.accountPebbleOp(len(key), err)
}

// DeleteRange removes all keys in [start, end). It does nothing if start >= end. It panics if end
// is empty, because an unbounded range is probably a bug.
func (b *Batch) DeleteRange(start, end []byte) {
	if len(end) == 0 {
		panic(fmt.Sprintf("engine: DeleteRange from %x: missing end key", start))
	}
	if bytes.Compare(start, end) >= 0 {
		return
	}
	// The range may cover Raft entries, keys in Pebble, or both.
	from := positionAtOrAfter(start)
	to := positionAtOrAfter(end)
	if from.less(to) {
		b.entries = appendRemove(b.entries, from, to)
	}
	if isRaftLogRange(start, end) {
		b.accountOp(len(start) + len(end))
		return
	}
	if b.OnData != nil && IsDataKey(start) {
		b.OnData(UserKey(start), end[1:]) // the end of the key space has a single byte
	}
	err := b.batch.DeleteRange(start, end, nil)
	b.accountPebbleOp(len(start)+len(end), err)
}

// Touch adds an operation that changes no key. The batch is then not empty, so that its commit appends a
// record to the log, and the next sync has to wait for the disk.
func (b *Batch) Touch() { b.accountOp(0) }

// accountPebbleOp accounts for an operation that was added to the Pebble batch. It panics if err,
// the result of adding the operation, is not nil.
func (b *Batch) accountPebbleOp(payload int, err error) {
	if err != nil {
		panic(fmt.Sprintf("engine: operation %d of a batch of %d bytes: %v", b.Count(), b.Size(), err))
	}
	b.pebbleBytes += payload
	b.accountOp(payload)
}

// accountDataOp accounts for an operation on key if the key is user data.
func (b *Batch) accountDataOp(key []byte) {
	if !IsDataKey(key) {
		return
	}
	b.dataOps++
	if b.OnData != nil {
		b.OnData(UserKey(key), slices.Concat(UserKey(key), []byte{0}))
	}
}

// accountOp accounts for an operation whose keys and values total payload bytes.
func (b *Batch) accountOp(payload int) {
	b.payloadBytes += payload
	b.count++
}

// Empty reports whether the batch has no operations.
func (b *Batch) Empty() bool { return b.count == 0 }

// Count returns the number of operations. A DeleteRange counts as one.
func (b *Batch) Count() int { return b.count }

// Size returns the approximate size of the batch in the log, in bytes. It is nonzero even for an
// empty batch.
func (b *Batch) Size() int { return b.batch.Len() + len(b.entries) }

// BatchSize describes the size of a batch for a [Backend].
type BatchSize struct {
	// Ops is the number of operations, and Bytes is the total size of their keys and values.
	Ops, Bytes int
	// PebbleOps and PebbleBytes are the same without the operations on Raft entries.
	PebbleOps, PebbleBytes int
	// encodedBytes is the length of Pebble's batch.
	encodedBytes int
}

// Measure returns the size of the batch.
func (b *Batch) Measure() BatchSize {
	return BatchSize{
		Ops:          b.count,
		Bytes:        b.payloadBytes,
		PebbleOps:    int(b.batch.Count()),
		PebbleBytes:  b.pebbleBytes,
		encodedBytes: b.batch.Len(),
	}
}

// Reset discards all operations added since the last commit.
func (b *Batch) Reset() {
	b.batch.Reset()
	b.entries = b.entries[:0]
	b.sources = b.sources[:0]
	b.computed = b.computed[:0]
	b.count = 0
	b.payloadBytes = 0
	b.pebbleBytes = 0
	b.dataOps = 0
}

// BatchVisitor receives the operations of a batch that change replicated state. The arguments are
// valid until the batch changes.
type BatchVisitor struct {
	// RegionState receives each value that is put under a RegionStateKey.
	RegionState func(value []byte)
	// ApplyState receives each value that is put under an ApplyStateKey.
	ApplyState func(region uint64, value []byte)
	// Data receives the range of user keys of each put or deletion. An empty end means no bound.
	Data func(start, end []byte)
}

// Visit passes the operations of the batch to v, in order.
func (b *Batch) Visit(v BatchVisitor) {
	for reader := batchrepr.Read(b.batch.Repr()); len(reader) > 0; {
		kind, key, value := nextPebbleOp(&reader)
		isPut := kind == pebble.InternalKeyKindSet
		region, isRaftKey := DecodeRaftKey(key)
		switch {
		case key[0] == spaceData && kind == pebble.InternalKeyKindRangeDelete:
			v.Data(UserKey(key), value[1:]) // the end of the key space has a single byte
		case key[0] == spaceData:
			v.Data(UserKey(key), slices.Concat(UserKey(key), []byte{0}))
		case isPut && key[0] == spaceRegionState:
			v.RegionState(value)
		case isPut && isRaftKey && key[raftKeyLen-1] == raftApplyState:
			v.ApplyState(region, value)
		}
	}
}

// VisitMetadata calls put for each key that the batch sets, other than user data and Raft entries,
// and then putEntry for each Raft entry that it writes.
func (b *Batch) VisitMetadata(put func(key, value []byte), putEntry func(region, index uint64)) {
	for reader := batchrepr.Read(b.batch.Repr()); len(reader) > 0; {
		kind, key, value := nextPebbleOp(&reader)
		if kind == pebble.InternalKeyKindSet && key[0] != spaceData {
			put(key, value)
		}
	}
	for at := 0; at < len(b.entries); {
		var op entryOp
		op, at = nextOp(b.entries, at)
		if op.put {
			putEntry(op.from.region, op.from.index)
		}
	}
}

// nextPebbleOp decodes the next operation of a Pebble batch, which must have one. The engine reads
// only batches that it has built, so it panics on malformed input.
func nextPebbleOp(reader *batchrepr.Reader) (kind pebble.InternalKeyKind, key, value []byte) {
	kind, key, value, _, err := reader.Next()
	if err != nil {
		panic(fmt.Sprintf("engine: read batch: %v", err))
	}
	return kind, key, value
}
