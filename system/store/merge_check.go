package store

import (
	"ordeal/internal/proto/metapb"
)

// mergeChecks is at how many size checks in a row a region must be small before it is merged.
const mergeChecks = 3

func (c *Config) merges() bool { return c.RegionMergeBytes > 0 || c.RegionMergeKeys > 0 }

// isSmall says whether a region is small enough to be merged: it is within every bound that is set.
func (z *sizeState) isSmall(c *Config) bool {
	return z.known && (c.RegionMergeBytes == 0 || z.bytes <= c.RegionMergeBytes) &&
		(c.RegionMergeKeys == 0 || z.keys <= c.RegionMergeKeys)
}

// check merges a leader's region into a neighbour if it has been small for some checks, does not grow, and was not
// split recently.
func (s *merges) check(p *peer) {
	z := &p.size
	switch {
	case !s.cfg.merges() || !z.isSmall(&s.cfg) || s.ticks < z.mergeAfter:
		z.small = 0
		return
	case z.small > 0 && z.bytes-min(z.bytes, z.smallBytes) > s.cfg.RegionMergeBytes/rescanPart:
		z.small = 0 // it grows
	}
	if z.small++; z.small == 1 {
		z.smallBytes = z.bytes
	}
	if z.small < mergeChecks {
		return
	}
	z.small, z.mergeChecked = 0, true
	if !p.destroyed && p.member() && p.group.IsLeader() {
		s.seek(p)
	}
}

// seek looks for a neighbour that can absorb p's region, and starts the merge. Of two neighbours only the one with
// the higher id does so; otherwise each would change the epoch that the other one counts on. This store may not lead
// the neighbour, but it has its data, and measures them, over several attempts if there is much.
func (s *merges) seek(p *peer) {
	before, behind := s.ranges.neighbours(p.region)
	var best *peer
	for _, r := range []*metapb.Region{before, behind} {
		if r == nil || r.GetId() > p.region.GetId() {
			continue
		}
		t := s.peers[r.GetId()]
		if refuseMerge(p, t) != "" {
			continue
		}
		if t.merging() || t.size.due(&s.cfg) && !s.splits.scanSize(t) {
			p.size.mergeChecked = false // their size is not known yet
			continue
		}
		if !s.leavesRoom(p, t) {
			continue
		}
		// If the neighbour is led here, the two leaders need no messages to agree.
		if best == nil || (t.group.IsLeader() && !best.group.IsLeader()) {
			best = t
		}
	}
	if best != nil && s.prepareMerge(p, best.region, nil) != nil {
		p.size.mergeChecked = false // it tries again some checks later, so the region must not hibernate
	}
}

// leavesRoom says whether p's and t's regions are together so far below the bounds of a split that they will not be
// split again soon.
func (s *merges) leavesRoom(p, t *peer) bool {
	fits := func(n, bound uint64) bool { return bound == 0 || n <= bound/2 }
	return fits(p.size.bytes+t.size.bytes, s.cfg.RegionSplitBytes) &&
		fits(p.size.keys+t.size.keys, s.cfg.RegionSplitKeys)
}
