package engine

import (
	"bytes"
	"fmt"
)

// Batch collects writes that take effect together, in the order in which they were added: a later write to a key hides
// an earlier one. Keys and values are copied. A batch belongs to the engine that made it and to one goroutine.
type Batch struct {
	batch writeBatch
	// entries are operations on Raft entries, which are not kept in Pebble; see entryops.go.
	entries []byte
	// count is how many operations there are in all.
	count int
	// payload is the bytes of keys and values, and data those of them that go to Pebble, for the pacer.
	payload, data int
}

// Put sets key to value.
func (b *Batch) Put(key, value []byte) {
	if region, index, ok := DecodeRaftLogKey(key); ok {
		b.entries = appendPut(b.entries, position{region, index}, value)
		b.added(len(key) + len(value))
		return
	}
	b.addedData(len(key)+len(value), b.batch.Set(key, value, nil))
}

// Delete removes key if it is there.
func (b *Batch) Delete(key []byte) {
	if region, index, ok := DecodeRaftLogKey(key); ok {
		at := position{region, index}
		b.entries = appendRemove(b.entries, at, at.next())
		b.added(len(key))
		return
	}
	b.addedData(len(key), b.batch.Delete(key, nil))
}

// DeleteRange removes all keys in [start, end). It removes nothing if start is not below end, and panics if end is
// empty: a range without an end is probably a mistake.
func (b *Batch) DeleteRange(start, end []byte) {
	if len(end) == 0 {
		panic(fmt.Sprintf("engine: DeleteRange from %x without an end", start))
	}
	if bytes.Compare(start, end) >= 0 {
		return
	}
	if from, to := positionOf(start), positionOf(end); from.less(to) {
		b.entries = appendRemove(b.entries, from, to)
	}
	if onlyEntries(start, end) {
		b.added(len(start) + len(end))
		return
	}
	b.addedData(len(start)+len(end), b.batch.DeleteRange(start, end, nil))
}

// addedData counts an operation that Pebble has taken.
func (b *Batch) addedData(payload int, err error) {
	if err != nil {
		panic(fmt.Sprintf("engine: operation %d of a batch of %d bytes: %v", b.Count(), b.Size(), err))
	}
	b.data += payload
	b.added(payload)
}

func (b *Batch) added(payload int) {
	b.payload += payload
	b.count++
}

// Empty reports whether the batch has no operation.
func (b *Batch) Empty() bool { return b.count == 0 }

// Count returns the number of operations; a DeleteRange is one.
func (b *Batch) Count() int { return b.count }

// Size returns about how many bytes the batch will take in the log. An empty batch has a size.
func (b *Batch) Size() int { return b.batch.Len() + len(b.entries) }

// Reset drops everything that was added since the last commit.
func (b *Batch) Reset() {
	b.batch.Reset()
	b.entries, b.count, b.payload, b.data = b.entries[:0], 0, 0, 0
}
