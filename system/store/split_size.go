package store

import (
	"bytes"
	"math"
	"slices"

	"ordeal/internal/engine"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
)

// sizeState is a peer's estimate of its region's size. Every write adds to the estimate, even an
// overwrite, and a scan makes it exact again. Scans are expensive, so one runs only if the writes
// since the last scan could change a decision; see isScanDue.
type sizeState struct {
	// bytes is the size of the keys and values: the result of the last scan plus all later writes.
	bytes uint64
	// keys is like bytes, for the number of keys.
	keys uint64
	// known is set if the region has been scanned since its range last changed.
	known bool
	// partial is set if the store has restarted since the last scan, so that bytes and keys cover
	// only later writes.
	partial bool
	// scannedBytes is the size that the last scan found.
	scannedBytes uint64
	// scannedKeys is the number of keys that the last scan found.
	scannedKeys uint64
	// deleted counts the deletions since that scan.
	deleted uint64
	// expired is set if the estimate is due for a scan because of its age; see expire.
	expired bool
	// scan is a scan in progress.
	scan *sizeScan
	// splitKeys holds the split keys if the last scan found the region too large.
	splitKeys [][]byte
	// splitRequested is set if PD has requested a split in half, regardless of size.
	splitRequested bool
	// idsRequestedAt is the tick of the last request for split IDs. Only one split runs at a time.
	idsRequestedAt uint64
	// smallChecks counts the consecutive checks at which the region was small; see merge_check.go.
	smallChecks int
	// smallBytes is the region's size at the first of those checks.
	smallBytes uint64
	// mergeAfter is the earliest tick at which the region may be merged.
	mergeAfter uint64
	// mergeChecked is set if a small region has searched for a merge target since its last write.
	mergeChecked bool
}

// recordOp adds an operation to the estimate. A range deletion invalidates the estimate until the
// next scan.
func (s *sizeState) recordOp(op *ordealpb.Op) {
	s.mergeChecked = false
	switch op.GetKind() {
	case ordealpb.Op_DELETE_RANGE:
		s.known = false
		s.scan = nil
		return
	case ordealpb.Op_DELETE, ordealpb.Op_COMPARE_AND_DELETE:
		s.deleted++
	case ordealpb.Op_BATCH_PUT:
		s.keys += uint64(len(op.GetPairs()))
	default:
		s.keys++
	}
	s.bytes += uint64(opSize(op) - len(op.GetExpect()))
}

// expire makes a scan due if the region has been written since the last one. It is called at every
// consistency check, which reads the whole region anyway. The other triggers count deleted keys and
// written bytes, so they miss a region that shrinks by the loss of a few large values.
func (s *sizeState) expire() { s.expired = s.bytes != s.scannedBytes }

// divide returns the estimated size of each part when the region is split evenly.
func (s *sizeState) divide(parts uint64) sizeState {
	return sizeState{bytes: s.bytes / parts, keys: s.keys / parts, partial: s.partial}
}

// reportedBytes returns the size to report to PD. It is the estimate, but at least 1 byte, because
// 0 means that the size is unknown. It is 0 if the region must be scanned first.
func (s *sizeState) reportedBytes(c *Config) (bytes, keys uint64) {
	if s.partial && c.sizeTrackingEnabled() {
		return 0, 0
	}
	return max(s.bytes, 1), s.keys
}

// rescanBytes is the minimum number of bytes written before a region's size is rescanned.
const rescanBytes = 4096

// rescanDivisor sets the rescan interval: a region over a limit is rescanned after another
// 1/rescanDivisor of that limit has been written.
const rescanDivisor = 8

// deletedDivisor triggers a rescan once the deletions reach 1/deletedDivisor of the scanned keys.
const deletedDivisor = 4

// isScanDue reports whether a scan is needed to decide on a split or a merge.
func (s *sizeState) isScanDue(c *Config) bool {
	if s.splitRequested {
		return true
	}
	if !c.sizeTrackingEnabled() {
		return false
	}
	if !s.known {
		return true
	}
	if c.MeasureSizes && s.expired {
		return true
	}

	// bytes and keys are the amounts written since the last scan.
	bytes := s.bytes - s.scannedBytes
	keys := s.keys - s.scannedKeys
	manyDeleted := s.deleted > 0 && s.deleted >= s.scannedKeys/deletedDivisor
	if c.MeasureSizes && (bytes > max(s.scannedBytes, rescanBytes) || manyDeleted) {
		return true // the estimate may be off by half
	}
	if reachesLimit(s.bytes, c.RegionSplitBytes) && bytes >= c.RegionSplitBytes/rescanDivisor && bytes > 0 {
		return true
	}
	if reachesLimit(s.keys, c.RegionSplitKeys) && keys >= c.RegionSplitKeys/rescanDivisor && keys > 0 {
		return true
	}
	if !c.mergeEnabled() {
		return false
	}
	// Deletions and overwrites may have left the region small enough to merge.
	nearlySmall := c.RegionMergeBytes > 0 && s.scannedBytes <= 2*c.RegionMergeBytes
	return manyDeleted || (nearlySmall && bytes > c.RegionMergeBytes)
}

// hasPendingWork reports whether size-related work is pending even without further writes.
func (s *sizeState) hasPendingWork(c *Config) bool {
	return s.scan != nil || len(s.splitKeys) > 0 || s.isScanDue(c) ||
		(c.mergeEnabled() && s.isSmall(c) && !s.mergeChecked)
}

// reachesLimit reports whether n has reached bound. A bound of 0 means no limit.
func reachesLimit(n, bound uint64) bool { return bound > 0 && n >= bound }

// splitEnabled reports whether the store initiates splits. Clients and PD can request splits
// regardless.
func (c *Config) splitEnabled() bool { return c.RegionSplitBytes > 0 || c.RegionSplitKeys > 0 }

// sizeTrackingEnabled reports whether leaders measure the sizes of their regions.
func (c *Config) sizeTrackingEnabled() bool {
	return c.splitEnabled() || c.mergeEnabled() || c.MeasureSizes
}

// sizeScan is a scan of a region's data, which may span several turns. Concurrent writes are added
// to the result, even if the scan also counted them.
type sizeScan struct {
	// version is the region's version. The scan starts over if it changes.
	version uint64
	// before is the peer's state when the scan began.
	before sizeState
	// next is the user key at which the scan resumes.
	next []byte
	// bytes is the size of the keys and values read so far.
	bytes uint64
	// keys counts the keys read so far. All records of a transactional key count as one.
	keys uint64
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

// tick resets the scan budget.
func (s *splits) tick() { s.budget = s.cfg.SplitCheckBytesPerTick }

// scanSize starts or continues a scan of p's region within the tick's budget. It reports whether
// the scan is complete.
func (s *splits) scanSize(p *peer) bool {
	version := p.region.GetRegionEpoch().GetVersion()
	scan := p.size.scan
	if scan == nil || scan.version != version {
		scan = &sizeScan{
			version:       version,
			before:        sizeState{bytes: p.size.bytes, keys: p.size.keys, deleted: p.size.deleted},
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
	err := s.eng.ReadRange(lo, hi, func(k, v []byte) bool {
		if s.budget <= 0 {
			scan.next = append([]byte(nil), engine.UserKey(k)...)
			done = false
			return false
		}
		s.budget -= len(k) + len(v) + scanOverhead
		scan.add(s.cfg.splitKeyFor(engine.UserKey(k)), len(engine.UserKey(k))+len(v))
		return true
	})
	if err != nil {
		p.size.scan = nil
		s.quarantines.handleReadError(p, err)
		return false
	}
	if !done {
		return false
	}

	size := &p.size
	size.scan = nil
	size.known = true
	size.partial = false
	size.expired = false
	size.scannedBytes = scan.bytes
	size.scannedKeys = scan.keys
	// Keep the writes that were applied during the scan.
	size.bytes = size.scannedBytes + size.bytes - scan.before.bytes
	size.keys = size.scannedKeys + size.keys - scan.before.keys
	size.deleted -= scan.before.deleted
	size.splitKeys = scan.splitKeys(s.cfg.RegionSplitBytes, s.cfg.RegionSplitKeys)
	if size.splitRequested && len(size.splitKeys) == 0 {
		// Use the region's own size as the limit, which yields two halves.
		size.splitKeys = scan.splitKeys(scan.bytes, 0)
	}
	size.splitRequested = false
	return true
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
func (s *sizeScan) splitKeys(boundBytes, boundKeys uint64) [][]byte {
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
	var keys [][]byte
	at := 0
	// For each ideal cut, take the nearest candidate. Several cuts may share one.
	for i := uint64(1); i < parts; i++ {
		want := total * i / parts
		for at+1 < len(marks) && absDiff(offset(marks[at+1]), want) <= absDiff(offset(marks[at]), want) {
			at++
		}
		if n := len(keys); n == 0 || string(keys[n-1]) < string(marks[at].key) {
			keys = append(keys, marks[at].key)
		}
	}
	return keys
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

// checkSize updates a leader's size estimate and starts a split or merge if needed. A scan in
// progress continues on every tick.
func (s *splits) checkSize(p *peer, due bool) {
	size := &p.size
	if size.scan != nil || (due && size.isScanDue(&s.cfg)) {
		s.scanSize(p)
	}
	if !due || size.scan != nil {
		return
	}
	if len(size.splitKeys) > 0 {
		s.splitBySize(p)
		return
	}
	s.merges.maybeMerge(p)
}

// splitByPDCommand handles PD's command to split a region at keys or, if there are none, in half
// after a scan.
func (s *splits) splitByPDCommand(p *peer, keys [][]byte) {
	if len(keys) == 0 {
		// PD repeats the command until it sees the split, so the keys may already be known.
		p.size.splitRequested = len(p.size.splitKeys) == 0
		return
	}
	if s.cfg.checkSplitKeys(keys) == nil {
		// Errors need no response: the next heartbeat shows PD that the region has not changed.
		_ = s.requestSplit(p, keys, s.cfg.RightDerive, nil)
	}
}

// splitBySize starts or retries the split at the keys found by the last scan.
func (s *splits) splitBySize(p *peer) {
	if p.size.idsRequestedAt != 0 && s.ticks < p.size.idsRequestedAt+pdCallTicks {
		return
	}
	err := s.requestSplit(p, p.size.splitKeys, s.cfg.RightDerive, nil)
	if err.GetKeyNotInRegion() != nil {
		// The range has changed since the scan, so the keys and the estimate are obsolete.
		p.size = sizeState{mergeAfter: p.size.mergeAfter}
	}
	// After any other error, the next check retries.
}
