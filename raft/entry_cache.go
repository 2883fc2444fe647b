package raft

import "go.etcd.io/raft/v3/raftpb"

// entryCache holds the tail of a log in memory: all entries that are not yet durable or applied,
// and about maxBytes of preceding entries, which followers and the apply path are likely to need
// next. Older entries are read from disk.
//
// The cache always ends where the log does, so it stores no indexes, and its methods take the log.
// Entries returns slices of the cache, which the library may retain in messages. An element of
// entries must therefore never be overwritten.
type entryCache struct {
	entries []*raftpb.Entry
	// bytes is the encoded size of entries.
	bytes uint64
	// maxBytes is Config.CacheBytes.
	maxBytes uint64
	// stable is the index up to which entries are durable, and so can be read from the disk.
	stable uint64
	// idleTicks counts the ticks since the last append.
	idleTicks int
}

// firstIndex returns the index of the first cached entry, or the next log index if the cache is
// empty.
func (c *entryCache) firstIndex(l *log) uint64 { return l.lastIndex() + 1 - uint64(len(c.entries)) }

// append adds entries, whose total encoded size is bytes.
func (c *entryCache) append(entries []*raftpb.Entry, bytes uint64) {
	c.entries = append(c.entries, entries...)
	c.bytes += bytes
	c.idleTicks = 0
}

// truncateFrom drops the entries at and after index. l must still hold their sizes.
func (c *entryCache) truncateFrom(l *log, index uint64) {
	c.stable = min(c.stable, index-1)
	first := c.firstIndex(l)
	keep := uint64(0)
	if index > first {
		keep = index - first
	}
	if keep >= uint64(len(c.entries)) {
		return
	}
	for i := max(index, first); i <= l.lastIndex(); i++ {
		c.bytes -= l.entrySize(i)
	}
	// Limit the capacity, so that the next append does not overwrite the dropped entries.
	c.entries = c.entries[:keep:keep]
}

// dropThrough drops the entries up to and including index. l must still hold their sizes.
func (c *entryCache) dropThrough(l *log, index uint64) {
	first := c.firstIndex(l)
	if index < first {
		return
	}
	for i := first; i <= index; i++ {
		c.bytes -= l.entrySize(i)
	}
	// Copy, so that the old array can be freed once no slice returned by Entries refers to it.
	c.entries = append([]*raftpb.Entry(nil), c.entries[index-first+1:]...)
}

// CacheGrowth is the multiple of Config.CacheBytes above which a cache is trimmed.
const CacheGrowth = 2

// trim shrinks the cache to maxBytes once it has grown by CacheGrowth, which amortizes the cost.
// applied is the applied index.
func (c *entryCache) trim(l *log, applied uint64) {
	if c.bytes > CacheGrowth*c.maxBytes {
		c.release(l, applied, c.maxBytes)
	}
}

// release drops the oldest entries that are durable and applied, until no more than keep bytes are
// left.
func (c *entryCache) release(l *log, applied, keep uint64) {
	index := c.firstIndex(l) - 1
	bytes := c.bytes
	for index < min(applied, c.stable) && bytes > keep {
		index++
		bytes -= l.entrySize(index)
	}
	c.dropThrough(l, index)
}

// ReleaseCache evicts all durable, applied entries from memory. An idle group calls it by itself.
func (g *Group) ReleaseCache() { g.log.cache.release(g.log, g.applied.Index, 0) }
