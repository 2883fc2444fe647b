package core

import (
	"bytes"
	"fmt"
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

// Change is what a heartbeat has changed.
type Change struct {
	// Old is the region as known before; nil if it was unknown.
	Old *RegionInfo
	// Now is the region as known now: Old if the heartbeat said nothing new.
	Now *RegionInfo
	// Evicted are the other regions that the heartbeat showed to be out of date, in the order of keys.
	Evicted []*RegionInfo
}

// ProcessHeartbeat accepts r unless something newer is known: then it returns ErrStale. It returns ErrInvalid for a
// region that cannot exist. r must not be modified any more.
//
// Epochs order all states of one region. Versions also order overlapping regions, since splits and merges raise them;
// an evicted region that still exists has a higher version by now. Within one epoch the leader's term decides. A
// region's term never goes down, so a lower term is refused even with a higher epoch: it comes from a deposed leader,
// and its successor soon reports the same epoch.
//
// Most heartbeats say nothing new, and cost a lookup and a comparison. One that changes only the leader or the
// statistics needs no check against other regions.
func (c *Cluster) ProcessHeartbeat(r *RegionInfo) (Change, error) {
	old := c.Region(r.ID())
	if old != nil && sameShape(old.Region, r.Region) && r.Term >= old.Term &&
		(r.Leader == nil || isPeer(old.Region, r.Leader)) {
		c.heard(r)
		r.keepSize(old)
		if sameState(old, r) {
			return Change{Old: old, Now: old}, nil
		}
		r.Region = old.Region // equal, so the new copy can be freed
		c.put(old, r)
		return Change{Old: old, Now: r}, nil
	}
	if err := r.validate(); err != nil {
		return Change{}, err
	}
	stale := old != nil && (region.StaleEpoch(r.Region.GetRegionEpoch(), old.Region.GetRegionEpoch()) || r.Term < old.Term)
	if stale {
		return Change{}, staleError(r, old)
	}
	evicted, err := c.overlapped(r)
	if err != nil {
		return Change{}, err
	}
	for _, o := range evicted {
		c.drop(o)
		c.evicted.add(o)
	}
	c.heard(r)
	r.keepSize(old)
	c.put(old, r)
	return Change{Old: old, Now: r, Evicted: evicted}, nil
}

// keepSize keeps the last known size of a range if its leader does not know it yet, as after a restart.
func (r *RegionInfo) keepSize(old *RegionInfo) {
	if r.ApproximateSize == 0 && old != nil && sameRange(old.Region, r.Region) {
		r.ApproximateSize, r.ApproximateKeys = old.ApproximateSize, old.ApproximateKeys
	}
}

// overlapped returns the older regions that r overlaps, or ErrStale if one of them is newer than r.
func (c *Cluster) overlapped(r *RegionInfo) ([]*RegionInfo, error) {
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
		return nil, fmt.Errorf("%w: got %s, which has changed since version %d", ErrStale, r, last)
	}
	return evicted, nil
}

func staleError(r, known *RegionInfo) error {
	return fmt.Errorf("%w: got %s, known %s", ErrStale, r, known)
}

// Reported is the time of a region's last heartbeat since this leader of PD was elected; 0 if there was none.
func (c *Cluster) Reported(id uint64) world.Time { return c.reported[id] }

func (c *Cluster) heard(r *RegionInfo) {
	if r.Reported != 0 {
		c.reported[r.ID()] = r.Reported
	}
}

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
	c.account(old, r)
}

// drop forgets a region.
func (c *Cluster) drop(r *RegionInfo) {
	c.remove(r)
	c.account(r, nil)
	delete(c.reported, r.ID())
}

// sameShape says whether two reports of one region agree on its epoch, range and peers.
func sameShape(a, b *metapb.Region) bool {
	return region.SameEpoch(a.GetRegionEpoch(), b.GetRegionEpoch()) && sameRange(a, b) &&
		slices.EqualFunc(a.GetPeers(), b.GetPeers(), samePeer)
}

func sameRange(a, b *metapb.Region) bool {
	return bytes.Equal(a.GetStartKey(), b.GetStartKey()) && bytes.Equal(a.GetEndKey(), b.GetEndKey())
}

// sameState says whether two reports of one shape agree on all the rest.
func sameState(a, b *RegionInfo) bool {
	return a.Term == b.Term && a.Leader.GetId() == b.Leader.GetId() && (a.Leader == nil) == (b.Leader == nil) &&
		a.ApproximateSize == b.ApproximateSize && a.ApproximateKeys == b.ApproximateKeys && a.Load == b.Load &&
		slices.EqualFunc(a.Pending, b.Pending, samePeer) && slices.EqualFunc(a.Down, b.Down, sameDown)
}

func samePeer(a, b *metapb.Peer) bool {
	return a.GetId() == b.GetId() && a.GetStoreId() == b.GetStoreId() && a.GetRole() == b.GetRole()
}

func sameDown(a, b *pdpb.PeerStats) bool {
	return samePeer(a.GetPeer(), b.GetPeer()) && a.GetDownSeconds() == b.GetDownSeconds()
}
