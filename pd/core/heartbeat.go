package core

import (
	"bytes"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// HeartbeatResult describes the effect of a heartbeat.
type HeartbeatResult struct {
	// Old is the previous state of the region, or nil if the region was unknown.
	Old *RegionInfo
	// New is the current state of the region. It equals Old if the heartbeat changed nothing.
	New *RegionInfo
	// Evicted are the other regions that the heartbeat superseded, in key order.
	Evicted []*RegionInfo
}

// ProcessHeartbeat applies the heartbeat r. It returns ErrStale if a newer state is known, and
// ErrInvalid if r is malformed. The caller must not modify r afterward.
//
// Epochs order all states of one region. Versions also order overlapping regions, since splits and
// merges increase them; an evicted region that still exists has a higher version by now. Within one
// epoch, the heartbeat with the higher term wins. A region's term never decreases, so a heartbeat
// with a lower term is rejected even if its epoch is higher. Such a heartbeat comes from a deposed
// leader, whose successor will soon report the same epoch.
//
// Most heartbeats change nothing and cost one lookup and one comparison. A heartbeat that changes
// only the leader or the statistics needs no overlap check.
func (c *Cluster) ProcessHeartbeat(r *RegionInfo) (HeartbeatResult, error) {
	old := c.Region(r.ID())
	if old != nil && onlyRefreshes(r, old) {
		c.accept(old, r)
		if sameState(old, r) {
			return HeartbeatResult{Old: old, New: old}, nil
		}
		r.Region = old.Region // equal, so the new copy can be freed
		c.put(old, r)
		return HeartbeatResult{Old: old, New: r}, nil
	}

	if err := r.validate(); err != nil {
		return HeartbeatResult{}, err
	}
	stale := old != nil &&
		(region.IsEpochStale(r.Region.GetRegionEpoch(), old.Region.GetRegionEpoch()) || r.Term < old.Term)
	if stale {
		return HeartbeatResult{}, staleError(r, old)
	}
	evicted, err := c.findOverlaps(r)
	if err != nil {
		return HeartbeatResult{}, err
	}

	for _, o := range evicted {
		c.removeRegion(o)
		c.evicted.add(o)
	}
	c.accept(old, r)
	c.trackMoves(old, r)
	c.put(old, r)
	result := HeartbeatResult{Old: old, New: r, Evicted: evicted}
	c.updateSuperseded(result)
	return result, nil
}

// accept records the arrival of a valid heartbeat, and completes r with what only earlier
// heartbeats show. old is the previous state of the region, or nil.
func (c *Cluster) accept(old, r *RegionInfo) {
	// A region that was loaded from disk or bootstrapped has sent no heartbeat.
	if r.Reported != 0 {
		c.lastHeartbeat[r.ID()] = r.Reported
	}
	r.inheritSize(old)
	r.inheritLoad(old)
	r.setLastSplit(old)
	c.trackProgress(old, r)
}

// onlyRefreshes reports whether r is a valid successor of old that keeps its epoch, range and
// peers. Such a heartbeat needs neither full validation nor an overlap check.
func onlyRefreshes(r, old *RegionInfo) bool {
	if !sameMeta(old.Region, r.Region) || r.Term < old.Term {
		return false
	}
	return r.Leader == nil || isPeer(old.Region, r.Leader)
}

// inheritSize retains the last known size of a range if the leader has not computed it yet, for
// example after a restart.
func (r *RegionInfo) inheritSize(old *RegionInfo) {
	if r.ApproximateSize == 0 && old != nil && sameRange(old.Region, r.Region) {
		r.ApproximateSize = old.ApproximateSize
		r.ApproximateKeys = old.ApproximateKeys
	}
}

// inheritLoad retains the last known load of a range until a new leader has measured it. Otherwise
// the store that has just received a hot leader would appear idle, and receive more.
func (r *RegionInfo) inheritLoad(old *RegionInfo) {
	if r.Unmeasured && old != nil && old.Leader != nil && sameRange(old.Region, r.Region) {
		r.Load = old.Load
		r.Unmeasured = old.Unmeasured
	}
}

// setLastSplit sets r.LastSplit, given the previous state of the region, which may be nil.
func (r *RegionInfo) setLastSplit(old *RegionInfo) {
	r.LastSplit = r.Reported
	if old != nil && old.Reported != 0 && coversRange(r.Region, old.Region) {
		r.LastSplit = old.LastSplit
	}
}

// coversRange reports whether the range of outer includes all keys of inner.
func coversRange(outer, inner *metapb.Region) bool {
	if bytes.Compare(outer.GetStartKey(), inner.GetStartKey()) > 0 {
		return false
	}
	if len(outer.GetEndKey()) == 0 {
		return true
	}
	return len(inner.GetEndKey()) > 0 && bytes.Compare(inner.GetEndKey(), outer.GetEndKey()) <= 0
}

// EvictionsMax is the number of recent evictions that are retained.
const EvictionsMax = 4096

// evictions records the versions at which regions were evicted by an overlapping region. Without
// this record, a delayed heartbeat could resurrect a merged region in a gap.
type evictions struct {
	// version maps a region's ID to the highest version at which it was evicted.
	version map[uint64]uint64
	// order lists those IDs by their first eviction, oldest first.
	order []uint64
}

// add records the eviction of r, and forgets the oldest one beyond EvictionsMax.
func (e *evictions) add(r *RegionInfo) {
	if _, known := e.version[r.ID()]; !known {
		e.order = append(e.order, r.ID())
	}
	e.version[r.ID()] = max(e.version[r.ID()], r.Region.GetRegionEpoch().GetVersion())
	if len(e.order) > EvictionsMax {
		delete(e.version, e.order[0])
		e.order = e.order[1:]
	}
}

// findOverlaps returns the older regions that r overlaps, or ErrStale if one of them is newer than
// r.
func (c *Cluster) findOverlaps(r *RegionInfo) ([]*RegionInfo, error) {
	var evicted []*RegionInfo
	var newer *RegionInfo
	version := r.Region.GetRegionEpoch().GetVersion()
	c.Ascend(r.Region.GetStartKey(), r.Region.GetEndKey(), func(o *RegionInfo) bool {
		if o.ID() == r.ID() {
			return true
		}
		if version < o.Region.GetRegionEpoch().GetVersion() {
			newer = o
			return false
		}
		evicted = append(evicted, o)
		return true
	})
	if newer != nil {
		return nil, staleError(r, newer)
	}
	if last, ok := c.evicted.version[r.ID()]; ok && version <= last {
		return nil, fmt.Errorf("%w: got %s, which was evicted at version %d", ErrStale, r, last)
	}
	return evicted, nil
}

func staleError(r, known *RegionInfo) error {
	return fmt.Errorf("%w: got %s, have %s", ErrStale, r, known)
}

// LastHeartbeat returns the time of a region's last heartbeat since this PD leader was elected, or
// 0 if there was none.
func (c *Cluster) LastHeartbeat(id uint64) world.Time { return c.lastHeartbeat[id] }

// put replaces old by r, a newer state of the same region. old is nil for a new region.
func (c *Cluster) put(old, r *RegionInfo) {
	switch {
	case old == nil:
		c.insert(r)
	case bytes.Equal(old.Region.GetStartKey(), r.Region.GetStartKey()):
		c.replace(r)
	default:
		c.remove(old)
		c.insert(r)
	}
	c.updateStoreStats(old, r)
}

// removeRegion removes a region from the indexes and from the statistics of its stores.
func (c *Cluster) removeRegion(r *RegionInfo) {
	c.remove(r)
	c.updateStoreStats(r, nil)
	delete(c.lastHeartbeat, r.ID())
}

// sameMeta reports whether two states of a region have the same epoch, range and peers.
func sameMeta(a, b *metapb.Region) bool {
	return region.SameEpoch(a.GetRegionEpoch(), b.GetRegionEpoch()) && sameRange(a, b) &&
		slices.EqualFunc(a.GetPeers(), b.GetPeers(), samePeer)
}

func sameRange(a, b *metapb.Region) bool {
	return bytes.Equal(a.GetStartKey(), b.GetStartKey()) && bytes.Equal(a.GetEndKey(), b.GetEndKey())
}

// sameState reports whether two heartbeats are equal in the fields that sameMeta ignores. A report
// of progress always counts as a change, because its time matters.
func sameState(a, b *RegionInfo) bool {
	if len(a.Progress)+len(b.Progress) > 0 {
		return false
	}
	sameLeader := a.Leader.GetId() == b.Leader.GetId() && (a.Leader == nil) == (b.Leader == nil)
	sameSize := a.ApproximateSize == b.ApproximateSize && a.ApproximateKeys == b.ApproximateKeys
	sameLoad := a.Load == b.Load && a.Unmeasured == b.Unmeasured
	return a.Term == b.Term && sameLeader && sameSize && sameLoad &&
		slices.EqualFunc(a.Pending, b.Pending, samePeer) &&
		slices.EqualFunc(a.Down, b.Down, sameDownPeer)
}

func samePeer(a, b *metapb.Peer) bool {
	return a.GetId() == b.GetId() && a.GetStoreId() == b.GetStoreId() && a.GetRole() == b.GetRole()
}

func sameDownPeer(a, b *pdpb.PeerStats) bool {
	return samePeer(a.GetPeer(), b.GetPeer()) && a.GetDownSeconds() == b.GetDownSeconds()
}
