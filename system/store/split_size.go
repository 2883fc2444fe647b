package store

import (
	"bytes"
	"math"

	"ordeal/internal/engine"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
)

// sizeState is what a peer knows of the size of its region. Every write adds to it, even if it replaces a value; a scan
// of the data makes it exact again. Scans are expensive, so there is one only if the writes since the last one may make
// a difference; see due.
type sizeState struct {
	// bytes of keys and values, and keys: as of the last scan, plus everything that was written since.
	bytes, keys uint64
	// known says that the region was scanned since its range has changed, and scannedBytes and scannedKeys what was
	// found; deleted counts the deletions since.
	known        bool
	scannedBytes uint64
	// partial says that the store was restarted since the last scan: bytes and keys are only what was written after
	// that.
	partial     bool
	scannedKeys uint64
	deleted     uint64
	// scan is a scan in progress.
	scan *sizeScan
	// cuts are the keys to split at, if the last scan found too much.
	cuts [][]byte
	// splitRequested says that PD wants the region split in two, whatever its size.
	splitRequested bool
	// asked is the tick at which PD was last asked for ids. Only one split is in progress at a time.
	asked uint64
	// small counts the checks in a row at which the region was small, and smallBytes is its size at the first of them.
	// The region is not merged before the tick mergeAfter. See merge_check.go.
	small      int
	smallBytes uint64
	mergeAfter uint64
	// mergeChecked says that a small region has looked for a neighbour to merge with since it was last written to.
	mergeChecked bool
}

// grow adds what an operation wrote. Only a scan tells how much a deleted range held.
func (z *sizeState) grow(op *ordealpb.Op) {
	z.mergeChecked = false
	switch op.GetKind() {
	case ordealpb.Op_DELETE_RANGE:
		z.known, z.scan = false, nil
		return
	case ordealpb.Op_DELETE, ordealpb.Op_COMPARE_AND_DELETE:
		z.deleted++
	case ordealpb.Op_BATCH_PUT:
		z.keys += uint64(len(op.GetPairs()))
	default:
		z.keys++
	}
	z.bytes += uint64(opSize(op) - len(op.GetExpect()))
}

// share estimates the size of one of so many parts of the region, until it is scanned.
func (z *sizeState) share(parts uint64) sizeState {
	return sizeState{bytes: z.bytes / parts, keys: z.keys / parts, partial: z.partial}
}

// reportedBytes is what PD is told: the estimated size, at least 1 byte, or 0 if a scan has to come first.
func (z *sizeState) reportedBytes(c *Config) (bytes, keys uint64) {
	if z.partial && c.measures() {
		return 0, 0
	}
	return max(z.bytes, 1), z.keys
}

// rescanBytes is how many bytes must be written to a region before it is scanned again for its size, however small it
// is.
const rescanBytes = 4096

// rescanPart: a region beyond a bound is scanned again when another 1/rescanPart of that bound was written.
const rescanPart = 8

// due says whether the data must be scanned to decide about a split or a merge.
func (z *sizeState) due(c *Config) bool {
	if z.splitRequested {
		return true
	}
	if !c.measures() {
		return false
	}
	if !z.known {
		return true
	}
	bytes, keys := z.bytes-z.scannedBytes, z.keys-z.scannedKeys
	if c.MeasureSizes && (bytes > max(z.scannedBytes, rescanBytes) || z.deleted > 0 && z.deleted >= z.scannedKeys/4) {
		return true // half of the estimate may be gone
	}
	if over(z.bytes, c.RegionSplitBytes) && bytes >= c.RegionSplitBytes/rescanPart && bytes > 0 {
		return true
	}
	if over(z.keys, c.RegionSplitKeys) && keys >= c.RegionSplitKeys/rescanPart && keys > 0 {
		return true
	}
	if !c.merges() {
		return false
	}
	// Deletions and overwritten values may leave so little that the region should be merged.
	return z.deleted > 0 && z.deleted >= z.scannedKeys/4 ||
		z.scannedBytes <= 2*c.RegionMergeBytes && c.RegionMergeBytes > 0 && bytes > c.RegionMergeBytes
}

// unsettled says whether the size calls for more work even if nothing more is written.
func (z *sizeState) unsettled(c *Config) bool {
	return z.scan != nil || len(z.cuts) > 0 || z.due(c) || (c.merges() && z.isSmall(c) && !z.mergeChecked)
}

// over says whether n has reached a bound, if there is one.
func over(n, bound uint64) bool { return bound > 0 && n >= bound }

func (c *Config) splits() bool { return c.RegionSplitBytes > 0 || c.RegionSplitKeys > 0 }

// measures says whether leaders measure the sizes of their regions.
func (c *Config) measures() bool { return c.splits() || c.merges() || c.MeasureSizes }

// sizeScan is a scan of all data of a region, over several turns if there is much. What is written meanwhile is added
// to the result, even if the scan has seen it too.
type sizeScan struct {
	version uint64
	// before is the peer's state when the scan began.
	before      sizeState
	next        []byte
	bytes, keys uint64
	// splitCandidates are keys at which the region could be split, with the size of what lies to the left of them.
	splitCandidates []mark
	// grainBytes and grainKeys are the least distance between two marks.
	grainBytes, grainKeys uint64
	last                  mark
}

type mark struct {
	key         []byte
	bytes, keys uint64
}

const (
	// marksPerPart is about how many marks a region has that is large enough to be split.
	marksPerPart = 32
	// marksMax bounds the marks of one scan. Beyond it every other mark is dropped.
	marksMax = 1024
	// scanOverhead is charged to the budget of a scan for each pair, beside its bytes.
	scanOverhead = 64
)

// tick lets this tick scan its share.
func (s *splits) tick() { s.budget = s.cfg.SplitCheckBytesPerTick }

// scanSize begins or continues a scan of the data of p's region, within the tick's budget. It returns whether the size
// is known.
func (s *splits) scanSize(p *peer) bool {
	version := p.region.GetRegionEpoch().GetVersion()
	l := p.size.scan
	if l == nil || l.version != version {
		l = &sizeScan{
			version: version, before: sizeState{bytes: p.size.bytes, keys: p.size.keys, deleted: p.size.deleted},
			next:       p.region.GetStartKey(),
			grainBytes: grain(s.cfg.RegionSplitBytes), grainKeys: grain(s.cfg.RegionSplitKeys),
		}
		if p.size.splitRequested {
			l.grainBytes = min(l.grainBytes, grain(p.size.bytes))
		}
		p.size.scan = l
	}
	lo, hi := engine.DataRange(l.next, p.region.GetEndKey())
	done := true
	err := s.eng.ReadRange(lo, hi, func(k, v []byte) bool {
		if s.budget <= 0 {
			l.next, done = append([]byte(nil), engine.UserKey(k)...), false
			return false
		}
		s.budget -= len(k) + len(v) + scanOverhead
		l.see(s.cfg.sizeKey(engine.UserKey(k)), len(engine.UserKey(k))+len(v))
		return true
	})
	if err != nil {
		p.size.scan = nil
		s.quarantines.readFailed(p, err)
		return false
	}
	if !done {
		return false
	}
	z := &p.size
	z.scan, z.known, z.partial = nil, true, false
	z.scannedBytes, z.scannedKeys = l.bytes, l.keys
	z.bytes, z.keys = z.scannedBytes+z.bytes-l.before.bytes, z.scannedKeys+z.keys-l.before.keys
	z.deleted -= l.before.deleted
	z.cuts = l.cuts(s.cfg.RegionSplitBytes, s.cfg.RegionSplitKeys)
	if z.splitRequested && len(z.cuts) == 0 {
		z.cuts = l.cuts(l.bytes, 0)
	}
	z.splitRequested = false
	return true
}

func grain(bound uint64) uint64 {
	if bound == 0 {
		return math.MaxUint64
	}
	return bound/marksPerPart + 1
}

// see adds a pair. Pairs of one key stay together.
func (l *sizeScan) see(key []byte, size int) {
	if l.keys > 0 && bytes.Equal(key, l.last.key) {
		l.bytes += uint64(size)
		return
	}
	l.last = mark{key: append(l.last.key[:0], key...), bytes: l.bytes, keys: l.keys}
	before := mark{}
	if n := len(l.splitCandidates); n > 0 {
		before = l.splitCandidates[n-1]
	}
	far := l.bytes-before.bytes >= l.grainBytes || l.keys-before.keys >= l.grainKeys
	if l.keys > 0 && (far || uint64(size) >= l.grainBytes) {
		l.splitCandidates = append(l.splitCandidates, mark{key: append([]byte(nil), key...), bytes: l.bytes, keys: l.keys})
	}
	if len(l.splitCandidates) > marksMax {
		l.grainBytes, l.grainKeys = 2*l.grainBytes, 2*l.grainKeys
		for i := range len(l.splitCandidates) / 2 {
			l.splitCandidates[i] = l.splitCandidates[2*i+1]
		}
		l.splitCandidates = l.splitCandidates[:len(l.splitCandidates)/2]
	}
	l.bytes += uint64(size)
	l.keys++
}

// cuts returns the keys at which a region should be split: none if it is within both bounds. Otherwise the parts have
// about half of the bound that it exceeds more.
func (l *sizeScan) cuts(boundBytes, boundKeys uint64) [][]byte {
	if l.keys < 2 {
		return nil
	}
	by := func(m mark) uint64 { return m.bytes }
	total, parts := l.bytes, partsOf(l.bytes, boundBytes)
	if n := partsOf(l.keys, boundKeys); n > parts {
		by = func(m mark) uint64 { return m.keys }
		total, parts = l.keys, n
	}
	// A split before the last key is always possible: its value may be larger than all others.
	marks := append(l.splitCandidates[:len(l.splitCandidates):len(l.splitCandidates)], l.last)
	var keys [][]byte
	at := 0
	for i := uint64(1); i < parts; i++ {
		want := total * i / parts
		for at+1 < len(marks) && apart(by(marks[at+1]), want) <= apart(by(marks[at]), want) {
			at++
		}
		if n := len(keys); n == 0 || string(keys[n-1]) < string(marks[at].key) {
			keys = append(keys, marks[at].key)
		}
	}
	return keys
}

// partsOf is into how many parts n is to be split for a bound, 1 if there is none or n is below it.
func partsOf(n, bound uint64) uint64 {
	if !over(n, bound) {
		return 1
	}
	return min(max(2, (2*n+bound/2)/bound), region.SplitKeysMax+1)
}

func apart(a, b uint64) uint64 { return max(a, b) - min(a, b) }

// checkSize keeps a leader's knowledge of its region's size up to date, and starts the split or the merge that follows
// from it. A scan in progress continues with every tick.
func (s *splits) checkSize(p *peer, due bool) {
	z := &p.size
	if z.scan != nil || (due && z.due(&s.cfg)) {
		s.scanSize(p)
	}
	if !due || z.scan != nil {
		return
	}
	if len(z.cuts) > 0 {
		s.splitBySize(p)
		return
	}
	s.merges.check(p)
}

// splitByOrder splits a region as PD wants it: at keys, or in the middle of its data, which have to be scanned first.
func (s *splits) splitByOrder(p *peer, keys [][]byte) {
	if len(keys) == 0 {
		// PD repeats its command until it sees the split. The keys may be known already.
		p.size.splitRequested = len(p.size.cuts) == 0
		return
	}
	if s.cfg.checkSplitKeys(keys) == nil {
		// A refusal needs no answer: PD sees in the next heartbeat that the region has not changed.
		_ = s.askSplit(p, keys, s.cfg.RightDerive, nil)
	}
}

// splitBySize asks for the split that the last scan called for, again if it did not happen.
func (s *splits) splitBySize(p *peer) {
	if p.size.asked != 0 && s.ticks < p.size.asked+pdCallTicks {
		return
	}
	if err := s.askSplit(p, p.size.cuts, s.cfg.RightDerive, nil); err.GetKeyNotInRegion() != nil {
		p.size = sizeState{mergeAfter: p.size.mergeAfter}
	}
	// After any other refusal the next check tries again.
}
