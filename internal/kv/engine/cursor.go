package engine

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sort"
	"sync" //tidy:sync commits and reads run concurrently on a real disk

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// SeekSteps is the approximate cost of a seek or a point read, in the unit of [Cursor.Steps].
const SeekSteps = 4

// CursorOptions selects the pairs of a [Cursor].
type CursorOptions struct {
	// Start and End are the bounds, as for Engine.Scan.
	Start, End []byte
	// Reverse selects descending order.
	Reverse bool
	// Sparse lets the cursor omit pairs that an earlier sparse cursor has passed without Keep, unless they
	// were put again; see gapSet. All sparse cursors of an engine must thus agree on which pairs are of use.
	// Nothing may be committed while one is open, and its range must have an end.
	Sparse bool
	// AsOf is the time of a sparse cursor, on a scale of the caller's choice; see Cursor.UselessSince.
	AsOf uint64
}

// Cursor moves over a range of pairs in one direction. It reads a value only on request, and counts its
// work. It does not find Raft entries. A cursor that reads a corrupt block ends early, and Close returns the
// error. Any other disk error panics.
type Cursor struct {
	eng  *Engine
	opts CursorOptions
	it   iterator
	// started is set after the first move, and valid while the cursor is at a pair.
	started, valid bool
	steps          int
	// err is the first *CorruptError.
	err error

	// ahead is the next gap on the cursor's way, or zero.
	ahead gap
	// run describes the pairs since the last one that was kept.
	run uselessRun

	// upper is the exclusive upper bound of the keys that a reverse cursor has not reached yet.
	upper []byte
	// listed holds the keys that a reverse cursor has yet to reach, if Pebble cannot read them in
	// reverse. It is otherwise nil; see listRest.
	listed [][]byte
}

// uselessRun is a sequence of pairs that a cursor has passed without Keep. A long one becomes a
// gap.
type uselessRun struct {
	// bound is the key at which the cursor entered the run: its start, or in reverse its end.
	bound []byte
	// firstStep is the cursor's number of steps at that bound.
	firstStep int
	// since is the lowest CursorOptions.AsOf for which all pairs of the run are useless.
	since uint64
}

// NewCursor returns a cursor that is before its first pair. The caller must close it.
func (e *Engine) NewCursor(opts CursorOptions) *Cursor {
	opts.Start, opts.End = iterBounds(opts.Start, opts.End)
	c := &Cursor{eng: e, opts: opts}
	c.run.bound = bytes.Clone(c.origin())
	c.open()
	return c
}

// open creates the iterator.
func (c *Cursor) open() {
	it, err := c.eng.db.(pebble.Reader).NewIter(&pebble.IterOptions{
		LowerBound: c.opts.Start,
		UpperBound: c.opts.End,
		// Pebble also calls this for the deleted keys that it hides.
		SkipPoint: func([]byte) bool {
			c.steps++
			return false
		},
	})
	PanicIfFailed(err, "open a cursor")
	c.it = it
}

// origin returns the bound at which the cursor starts.
func (c *Cursor) origin() []byte {
	if c.opts.Reverse {
		return c.opts.End
	}
	return c.opts.Start
}

// Next moves to the next pair, and reports whether there is one. It must not be called after a move has
// returned false.
func (c *Cursor) Next() bool {
	switch {
	case !c.started:
		return c.Seek(c.origin())
	case !c.opts.Reverse:
		return c.arrive(c.it.NextWithLimit(c.ahead.start))
	}
	c.upper = append(c.upper[:0], c.Key()...)
	if c.listed != nil {
		return c.arrive(c.seekListed())
	}
	return c.arrive(c.it.PrevWithLimit(c.ahead.end))
}

// Seek is like Next, but moves to the first pair at or after key, or in reverse to the last pair before key.
// That pair must lie ahead of the cursor.
func (c *Cursor) Seek(key []byte) bool {
	c.started = true
	return c.arrive(c.seek(key))
}

// Find moves to the first pair in [start, end), and reports whether there is one. Calls may have any order,
// but ascending ones are cheapest. The cursor must be neither reverse nor sparse. The error is a
// *CorruptError, which Close returns too.
func (c *Cursor) Find(start, end []byte) (found bool, err error) {
	c.started = true
	c.steps += SeekSteps
	found = c.arrive(c.it.SeekGEWithLimit(start, end)) && bytes.Compare(c.Key(), end) < 0
	return found, c.err
}

// seek starts the move of Seek, which may pause at the next gap.
func (c *Cursor) seek(key []byte) pebble.IterValidityState {
	c.steps += SeekSteps
	if !c.opts.Reverse {
		c.lookAhead(keyRange{start: key, end: c.opts.End})
		return c.it.SeekGEWithLimit(key, c.ahead.start)
	}
	c.upper = append(c.upper[:0], key...)
	c.lookAhead(keyRange{start: c.opts.Start, end: key})
	switch {
	case c.listed != nil:
		return c.seekListed()
	case key == nil && c.it.Last(): // the range has no end
		return pebble.IterValid
	case key == nil:
		return pebble.IterExhausted
	}
	return c.it.SeekLTWithLimit(key, c.ahead.end)
}

// lookAhead finds the next gap in the rest of the cursor's range.
func (c *Cursor) lookAhead(rest keyRange) {
	if c.opts.Sparse {
		c.ahead = c.eng.gaps.find(rest, c.opts.AsOf, c.opts.Reverse)
	}
}

// arrive completes a move of the iterator by jumping over gaps. It reports whether the cursor is at a pair.
func (c *Cursor) arrive(state pebble.IterValidityState) bool {
	for c.ahead.end != nil && c.hasReachedGap(state) {
		c.UselessSince(c.ahead.since)
		beyond := c.ahead.end
		if c.opts.Reverse {
			beyond = c.ahead.start
		}
		state = c.seek(beyond)
	}
	if state == pebble.IterExhausted {
		c.fail(c.it.Error())
		if c.opts.Reverse && c.listed == nil && c.failedOutside() {
			c.listRest()
			return c.arrive(c.seekListed())
		}
	}
	c.valid = state == pebble.IterValid && c.err == nil
	return c.valid
}

// hasReachedGap reports whether the iterator is in or beyond the next gap. Pebble may ignore a limit.
func (c *Cursor) hasReachedGap(state pebble.IterValidityState) bool {
	switch {
	case state != pebble.IterValid:
		return state == pebble.IterAtLimit
	case c.opts.Reverse:
		return bytes.Compare(c.Key(), c.ahead.end) < 0
	}
	return bytes.Compare(c.Key(), c.ahead.start) >= 0
}

// fail records an error of the iterator, which may be nil.
func (c *Cursor) fail(err error) {
	if err != nil && c.err == nil {
		c.err = corruptionOrPanic(err, "scan from %x", c.opts.Start)
	}
}

// failedOutside reports whether the cursor has read a corrupt block that lies outside its range.
func (c *Cursor) failedOutside() bool {
	bad, isCorrupt := errors.AsType[*CorruptError](c.err)
	return isCorrupt && bad.Damage.Known() && !c.eng.Affects(bad.Damage, c.opts.Start, c.opts.End)
}

// listRest reads the remaining keys of a reverse cursor in ascending order: usually a few, and at most one
// region. At the end of a reverse scan, Pebble reads the block before the start, even if that block is corrupt
// and was excised.
func (c *Cursor) listRest() {
	_ = c.it.Close() // it returns the same error
	c.open()
	c.listed = [][]byte{}
	c.err = scan(c.eng.db, c.opts.Start, c.upper, func(key, _ []byte) bool {
		c.listed = append(c.listed, bytes.Clone(key))
		return true
	})
}

// seekListed moves the iterator to the last listed key below c.upper.
func (c *Cursor) seekListed() pebble.IterValidityState {
	below, _ := slices.BinarySearchFunc(c.listed, c.upper, bytes.Compare)
	if below == 0 {
		return pebble.IterExhausted
	}
	return c.it.SeekGEWithLimit(c.listed[below-1], nil)
}

// Key returns the key of the current pair. It is valid until the cursor moves.
func (c *Cursor) Key() []byte { return c.it.Key() }

// Value returns the value of the current pair, or a *CorruptError. It is valid until the cursor moves.
func (c *Cursor) Value() ([]byte, error) {
	value, err := c.it.ValueAndErr()
	c.fail(err)
	return value, c.err
}

// Steps returns the cursor's work so far: one step for each key that it has read, including deleted ones,
// and SeekSteps for each seek.
func (c *Cursor) Steps() int { return c.steps }

// Keep declares that the current pair is of use, so that later sparse cursors must not omit it.
func (c *Cursor) Keep() {
	key := c.Key()
	if c.isRunLong() {
		passed := keyRange{start: c.run.bound, end: key}
		if c.opts.Reverse {
			passed = keyRange{start: slices.Concat(key, []byte{0}), end: c.run.bound}
		}
		c.eng.gaps.add(passed, c.run.since)
	}
	c.run = uselessRun{bound: append(c.run.bound[:0], key...), firstStep: c.steps}
	if !c.opts.Reverse {
		c.run.bound = append(c.run.bound, 0)
	}
}

// UselessSince declares that the current pair is of use to cursors whose AsOf is less than t.
func (c *Cursor) UselessSince(t uint64) { c.run.since = max(c.run.since, t) }

// isRunLong reports whether the pairs since the last one that was kept should become a gap.
func (c *Cursor) isRunLong() bool {
	return c.opts.Sparse && c.err == nil && c.steps-c.run.firstStep >= c.eng.gaps.stepsMin
}

// Close releases the cursor, and returns a *CorruptError if it has read a corrupt block. The current pair, if
// there is one, counts as kept.
func (c *Cursor) Close() error {
	switch {
	case c.it.Error() != nil || !c.isRunLong():
	case c.valid:
		c.Keep()
	case c.opts.Reverse:
		c.eng.gaps.add(keyRange{start: c.opts.Start, end: c.run.bound}, c.run.since)
	default:
		c.eng.gaps.add(keyRange{start: c.run.bound, end: c.opts.End}, c.run.since)
	}
	c.fail(c.it.Close())
	return c.err
}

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
	// since is the lowest CursorOptions.AsOf for which all pairs in the range are useless.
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
		kind, key, _ := nextPebbleOp(&r)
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
