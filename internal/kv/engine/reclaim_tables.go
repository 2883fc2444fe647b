package engine

import (
	"bytes"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"
)

// Overwritten and deleted values disappear when the tables of the upper levels are merged into the
// bottom level. A pass merges a span of keys only if the upper levels may supersede a large enough
// share of it. Afterward the span has no upper tables, so each committed entry pays for rewriting a
// bounded number of others, once. Pebble keeps the upper levels of a large store near a ninth of
// the bottom level, so a store that merely becomes idle is not rewritten.

// A span is compacted if at least 1/idleDivisor of it may be garbage, or 1/lowSpaceDivisor if the
// disk is nearly full.
const (
	idleDivisor     = 4
	lowSpaceDivisor = 16
)

// span is the key range from the start of one table of the bottom level to the start of the next.
type span struct {
	// start is the inclusive lower bound of the keys that the span's tables hold.
	start []byte
	// last is their inclusive upper bound.
	last []byte
	// bytes is the size of the bottom table, including its values in blob files.
	bytes float64
	// tableBytes is the size without those values.
	tableBytes float64
	// entries is the number of entries in the bottom table.
	entries float64
	// garbage is the number of bytes that the upper levels may supersede, or 0 if they do not
	// overlap the span.
	garbage float64
	// rangeDeleted is the part of garbage that range deletions cover.
	rangeDeleted float64
}

// findSpans returns the spans of the tables in levels, in key order. If the bottom level is empty,
// it returns a single span.
func findSpans(levels [][]table) []span {
	bottom := levels[len(levels)-1]
	upper := slices.Concat(levels[:len(levels)-1]...)
	spans := make([]span, max(len(bottom), 1))
	for i, t := range bottom {
		spans[i] = span{
			start:      t.Smallest.UserKey,
			last:       t.Largest.UserKey,
			bytes:      float64(t.bytes),
			tableBytes: float64(t.Size),
			entries:    float64(t.TableStats.NumEntries),
		}
	}
	// The first span starts at the lowest key, so that every key belongs to a span.
	spans[0].start = markerKey
	spanOf := func(key []byte) int {
		return sort.Search(len(spans), func(i int) bool { return bytes.Compare(spans[i].start, key) > 0 }) - 1
	}
	for _, t := range upper {
		first := spanOf(t.Smallest.UserKey)
		last := spanOf(t.Largest.UserKey)
		if first < last && bytes.Compare(spans[first].last, t.Smallest.UserKey) < 0 {
			first++ // the table starts after the keys of that span
		}
		if bytes.Compare(spans[last].last, t.Largest.UserKey) < 0 {
			spans[last].last = t.Largest.UserKey
		}
		addGarbage(spans[first:last+1], t)
	}
	return spans
}

// addGarbage distributes the garbage that an upper table may cause over the spans that it overlaps.
// Each of its entries may supersede one of the same size or one of the spans' average size.
func addGarbage(spans []span, t table) {
	var size, tableBytes, entries float64
	for _, s := range spans {
		tableBytes += s.tableBytes
		size += s.bytes
		entries += s.entries
	}
	garbage := float64(t.bytes)
	if entries > 0 { // Pebble loads the statistics in the background
		garbage = max(garbage, float64(t.TableStats.NumEntries)*size/entries)
	}
	// Pebble's estimate for range deletions omits the values in blob files.
	// The outer conversion prevents a fused operation, whose rounding depends on the processor.
	rangeDeleted := float64(float64(t.TableStats.RangeDeletionsBytesEstimate) * max(1, size/max(tableBytes, 1)))
	// Each span gets a share in proportion to its size, plus one byte so that an empty span counts.
	for i := range spans {
		share := (spans[i].bytes + 1) / (size + float64(len(spans)))
		spans[i].garbage += float64(share * (garbage + rangeDeleted))
		spans[i].rangeDeleted += float64(share * rangeDeleted)
	}
}

// end returns a bound for Pebble's Compact, which must be greater than the start.
func (s span) end() []byte { return append(slices.Clone(s.last), 0) }

// dataEntryBytes returns the average size of an entry in the tables, or 0 if there are none.
func dataEntryBytes(levels [][]table) int64 {
	var size, entries uint64
	for _, t := range slices.Concat(levels...) {
		if t.TableStats.NumEntries > 0 && bytes.Compare(t.Largest.UserKey, []byte{spaceData}) >= 0 {
			size += t.bytes
			entries += t.TableStats.NumEntries
		}
	}
	return int64(size / max(entries, 1))
}

// Pebble schedules compactions by the sizes of tables, and findSpans estimates garbage from average
// sizes. Both miss a few small writes that have superseded large values. A survey therefore measures the
// garbage. It reads the keys and the lengths of the values, one stretch of user data after another, and
// compares what is live with what the iterator had to pass. It compacts a stretch that has much garbage, so
// that each rewritten byte frees at least half a byte. That is cheap enough for a busy engine.

const (
	// stretchBytes is the approximate size of the live and the superseded pairs in a stretch.
	stretchBytes = 64 << 20
	// A stretch is compacted if 1/surveyDivisor of it is garbage.
	surveyDivisor = 3
	// A pass may read surveyPairsPerPass pairs, and surveyPairsPerWrite more for each write since the last one.
	surveyPairsPerPass  = 200_000
	surveyPairsPerWrite = 4
	// statsInterval is the number of live pairs after which the size of a stretch is checked.
	statsInterval = 64
)

// survey is the progress of the rounds over all user data. The zero value starts a round.
type survey struct {
	// next is the start of the next stretch, or nil between two rounds.
	next []byte
	// isThorough is set if the last round had no error, and no pass of a busy engine, which
	// tolerates more garbage. A thorough round is repeated only after new writes.
	isThorough bool
	// opsAtRound and opsAtPass are engineLog.dataOps at the start of the last round and of the last pass.
	opsAtRound, opsAtPass int64
	// credit is the number of pairs that may be read. A stretch is always finished, so it can be negative.
	credit int64
}

// stretch is the result of measuring a range of keys.
type stretch struct {
	// end is the first key after the range, or nil at the end of the user data.
	end []byte
	// pairs and storedBytes include superseded pairs and deletions, unlike liveBytes.
	pairs, storedBytes, liveBytes uint64
}

// continueSurvey measures and compacts stretches until the credit is used up or the round ends. The caller
// must hold r.running.
func (r *reclaimer) continueSurvey(p pass) error {
	s := &r.survey
	ops := r.log.dataOps.Load()
	s.credit = min(s.credit, 0) + surveyPairsPerPass + surveyPairsPerWrite*(ops-s.opsAtPass)
	s.opsAtPass = ops
	first, end := DataRange(nil, nil)
	if s.next == nil && (!s.isThorough || ops != s.opsAtRound) {
		s.next = first
		s.opsAtRound = ops
		s.isThorough = true
	}

	// The memtables of a busy engine lose their garbage without help.
	garbageMin := uint64(r.log.sizes.IdleBytes)
	if p.busy {
		garbageMin = 2 * r.fs.memTableBytes
	}
	for s.next != nil && s.credit > 0 && r.ctx.Err() == nil && r.shouldCompact(p) {
		surveyed := span{start: s.next, last: end}
		found, err := measureStretch(r.db, s.next, end)
		s.next = found.end
		s.credit -= int64(found.pairs)
		if found.end != nil {
			surveyed.last = found.end
		}
		if err == nil && found.storedBytes >= found.liveBytes+max(garbageMin, found.storedBytes/surveyDivisor) {
			err = r.compact(surveyed)
		}
		s.isThorough = s.isThorough && !p.busy && err == nil
		if err != nil {
			// As after a span that has failed, shouldCompact waits for a change.
			r.failure = &failedPass{tableBytes: r.tableBytes(), freeBytes: r.fs.freeBytes()}
			return err
		}
	}
	return nil
}

// measureStretch measures the first stretch in [start, end). It reads no blob file, and may miss pairs that a
// range deletion covers.
func measureStretch(db database, start, end []byte) (found stretch, err error) {
	it, err := db.(pebble.Reader).NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return found, err
	}
	update := func() {
		passed := it.Stats().InternalStats
		found.pairs = passed.PointCount
		found.storedBytes = passed.KeyBytes + passed.ValueBytes + passed.SeparatedPointValue.ValueBytes
	}
	for ok, live := it.First(), 1; ok; ok, live = it.Next(), live+1 {
		value := it.LazyValue()
		found.liveBytes += uint64(len(it.Key()) + value.Len())
		if live%statsInterval != 0 {
			continue
		}
		if update(); found.storedBytes >= stretchBytes {
			found.end = bytes.Clone(it.Key())
			break
		}
	}
	update()
	return found, it.Close()
}
