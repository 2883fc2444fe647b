package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"ordeal/internal/kv/engine/wal"
)

// A value would enter the log twice: in its Raft entry, and in the batch that applies the entry.
// From version 2 on, the second record instead holds the address of the first copy. Its batch is
// then stored as a sequence of pieces, whose numbers are unsigned varints:
//
//	literal length, literal bytes, value length, value's segment, value's offset
//
// The last piece ends after its literal bytes. A segment is kept until Pebble has flushed all
// batches that refer to it.
//
// The engine does not know how entries are encoded. It searches the entry for the value, so a
// reference is correct whatever the caller declares with [Batch.BeginEntry].

const (
	// referencesFlag is the top bit of the length field that starts a record. It is set if the
	// record's batch consists of pieces.
	referencesFlag = 1 << 31
	// sourceFactor × LogSizes.ReferenceBytes is the size of the smallest entry that is worth a
	// read.
	sourceFactor = 8
	// missesMax bounds the failed searches in one entry, each of which may read all of it.
	missesMax = 4
)

// source is a Raft entry from which a part of a batch may have taken its values.
type source struct {
	at position
	// offset is the start of that part in the Pebble batch. The part ends at the next source.
	offset int
}

// BeginEntry declares that the following writes apply the given Raft entry, which an earlier commit
// has stored. Values that occur in the entry are then not written to the engine's log again. The
// declaration affects only the size of the log.
func (b *Batch) BeginEntry(region, index uint64) {
	b.sources = append(b.sources, source{at: position{region: region, index: index}, offset: b.batch.Len()})
}

// PutComputed is like Put, for a value that does not occur in the entry of BeginEntry. It saves the search,
// and does not count toward missesMax.
func (b *Batch) PutComputed(key, value []byte) {
	b.Put(key, value)
	b.computed = append(b.computed, b.batch.Len())
}

// references is the state of a log's references. It is guarded by engineLog.mu.
type references struct {
	// enabled is set if the disk's format allows references.
	enabled bool
	// lastReferrer maps a segment to the last record that refers to it, until that record is
	// flushed.
	lastReferrer map[uint32]uint64
	// entry and pieces are buffers that commits reuse.
	entry, pieces []byte
}

// encodeReferences returns the pieces of b's Pebble batch for record seq, or nil if the batch has
// nothing to refer to. The result is valid until the next call. The caller must hold the lock.
func (l *engineLog) encodeReferences(b *Batch, seq uint64) []byte {
	if !l.refs.enabled {
		return nil
	}
	repr := b.batch.Repr()
	pieces := l.refs.pieces[:0]
	encoded := 0 // the length of the prefix of repr that pieces holds
	for i, s := range b.sources {
		end := len(repr)
		if i+1 < len(b.sources) {
			end = b.sources[i+1].offset
		}
		l.findValues(b, s, end, func(offset, size int, at wal.Addr) {
			pieces = appendLiteral(pieces, repr[encoded:offset])
			for _, n := range [...]uint64{uint64(size), uint64(at.Segment), uint64(at.Offset)} {
				pieces = binary.AppendUvarint(pieces, n)
			}
			encoded = offset + size
			l.refs.lastReferrer[at.Segment] = seq
		})
	}
	if encoded == 0 {
		return nil
	}
	l.refs.pieces = appendLiteral(pieces, repr[encoded:])
	return l.refs.pieces
}

func appendLiteral(pieces, literal []byte) []byte {
	return append(binary.AppendUvarint(pieces, uint64(len(literal))), literal...)
}

// findValues calls found, in order, for the values in a part of b's Pebble batch that also occur in the
// entry of s. The part ends at the offset end. found receives the value's offset in the batch, its size,
// and its address in the log. The caller must hold the lock.
func (l *engineLog) findValues(b *Batch, s source, end int, found func(offset, size int, at wal.Addr)) {
	ops := b.batch.Repr()[s.offset:end]
	e, exists := l.entries.find(s.at)
	if !exists || int(e.size) < sourceFactor*l.sizes.ReferenceBytes {
		return
	}
	var content []byte
	searched := 0 // values usually have the same order in the entry as in the batch
	for reader, misses := batchrepr.Reader(ops), 0; len(reader) > 0 && misses < missesMax; {
		kind, _, value := nextPebbleOp(&reader)
		if kind != pebble.InternalKeyKindSet || len(value) < l.sizes.ReferenceBytes {
			continue
		}
		if _, isComputed := slices.BinarySearch(b.computed, end-len(reader)); isComputed {
			continue
		}
		if content == nil {
			l.refs.entry = slices.Grow(l.refs.entry[:0], int(e.size))[:e.size]
			content = l.refs.entry
			if l.log.Read(e.at, content) != nil {
				return // the values are written in full, so the commit does not need the entry
			}
		}
		i := bytes.Index(content[searched:], value)
		if i < 0 {
			misses++
			continue
		}
		// A value is the last field of its operation.
		offset := end - len(reader) - len(value)
		found(offset, len(value), wal.Addr{Segment: e.at.Segment, Offset: e.at.Offset + uint32(searched+i)})
		searched += i + len(value)
	}
}

// resolveReferences returns the Pebble batch that the pieces of record seq encode. Recovery must
// have verified the checksums of the records, which rules out malformed pieces.
func (l *engineLog) resolveReferences(pieces []byte, seq uint64) (batch []byte, err error) {
	next := func() int {
		n, size := binary.Uvarint(pieces)
		pieces = pieces[size:]
		return int(n)
	}
	oldest := l.log.Segments()[0].Number
	for {
		literal := next()
		batch = append(batch, pieces[:literal]...)
		pieces = pieces[literal:]
		if len(pieces) == 0 {
			return batch, nil
		}
		size := next()
		at := wal.Addr{Segment: uint32(next()), Offset: uint32(next())}
		if at.Segment < oldest {
			return nil, &LogDamagedError{
				File:   fmt.Sprintf("segment %d", at.Segment),
				Reason: fmt.Sprintf("record %d refers to it", seq),
			}
		}
		batch = append(batch, make([]byte, size)...)
		if err := l.log.Read(at, batch[len(batch)-size:]); err != nil {
			return nil, err
		}
		l.refs.lastReferrer[at.Segment] = seq
	}
}

// forgetFlushed forgets the references of the records up to marker, which recovery will not replay.
func (r *references) forgetFlushed(marker uint64) {
	maps.DeleteFunc(r.lastReferrer, func(_ uint32, seq uint64) bool { return seq <= marker })
}

// releaseBuffers frees the buffers that commits and syncs keep for reuse.
func (l *engineLog) releaseBuffers() {
	l.log.ReleaseBuffers()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refs.entry = nil
	l.refs.pieces = nil
}
