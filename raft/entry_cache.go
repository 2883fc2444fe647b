package raft

import "go.etcd.io/raft/v3/raftpb"

// entryCache holds the tail of a log in memory: all entries that are not yet durable or applied,
// and about maxBytes of preceding entries, which followers and the apply path are likely to need
// next. Older entries are read from disk.
type entryCache struct {
	entries []*raftpb.Entry
	// bytes is the encoded size of entries.
	bytes, max uint64
	// stable is the index up to which entries are durable, and so can be read from the disk.
	stable uint64
	// idleTicks counts the ticks since the last append.
	idleTicks int
}

// first returns the index of the first cached entry, or the next log index if the cache is empty.
func (t *entryCache) first(l *log) uint64 { return l.lastIndex() + 1 - uint64(len(t.entries)) }

// append adds entries, whose total encoded size is bytes.
func (t *entryCache) append(entries []*raftpb.Entry, bytes uint64) {
	t.entries = append(t.entries, entries...)
	t.bytes += bytes
	t.idleTicks = 0
}

// cut drops the entries at and after index. l must still hold their sizes.
func (t *entryCache) cut(l *log, index uint64) {
	t.stable = min(t.stable, index-1)
	first := t.first(l)
	keep := uint64(0)
	if index > first {
		keep = index - first
	}
	if keep >= uint64(len(t.entries)) {
		return
	}
	for i := max(index, first); i <= l.lastIndex(); i++ {
		t.bytes -= uint64(l.sizes[i-l.truncated.Index-1])
	}
	// A slice that Entries has returned may still hold the dropped entries, so they must not be
	// overwritten.
	t.entries = t.entries[:keep:keep]
}

// drop drops the entries up to and including index. l must still hold their sizes.
func (t *entryCache) drop(l *log, index uint64) {
	first := t.first(l)
	if index < first {
		return
	}
	for i := first; i <= index; i++ {
		t.bytes -= uint64(l.sizes[i-l.truncated.Index-1])
	}
	// Copy, so that the old array can be freed once no slice returned by Entries refers to it.
	t.entries = append([]*raftpb.Entry(nil), t.entries[index-first+1:]...)
}

// trim shrinks the cache to maxBytes once it exceeds twice that size, which amortizes the cost.
// applied is the applied index.
func (t *entryCache) trim(l *log, applied uint64) {
	if t.bytes > 2*t.max {
		t.release(l, applied, t.max)
	}
}

// release drops the oldest entries that are durable and applied, until no more than keep bytes are
// left.
func (t *entryCache) release(l *log, applied, keep uint64) {
	index, bytes := t.first(l)-1, t.bytes
	for index < min(applied, t.stable) && bytes > keep {
		index++
		bytes -= uint64(l.sizes[index-l.truncated.Index-1])
	}
	t.drop(l, index)
}
