package engine

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"sync" //tidy:sync commits and reads run concurrently on a real disk

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// A deleted key stays in the way of scans until it is collected and compacted. The consumers of a queue
// would thus pass all consumed keys again for each new one. The engine therefore remembers the long
// ranges in which a [Cursor] has found nothing of use, and later cursors jump over them.
//
// Only a put or an ingestion can bring something of use into such a gap. A put cuts its key out of the gap,
// and an ingestion forgets all gaps. Gaps exist only in memory, and losing one costs only time.

// gapCuts is the number of times that a gap may be cut before a cursor uses it again. It keeps a stream of
// puts from replacing the useful gaps by tiny ones.
const gapCuts = 8

// gap is a range without any pair of use. Its bounds are never modified.
type gap struct {
	keyRange
	// since is the lowest CursorOptions.AsOf for which that holds.
	since uint64
	// cuts counts the puts that have cut the gap since it was last used.
	cuts int
	// usedAt is the value of gapSet.uses when the gap was last used.
	usedAt uint64
}

// gapSet holds the gaps of an engine.
type gapSet struct {
	// stepsMin is the work that a range must have cost to be remembered; see Cursor.Steps.
	stepsMin int
	// countMax bounds the number of gaps. The least recently used one is forgotten first.
	countMax int

	mu sync.Mutex
	// sorted holds disjoint gaps in key order.
	sorted []gap
	// uses counts the gaps that were found or added.
	uses uint64
}

// firstEndingAfter returns the index of the first gap that ends after key. The caller must hold the lock.
func (s *gapSet) firstEndingAfter(key []byte) int {
	return sort.Search(len(s.sorted), func(i int) bool { return bytes.Compare(s.sorted[i].end, key) > 0 })
}

// overlapping returns the range of the indexes of the gaps that overlap r. The caller must hold the lock.
func (s *gapSet) overlapping(r keyRange) (from, to int) {
	from = s.firstEndingAfter(r.start)
	rest := s.sorted[from:]
	return from, from + sort.Search(len(rest), func(i int) bool { return bytes.Compare(rest[i].start, r.end) >= 0 })
}

// find returns the first gap, or in reverse the last, that overlaps r and holds as of the given time. It
// returns the zero gap if there is none.
func (s *gapSet) find(r keyRange, asOf uint64, reverse bool) gap {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, to := s.overlapping(r)
	for n := range to - from {
		g := &s.sorted[from+n]
		if reverse {
			g = &s.sorted[to-1-n]
		}
		if g.since > asOf {
			continue
		}
		s.uses++
		g.usedAt = s.uses
		g.cuts = 0
		return *g
	}
	return gap{}
}

// add remembers a gap, which replaces the parts of others that it overlaps. It copies the bounds.
func (s *gapSet) add(r keyRange, since uint64) {
	if bytes.Compare(r.start, r.end) >= 0 {
		return
	}
	r = keyRange{start: bytes.Clone(r.start), end: bytes.Clone(r.end)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uses++
	s.replace(r, gap{keyRange: r, since: since, usedAt: s.uses})
}

// replace cuts r out of all gaps, and inserts the given ones in its place. It retains the bounds of r. The
// caller must hold the lock.
func (s *gapSet) replace(r keyRange, inserted ...gap) {
	from, to := s.overlapping(r)
	if from < to {
		before, after := s.sorted[from], s.sorted[to-1]
		before.end, after.start = r.start, r.end
		inserted = slices.Concat(before.remainder(), inserted, after.remainder())
	}
	s.sorted = slices.Replace(s.sorted, from, to, inserted...)
	for len(s.sorted) > s.countMax {
		oldest := slices.MinFunc(s.sorted, func(a, b gap) int { return cmp.Compare(a.usedAt, b.usedAt) })
		i := s.firstEndingAfter(oldest.start)
		s.sorted = slices.Delete(s.sorted, i, i+1)
	}
}

// remainder returns a gap that has just been cut, unless it is empty or has been cut too often.
func (g gap) remainder() []gap {
	g.cuts++
	if g.cuts > gapCuts || bytes.Compare(g.start, g.end) >= 0 {
		return nil
	}
	return []gap{g}
}

// update cuts the keys that a committed batch has put out of the gaps.
func (s *gapSet) update(batch []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := batchrepr.Read(batch); len(r) > 0 && len(s.sorted) > 0; {
		kind, key, _, _, _ := r.Next() // Pebble has just applied the batch, so it is valid
		if kind != pebble.InternalKeyKindSet {
			continue
		}
		if i := s.firstEndingAfter(key); i < len(s.sorted) && bytes.Compare(s.sorted[i].start, key) <= 0 {
			s.replace(keyRange{start: bytes.Clone(key), end: slices.Concat(key, []byte{0})})
		}
	}
}

// clear forgets all gaps.
func (s *gapSet) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sorted = nil
}
