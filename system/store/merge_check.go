package store

import "ordeal/internal/proto/metapb"

// mergeChecks is the number of consecutive size checks at which a region must be small before it is
// merged.
const mergeChecks = 3

// mergeEnabled reports whether the store initiates merges. Clients and PD can request merges
// regardless.
func (c *Config) mergeEnabled() bool { return c.RegionMergeBytes > 0 || c.RegionMergeKeys > 0 }

// isSmall reports whether a region is within every configured merge limit.
func (s *sizeState) isSmall(c *Config) bool {
	fewBytes := c.RegionMergeBytes == 0 || s.bytes <= c.RegionMergeBytes
	fewKeys := c.RegionMergeKeys == 0 || s.keys <= c.RegionMergeKeys
	return s.known && fewBytes && fewKeys
}

// maybeMerge merges a leader's region into a neighbor if the region has been small for mergeChecks
// checks, is not growing, and was not split recently.
func (s *merges) maybeMerge(p *peer) {
	z := &p.size
	switch {
	case !s.cfg.mergeEnabled() || !z.isSmall(&s.cfg) || s.ticks < z.mergeAfter:
		z.smallChecks = 0
		return
	case z.smallChecks > 0 && z.bytes-min(z.bytes, z.smallBytes) > s.cfg.RegionMergeBytes/rescanDivisor:
		z.smallChecks = 0 // the region is growing
	}
	z.smallChecks++
	if z.smallChecks == 1 {
		z.smallBytes = z.bytes
	}
	if z.smallChecks < mergeChecks {
		return
	}
	z.smallChecks = 0
	z.mergeChecked = true
	if !p.destroyed && p.isMember() && p.group.IsLeader() {
		s.mergeIntoNeighbor(p)
	}
}

// mergeIntoNeighbor finds a neighbor that can absorb p's region and starts the merge. Of two
// adjacent regions, only the one with the higher ID initiates a merge; otherwise each would change
// the epoch that the other expects. This store may not be the neighbor's leader, but it has a copy
// of the neighbor's data. It measures the size of that copy, over several attempts if necessary.
func (s *merges) mergeIntoNeighbor(p *peer) {
	before, after := s.ranges.neighbors(p.region)
	var best *peer
	for _, r := range []*metapb.Region{before, after} {
		if r == nil || r.GetId() > p.region.GetId() {
			continue
		}
		t := s.peers[r.GetId()]
		if validateMerge(p, t) != nil {
			continue
		}
		sizeKnown := !t.isMerging()
		if sizeKnown && t.size.isScanDue(&s.cfg) {
			sizeKnown = s.splits.scanSize(t)
		}
		if !sizeKnown {
			p.size.mergeChecked = false // the neighbor's size is not known yet
			continue
		}
		if !s.fitsAfterMerge(p, t) {
			continue
		}
		// Prefer a neighbor with a local leader, which saves messages between the leaders.
		if best == nil || (t.group.IsLeader() && !best.group.IsLeader()) {
			best = t
		}
	}
	if best == nil {
		return
	}
	if err := s.prepareMerge(p, best.region, nil); err != nil {
		p.size.mergeChecked = false // stay active to retry a few checks later
	}
}

// fitsAfterMerge reports whether the combined size of p's and t's regions is at most half the split
// limits, so that the result will not be split again soon.
func (s *merges) fitsAfterMerge(p, t *peer) bool {
	fits := func(n, bound uint64) bool { return bound == 0 || n <= bound/2 }
	return fits(p.size.bytes+t.size.bytes, s.cfg.RegionSplitBytes) &&
		fits(p.size.keys+t.size.keys, s.cfg.RegionSplitKeys)
}
