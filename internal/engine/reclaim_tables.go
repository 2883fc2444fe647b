package engine

import (
	"bytes"
	"slices"
	"sort"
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
	// rangeDeleted is the part of it that range deletions cover.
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
	rangeDeleted := float64(t.TableStats.RangeDeletionsBytesEstimate) * max(1, size/max(tableBytes, 1))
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
