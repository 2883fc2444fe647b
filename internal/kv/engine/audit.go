package engine

import (
	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/engine/wal"
)

// Audit compares the engine's indexes and counters with what they describe; see package audit. No
// commit or read may be in progress.
func (e *Engine) Audit(r *audit.Report) {
	e.log.log.Audit(r)
	e.log.audit(r)
	e.cache.audit(r)
}

// EntrySpan returns the number of a region's Raft entries, and the indexes of the first and the last
// one. All are 0 if it has none. It does not read the disk.
func (e *Engine) EntrySpan(region uint64) (count int, first, last uint64) {
	e.log.mu.RLock()
	defer e.log.mu.RUnlock()
	all := e.log.entries.byRegion[region]
	if len(all) == 0 {
		return 0, 0, 0
	}
	return len(all), all[0].index, all[len(all)-1].index
}

// audit compares the index of the Raft entries with the segments of the log.
func (l *engineLog) audit(r *audit.Report) {
	l.mu.RLock()
	defer l.mu.RUnlock()

	es := l.entries
	r.AboutNode()
	audit.Zero(r, "the number of iterators over Raft entries", es.readers, "after a step")
	audit.Zero(r, "the number of batches being applied", len(l.applying), "after a step")
	audit.Equal(r, "the length of the list of regions with entries", len(es.regions),
		"the number of regions in the index of entries", len(es.byRegion))

	segments := l.log.Segments()
	live := es.sumBySegment(r, segments)
	withEntries, referred := 0, 0
	for i, s := range segments {
		r.About(audit.Segment, uint64(s.Number))
		audit.Equal(r, "the count of live bytes", es.liveBytes[s.Number], "the size of the live entries", live[i])
		if live[i] > 0 {
			withEntries++
		}
		if l.refs.lastReferrer[s.Number] != 0 {
			referred++
		}
	}
	r.AboutNode()
	audit.Equal(r, "the number of log segments with live bytes", len(es.liveBytes),
		"the number of segments with entries", withEntries)
	audit.Equal(r, "the number of log segments to which unflushed records refer", len(l.refs.lastReferrer),
		"the number of those that are not released", referred)
}

// sumBySegment returns the size of the entries in each of the segments, which must be consecutive.
// It reports an entry in any other segment.
func (es *entries) sumBySegment(r *audit.Report, segments []wal.Segment) []int64 {
	sums := make([]int64, len(segments))
	for _, region := range es.regions {
		r.About(audit.Region, region)
		r.Visit(len(es.byRegion[region]))
		for _, e := range es.byRegion[region] {
			if len(segments) == 0 || e.at.Segment-segments[0].Number >= uint32(len(segments)) {
				r.Differ("the log segment of an entry", e.at.Segment, "the list of segments", segments)
				break
			}
			sums[e.at.Segment-segments[0].Number] += e.bytes()
		}
	}
	return sums
}

// audit compares the cache's tags with its keys.
func (c *readCache) audit(r *audit.Report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.AboutNode()
	for n := range c.indexes {
		b := c.bucket(n)
		r.Visit(int(b.count))
		for i := range int(b.count) {
			key, _ := b.pair(i)
			home, tag := c.locate(key)
			audit.Equal(r, "the position of a key in the read cache", i, "the result of its lookup", home.find(tag, key))
		}
	}
}
