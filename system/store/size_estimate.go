package store

import (
	"bytes"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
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
	// partial is set if the estimate must not be reported before the next scan. After a restart it
	// covers only later writes. After a snapshot it lacks the number of keys, so PD would take the
	// region for small enough to merge. See also onElected.
	partial bool
	// scannedBytes is the size that the last scan found.
	scannedBytes uint64
	// scannedKeys is the number of keys that the last scan found.
	scannedKeys uint64
	// soleKey is the only key that the last scan found, unless another one has been written since.
	// Otherwise it is nil. Such a region cannot be split, however often the key is overwritten.
	soleKey []byte
	// deleted counts the deletions since that scan.
	deleted uint64
	// largest describes the largest pairs of that scan, and shrinks counts the later writes that
	// may have removed one of them.
	largest largestPairs
	shrinks uint64
	// restUntil is the tick before which those writes start no scan.
	restUntil uint64
	// expired is set if the estimate is due for a scan because of its age; see expire.
	expired bool
	// scan is a scan in progress.
	scan *sizeScan
	// cuts holds the split keys, with their positions, if the last scan found the region too large.
	cuts []splitCandidate
	// cutsTick is the tick since which the region has had cuts.
	cutsTick uint64
	// queued is set while the peer is in splits.growing.
	queued bool
	// splitRequested is set if PD has requested a split in half, regardless of size.
	splitRequested bool
	// idsRequestedAt is the tick of the last request for split IDs. Only one split runs at a time.
	idsRequestedAt uint64
}

// recordOp adds an operation to the estimate. A range deletion invalidates the estimate until the
// next scan.
func (s *sizeState) recordOp(op *ordealpb.Op) {
	switch op.GetKind() {
	case ordealpb.Op_DELETE_RANGE:
		s.known = false
		s.scan = nil
		s.cuts = nil
		return
	case ordealpb.Op_DELETE, ordealpb.Op_COMPARE_AND_DELETE:
		s.deleted++
	case ordealpb.Op_BATCH_PUT:
		s.keys += uint64(len(op.GetPairs()))
	default:
		s.keys++
	}
	written := uint64(opSize(op) - len(op.GetExpect()))
	s.bytes += written

	// A deletion or a short value may replace one of the largest pairs, whereas a long value brings
	// the next scan closer by its own size. During a scan, the largest pairs are not known yet.
	pairs := uint64(max(len(op.GetPairs()), 1))
	isShort := written < pairs*s.largest.bytesMin/4
	if isShort || s.scan != nil {
		s.shrinks += pairs
	}
}

// recordImport adds an import to the estimate. Its keys are new, so it needs no scan to become exact.
func (s *sizeState) recordImport(c *Config, d *ordealpb.Import) {
	s.bytes += d.GetBytes()
	s.keys += d.GetKeys()
	s.scannedBytes += d.GetBytes()
	s.scannedKeys += d.GetKeys()
	s.soleKey = nil
	s.onLimitsChanged(c)
}

// recordKeys notes whether an operation may have added a second key to the region.
func (s *sizeState) recordKeys(c *Config, op *ordealpb.Op) {
	if s.soleKey != nil && c.addsOtherKey(op, s.soleKey) {
		s.soleKey = nil
	}
	if s.scan != nil && c.addsOtherKey(op, s.scan.last.key) {
		s.scan.mayMissKeys = true
	}
}

// addsOtherKey reports whether an operation writes a value to any key except the given one. All
// records of a transactional key count as that key.
func (c *Config) addsOtherKey(op *ordealpb.Op, key []byte) bool {
	isOther := func(record []byte) bool { return !bytes.Equal(c.splitKeyFor(record), key) }
	switch op.GetKind() {
	case ordealpb.Op_DELETE, ordealpb.Op_COMPARE_AND_DELETE, ordealpb.Op_DELETE_RANGE:
		return false
	case ordealpb.Op_BATCH_PUT:
		hasOtherKey := func(pair *ordealpb.KeyValue) bool { return isOther(pair.GetKey()) }
		return slices.ContainsFunc(op.GetPairs(), hasOtherKey)
	}
	return isOther(op.GetKey())
}

// expire makes a scan due if the region has been written since the last one. It is called at every
// consistency check, which reads the whole region anyway. The other triggers tolerate an estimate
// that is off by a constant factor.
func (s *sizeState) expire() { s.expired = s.bytes != s.scannedBytes }

// onElected discards an estimate that may consist mostly of overwrites. Followers do not scan, so
// their estimates only grow.
func (s *sizeState) onElected() {
	if s.bytes-s.scannedBytes > max(s.scannedBytes/uncertainDivisor, rescanBytes) {
		s.known = false
		s.partial = true
		s.scan = nil
	}
}

// divide returns the estimated sizes of the parts of a split. If the split is the one that the last
// scan chose, the parts need no scans of their own: each has its share of the scan, and at most all
// later writes. Otherwise the parts are assumed to be equal until they are scanned.
func (s *sizeState) divide(c *Config, parts []*metapb.Region) []sizeState {
	n := uint64(len(parts))
	share := sizeState{bytes: s.bytes / n, keys: s.keys / n, partial: s.partial}
	sizes := slices.Repeat([]sizeState{share}, len(parts))
	startsAt := func(cut splitCandidate, r *metapb.Region) bool { return bytes.Equal(cut.key, r.GetStartKey()) }
	isChosenSplit := s.known && slices.EqualFunc(s.cuts, parts[1:], startsAt)
	laterBytes, laterKeys := s.bytes-s.scannedBytes, s.keys-s.scannedKeys
	fewWrites := laterBytes <= s.scannedBytes/n/2 && laterKeys <= s.scannedKeys/n/2
	if !isChosenSplit || !fewWrites {
		return sizes
	}

	// Part i lies between bounds[i] and bounds[i+1].
	start, end := splitCandidate{}, splitCandidate{bytes: s.scannedBytes, keys: s.scannedKeys}
	bounds := slices.Concat([]splitCandidate{start}, s.cuts, []splitCandidate{end})
	for i := range sizes {
		partBytes, partKeys := bounds[i+1].bytes-bounds[i].bytes, bounds[i+1].keys-bounds[i].keys
		sizes[i] = sizeState{
			bytes:        partBytes + laterBytes,
			keys:         partKeys + laterKeys,
			scannedBytes: partBytes,
			scannedKeys:  partKeys,
			deleted:      s.deleted,
			largest:      largestPairs{count: s.largest.count / n, bytesMin: s.largest.bytesMin},
			shrinks:      s.shrinks,
			// A part that is still too large needs a scan to find its split keys.
			known: !reachesLimit(partBytes, c.RegionSplitBytes) && !reachesLimit(partKeys, c.RegionSplitKeys),
		}
	}
	return sizes
}

// reportedSize returns the size to report to PD. It is the estimate, but at least 1 byte, because
// 0 means that the size is unknown. It is 0 if the region must be scanned first.
//
// PD does not split a region that reports one key, so that count must be certain. It must also be
// reported whenever it is known, or PD would keep requesting a split that cannot succeed.
func (s *sizeState) reportedSize(c *Config) (bytes, keys uint64) {
	if s.partial && c.sizeTrackingEnabled() {
		return 0, 0
	}
	keys = s.keys
	switch {
	case s.soleKey != nil:
		keys = 1
	case keys == 1 && !s.known:
		keys = 0
	}
	return max(s.bytes, 1), keys
}

// rescanBytes is the minimum number of bytes written before a region's size is rescanned.
const rescanBytes = 4096

// rescanDivisor sets the rescan interval: a region over a limit is rescanned after another
// 1/rescanDivisor of that limit has been written, or of its size if that is larger.
const rescanDivisor = 8

// uncertainDivisor makes a new leader rescan its region if the writes since its last scan exceed
// 1/uncertainDivisor of the size.
const uncertainDivisor = 4

// deletedDivisor triggers a rescan once the deletions reach 1/deletedDivisor of the scanned keys.
const deletedDivisor = 4

// isScanDue reports whether a scan is needed to decide on a split, or to correct the size that PD
// bases its decisions on.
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

	written := s.bytes - s.scannedBytes
	manyDeleted := s.deleted > 0 && s.deleted >= s.scannedKeys/deletedDivisor
	if len(s.cuts) > 0 {
		return manyDeleted // the split comes first, however much has been written since the scan
	}
	if c.MeasureSizes && (written > max(s.scannedBytes, rescanBytes) || manyDeleted) {
		return true // the estimate may be off by half
	}
	return s.mayExceedLimit(c)
}

// keysPerRestTick makes a region rest for one tick per that many keys before mayHaveShrunk starts a
// scan. Most such scans find no change, so they must take only a small share of the store's budget.
const keysPerRestTick = 1000

// mayHaveShrunk reports whether the deletions and short values since the last scan may have removed
// a quarter of the data. A few suffice if most of the data is in a few pairs.
func (s *sizeState) mayHaveShrunk(c *Config) bool {
	matters := c.MeasureSizes && len(s.cuts) == 0 && s.scannedBytes > rescanBytes
	return matters && s.shrinks >= max(s.largest.count, 1)
}

// mayExceedLimit reports whether the estimate has reached a split limit, and has grown enough since
// the last scan to justify another.
func (s *sizeState) mayExceedLimit(c *Config) bool {
	exceeds := func(estimate, scanned, limit uint64) bool {
		growthMin := max(limit/rescanDivisor, scanned/rescanDivisor, 1)
		return reachesLimit(estimate, limit) && estimate-scanned >= growthMin
	}
	return exceeds(s.bytes, s.scannedBytes, c.RegionSplitBytes) || exceeds(s.keys, s.scannedKeys, c.RegionSplitKeys)
}

// onLimitsChanged discards the split keys that were chosen for other limits, and requests a scan if
// the region may be too large now. A hibernating region is scanned when it wakes.
func (s *sizeState) onLimitsChanged(c *Config) {
	isLarge := reachesLimit(s.bytes, c.RegionSplitBytes) || reachesLimit(s.keys, c.RegionSplitKeys)
	if isLarge || s.scan != nil || len(s.cuts) > 0 {
		s.known = false
		s.scan = nil
		s.cuts = nil
	}
}

// hasPendingWork reports whether size-related work is pending even without further writes.
func (s *sizeState) hasPendingWork(c *Config) bool {
	return s.scan != nil || len(s.cuts) > 0 || s.isScanDue(c) || s.mayHaveShrunk(c)
}

// reachesLimit reports whether n has reached bound. A bound of 0 means no limit.
func reachesLimit(n, bound uint64) bool { return bound > 0 && n >= bound }

// splitEnabled reports whether the store initiates splits. Clients and PD can request splits
// regardless.
func (c *Config) splitEnabled() bool { return c.RegionSplitBytes > 0 || c.RegionSplitKeys > 0 }

// sizeTrackingEnabled reports whether leaders measure the sizes of their regions.
func (c *Config) sizeTrackingEnabled() bool { return c.splitEnabled() || c.MeasureSizes }
