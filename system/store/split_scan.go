package store

import (
	"bytes"
	"math"
	"math/bits"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/region"
)

// sizeScan is a scan of a region's data, which may span several turns. Concurrent writes are added
// to the result, even if the scan also counted them.
type sizeScan struct {
	// version is the region's version. The scan starts over if it changes.
	version uint64
	// before is the peer's state when the scan began.
	before sizeState
	// credit is the number of bytes that the scan may read in addition to the store's budget; see
	// scanPace.
	credit int
	// next is the user key at which the scan resumes.
	next []byte
	// bytes is the size of the keys and values read so far.
	bytes uint64
	// keys counts the keys read so far. All records of a transactional key count as one.
	keys uint64
	// classes counts the pairs read so far by their sizes.
	classes sizeClasses
	// splitCandidates holds possible split keys, in ascending order.
	splitCandidates []splitCandidate
	// candidatesMax limits splitCandidates. Beyond it, every other one is dropped and the spacing
	// doubles.
	candidatesMax int
	// spacingBytes is the amount of data after which the next key becomes a candidate.
	spacingBytes uint64
	// spacingKeys is like spacingBytes, in keys. Reaching either one suffices.
	spacingKeys uint64
	// last is the last key read, whether or not it is a candidate.
	last splitCandidate
	// mayMissKeys is set once a key other than the last one read has been written during the scan.
	mayMissKeys bool
}

// sizeClasses counts pairs by the number of bits in their sizes.
type sizeClasses [33]uint64

// largestPairs describes the fewest pairs that hold some amount of data.
type largestPairs struct {
	count uint64
	// bytesMin is a lower bound on the size of each.
	bytesMin uint64
}

// largest returns the fewest pairs that hold the given number of bytes. They may hold up to twice
// as many.
func (c *sizeClasses) largest(bytes uint64) (l largestPairs) {
	for class := len(c) - 1; class > 0 && bytes > 0; class-- {
		l.bytesMin = 1 << (class - 1)
		taken := min(c[class], (bytes+l.bytesMin-1)/l.bytesMin)
		l.count += taken
		bytes -= min(bytes, taken*l.bytesMin)
	}
	return l
}

// splitCandidate is a possible split key, with the size and the number of the region's keys before
// it.
type splitCandidate struct {
	key         []byte
	bytes, keys uint64
}

const (
	// candidatesPerRegion is the approximate number of split candidates in a region at the split
	// limit.
	candidatesPerRegion = 32
	// scanOverhead is the per-pair overhead, in bytes, charged to the scan budget.
	scanOverhead = 64
)

// scanSize starts or continues a scan of p's region within its credit and the tick's budget. It
// reports whether the scan is complete.
func (s *splits) scanSize(p *peer) bool {
	version := p.region.GetRegionEpoch().GetVersion()
	scan := p.size.scan
	if scan == nil || scan.version != version {
		scan = &sizeScan{
			version: version,
			before: sizeState{
				bytes: p.size.bytes, keys: p.size.keys, deleted: p.size.deleted, shrinks: p.size.shrinks,
			},
			next:          p.region.GetStartKey(),
			candidatesMax: s.cfg.SplitCandidatesMax,
			spacingBytes:  candidateSpacing(s.cfg.RegionSplitBytes),
			spacingKeys:   candidateSpacing(s.cfg.RegionSplitKeys),
		}
		if p.size.splitRequested {
			scan.spacingBytes = min(scan.spacingBytes, candidateSpacing(p.size.bytes))
		}
		p.size.scan = scan
	}

	lo, hi := engine.DataRange(scan.next, p.region.GetEndKey())
	done := true
	err := s.eng.ReadSizes(lo, hi, func(k []byte, valueBytes, readBytes int) bool {
		budget := &s.budget
		if scan.credit > 0 {
			budget = &scan.credit
		}
		if *budget <= 0 {
			scan.next = append([]byte(nil), engine.UserKey(k)...)
			done = false
			return false
		}
		s.meter.onSizeScanned(p, len(k)+readBytes)
		*budget -= len(k) + readBytes + scanOverhead
		scan.add(s.cfg.splitKeyFor(engine.UserKey(k)), len(engine.UserKey(k))+valueBytes)
		return true
	})
	if err != nil {
		p.size.scan = nil
		s.quarantines.handleReadError(p, err)
		return false
	}
	if done {
		s.finishScan(&p.size)
	}
	return done
}

// finishScan replaces an estimate by the result of its scan.
func (s *splits) finishScan(size *sizeState) {
	scan := size.scan
	size.scan = nil
	size.known = true
	size.partial = false
	size.expired = false
	size.scannedBytes = scan.bytes
	size.scannedKeys = scan.keys
	size.soleKey = nil
	if scan.keys == 1 && !scan.mayMissKeys {
		size.soleKey = scan.last.key
	}
	// Keep the writes that were applied during the scan.
	size.bytes = size.scannedBytes + size.bytes - scan.before.bytes
	size.keys = size.scannedKeys + size.keys - scan.before.keys
	size.deleted -= scan.before.deleted
	size.shrinks -= scan.before.shrinks
	size.restUntil = s.ticks + scan.keys/keysPerRestTick
	size.largest = scan.classes.largest(scan.bytes / deletedDivisor)
	if len(size.cuts) == 0 {
		size.cutsTick = s.ticks
	}
	size.cuts = scan.splitKeys(s.cfg.RegionSplitBytes, s.cfg.RegionSplitKeys)
	if size.splitRequested && len(size.cuts) == 0 {
		// Use the region's own size as the limit, which yields two halves.
		size.cuts = scan.splitKeys(scan.bytes, 0)
	}
	size.splitRequested = false
}

// candidateSpacing returns the distance between split candidates for a split limit. If the limit is
// disabled, the distance is never reached.
func candidateSpacing(bound uint64) uint64 {
	if bound == 0 {
		return math.MaxUint64
	}
	return bound/candidatesPerRegion + 1
}

// add adds a pair to the scan. Records of the same key are never separated by a split candidate.
func (s *sizeScan) add(key []byte, size int) {
	s.classes[bits.Len32(uint32(size))]++
	if s.keys > 0 && bytes.Equal(key, s.last.key) {
		s.bytes += uint64(size)
		return
	}
	s.last = splitCandidate{key: append(s.last.key[:0], key...), bytes: s.bytes, keys: s.keys}

	before := splitCandidate{}
	if n := len(s.splitCandidates); n > 0 {
		before = s.splitCandidates[n-1]
	}
	far := s.bytes-before.bytes >= s.spacingBytes || s.keys-before.keys >= s.spacingKeys
	if s.keys > 0 && (far || uint64(size) >= s.spacingBytes) {
		s.splitCandidates = append(s.splitCandidates, splitCandidate{
			key:   append([]byte(nil), key...),
			bytes: s.bytes,
			keys:  s.keys,
		})
	}
	if len(s.splitCandidates) > s.candidatesMax {
		s.spacingBytes = 2 * s.spacingBytes
		s.spacingKeys = 2 * s.spacingKeys
		for i := range len(s.splitCandidates) / 2 {
			s.splitCandidates[i] = s.splitCandidates[2*i+1]
		}
		s.splitCandidates = s.splitCandidates[:len(s.splitCandidates)/2]
	}
	s.bytes += uint64(size)
	s.keys++
}

// splitKeys returns the split keys for a region, or nil if it is within both limits. Each part is
// about half of the limit that is exceeded most.
func (s *sizeScan) splitKeys(boundBytes, boundKeys uint64) []splitCandidate {
	if s.keys < 2 {
		return nil
	}

	// offset returns a candidate's position in the unit of the limit that is exceeded most.
	offset := func(m splitCandidate) uint64 { return m.bytes }
	total := s.bytes
	parts := numSplitParts(s.bytes, boundBytes)
	if n := numSplitParts(s.keys, boundKeys); n > parts {
		offset = func(m splitCandidate) uint64 { return m.keys }
		total = s.keys
		parts = n
	}
	// The last key is always a candidate, because its value may be larger than all others combined.
	marks := append(slices.Clip(s.splitCandidates), s.last)
	var cuts []splitCandidate
	nearest := 0
	// For each ideal cut, take the nearest candidate. Several cuts may share one.
	for i := uint64(1); i < parts; i++ {
		want := total * i / parts
		distance := func(m splitCandidate) uint64 { return absDiff(offset(m), want) }
		for nearest+1 < len(marks) && distance(marks[nearest+1]) <= distance(marks[nearest]) {
			nearest++
		}
		if n := len(cuts); n == 0 || string(cuts[n-1].key) < string(marks[nearest].key) {
			cuts = append(cuts, marks[nearest])
		}
	}
	return cuts
}

// numSplitParts returns the number of parts into which to split size n, or 1 if n is below bound or
// bound is 0.
func numSplitParts(n, bound uint64) uint64 {
	if !reachesLimit(n, bound) {
		return 1
	}
	parts := (2*n + bound/2) / bound // n divided by half of bound, rounded
	return min(max(2, parts), region.SplitKeysMax+1)
}

func absDiff(a, b uint64) uint64 { return max(a, b) - min(a, b) }
