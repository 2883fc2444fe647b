package core

import (
	"bytes"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
)

// The parts of a split report separately, so the first report leaves a gap until the others arrive. A
// client that finds no region can only wait and ask again. With the region from before the split, it
// reaches a store, whose response names the current one. PD therefore keeps a superseded region for as
// long as some of its keys have no other.

// Locate returns the region that contains key. In a gap, it returns the last one that did, or nil.
func (c *Cluster) Locate(key []byte) *RegionInfo {
	if r := c.RegionByKey(key); r != nil {
		return r
	}
	for _, r := range slices.Backward(c.superseded) {
		if region.Contains(r.Region, key) {
			return r
		}
	}
	return nil
}

// updateSuperseded records the regions that a heartbeat has replaced, and forgets those whose keys have
// all been reported again. It keeps at most EvictionsMax.
func (c *Cluster) updateSuperseded(result HeartbeatResult) {
	c.superseded = append(c.superseded, result.Evicted...)
	if result.Old != nil {
		c.superseded = append(c.superseded, result.Old)
	}
	reported := result.New.Region
	c.superseded = slices.DeleteFunc(c.superseded, func(r *RegionInfo) bool {
		isAffected := region.Overlaps(r.Region.GetStartKey(), r.Region.GetEndKey(), reported.GetStartKey(), reported.GetEndKey())
		return (isAffected || r == result.Old) && !c.hasGapIn(r.Region)
	})
	c.superseded = slices.Delete(c.superseded, 0, max(0, len(c.superseded)-EvictionsMax))
}

// hasGapIn reports whether some keys in the range of r have no region.
func (c *Cluster) hasGapIn(r *metapb.Region) bool {
	next, isCovered := r.GetStartKey(), false
	c.Ascend(r.GetStartKey(), r.GetEndKey(), func(o *RegionInfo) bool {
		if bytes.Compare(o.Region.GetStartKey(), next) > 0 {
			return false
		}
		next = o.Region.GetEndKey()
		isCovered = len(next) == 0 || (len(r.GetEndKey()) > 0 && bytes.Compare(next, r.GetEndKey()) >= 0)
		return true
	})
	return !isCovered
}
