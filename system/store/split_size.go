package store

import (
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// Ticks alone cannot bound a region's size, because any amount may be written between two of them.
// The writes themselves therefore drive the split:
//
//  1. The write that takes the estimate to a split limit starts a scan in the same turn.
//  2. Each later write lets that scan read scanPace times as much, so the region grows by a fixed
//     fraction during the scan, at any write rate and with any number of regions.
//  3. The turn that completes the scan requests the split.
//  4. If the region still reaches one and a half times its limit, it rejects writes for a while.
//
// The size of Pebble's tables would be cheaper to obtain than a scan, but it counts compressed
// bytes and garbage, and omits the memtables. Unlike in CockroachDB, the rejection of writes ends
// even without a split: an oversized region is better than an outage whenever PD is down.

// scanPace is the number of bytes that a scan may read for each byte written to its region.
const scanPace = 16

// backpressureElections is the number of election timeouts for which a region rejects writes while
// it waits for its split. It covers a change of PD's leader.
const backpressureElections = 5

// checkSize updates a leader's size estimate and starts a split if needed. A scan in progress and
// a split that awaits its IDs continue on every tick.
func (s *splits) checkSize(p *peer, due bool) {
	size := &p.size
	mayHaveShrunk := s.ticks >= size.restUntil && size.mayHaveShrunk(&s.cfg)
	startsScan := due && (mayHaveShrunk || size.isScanDue(&s.cfg))
	if size.scan != nil || startsScan {
		s.scanSize(p)
	}
	if size.scan == nil && len(size.cuts) > 0 {
		s.splitBySize(p)
	}
}

// splitBySize starts or retries the split at the keys found by the last scan.
func (s *splits) splitBySize(p *peer) {
	if p.size.idsRequestedAt != 0 && s.ticks < p.size.idsRequestedAt+pdCallTicks {
		return
	}
	keys := xslices.Map(p.size.cuts, func(c splitCandidate) []byte { return c.key })
	err := s.requestSplit(p, keys, s.cfg.RightDerive, nil)
	// This check is redundant: a split, a merge and a snapshot all discard the keys.
	if err.GetKeyNotInRegion() != nil {
		// The range has changed since the scan, so the keys and the estimate are obsolete.
		p.size = sizeState{}
	}
	// After any other error, the next tick retries.
}

// onWrite paces the size scan of a leader that has applied a write.
func (s *splits) onWrite(p *peer, op *ordealpb.Op) {
	size := &p.size
	// A recovery applies writes to a stand-in for the peer, which has no group.
	if p.group == nil || !p.group.IsLeader() {
		return
	}
	if size.scan != nil {
		size.scan.credit += scanPace * (opSize(op) + max(len(op.GetPairs()), 1)*scanOverhead)
	}
	if !size.queued && s.needsScanNow(size) {
		size.queued = true
		s.growing = append(s.growing, p)
	}
}

// needsScanNow reports whether a scan must start or continue without waiting for a tick.
func (s *splits) needsScanNow(size *sizeState) bool {
	if size.scan != nil {
		// Smaller steps would waste time on creating iterators.
		credit := uint64(max(size.scan.credit, 0))
		return credit >= min(uint64(s.cfg.SplitCheckBytesPerTick), size.scan.spacingBytes) ||
			credit/scanOverhead >= size.scan.spacingKeys
	}
	return s.cfg.splitEnabled() && len(size.cuts) == 0 && (!size.known || size.mayExceedLimit(&s.cfg))
}

// endTurn advances the scans that this turn's writes call for, and requests the resulting splits.
// The batch must have been committed.
func (s *splits) endTurn() {
	for _, p := range s.growing {
		p.size.queued = false
		// The check of membership is redundant with the one in onSplitIDs. It saves a scan.
		leads := !p.destroyed && p.group.IsLeader() && p.isMember() && !p.isMerging()
		if !leads || !s.needsScanNow(&p.size) {
			continue
		}
		if done := s.scanSize(p); done && len(p.size.cuts) > 0 {
			s.splitBySize(p)
		}
	}
	clear(s.growing)
	s.growing = s.growing[:0]
}

// isOvergrown reports whether p must reject a write of the given cost until its region has split.
//
// A region that cannot split keeps accepting writes: if it has no split key, if it is in a joint
// configuration, or once its split or PD has been unavailable for backpressureElections.
func (s *splits) isOvergrown(p *peer, cost uint64) bool {
	size := &p.size
	if len(size.cuts) == 0 || region.IsJoint(p.region) {
		return false
	}
	patience := uint64(backpressureElections * s.cfg.ElectionTicks)
	if s.ticks-size.cutsTick >= patience || s.pd.ticksSinceResponse() >= patience {
		return false
	}
	// The pending requests may all be writes.
	exceeds := func(n, limit uint64) bool { return reachesLimit(n, overgrownAt(limit)) }
	return exceeds(size.bytes+p.load.bytes+cost, s.cfg.RegionSplitBytes) ||
		exceeds(size.keys+uint64(p.load.requests), s.cfg.RegionSplitKeys)
}

// overgrownAt returns the amount of data at which a region with the given split limit is overgrown.
func overgrownAt(limit uint64) uint64 { return limit + limit/2 }
