package sim

import (
	"fmt"
	"slices"

	"ordeal/cluster/internal/view"
	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/pd/core"
	"ordeal/world"
)

// corruption records a corrupted block on a store's disk.
type corruption struct {
	storeID     world.NodeID
	block       *engine.Block
	description string
	// quarantined is the number of replicas that the store has quarantined since the corruption.
	quarantined int
	// repaired is set once all of the store's replicas are readable and no table contains the
	// block.
	repaired bool
}

// CorruptBlock implements nemesis.DiskDamage.
func (c *Sim) CorruptBlock(n world.NodeID, regions []uint64, block uint64) (what string, err error) {
	s := c.store(n)
	if s == nil {
		return "", fmt.Errorf("store %d not found", n)
	}
	peers, all := c.peersOf(s), c.Regions()
	if _, err := c.Crash(n); err != nil {
		return "", err
	}
	var b *engine.Block
	s.disk.WithoutFaults(func() {
		b, err = s.disk.CorruptBlock(block, func(b *engine.Block) bool {
			hit := overlappingRegions(peers, b)
			return len(hit) > 0 && !overlapsFragileRegion(all, b) && !slices.ContainsFunc(hit, func(id uint64) bool { return !slices.Contains(regions, id) })
		})
	})
	if b != nil {
		what = fmt.Sprintf("corrupted %s at offset %d, keys %s to %s of regions %d", b.Table, b.From,
			region.FormatKey(engine.UserKey(b.First)), region.FormatKey(engine.UserKey(b.Last)), overlappingRegions(peers, b))
		c.corruptions = append(c.corruptions, &corruption{storeID: n, block: b, description: what})
	}
	if err != nil {
		return what, err
	}
	return what, c.Restart(n)
}

// overlapsFragileRegion reports whether a block overlaps a region with fewer than three voters. The store
// may later receive a replica of that region and would have to quarantine it, and a region that
// loses one of two voters cannot recover.
func overlapsFragileRegion(regions []nemesis.Region, b *engine.Block) bool {
	return slices.ContainsFunc(regions, func(r nemesis.Region) bool {
		voters := slices.DeleteFunc(slices.Clone(r.Peers), func(m nemesis.Peer) bool { return m.Learner })
		return len(voters) < 3 && b.Overlaps(engine.DataRange(r.Start, r.End))
	})
}

// overlappingRegions returns the IDs of the regions that overlap a block.
func overlappingRegions(peers []event.Peer, b *engine.Block) []uint64 {
	return xslices.Select(peers, func(v event.Peer) bool {
		return v.Initialized && b.Overlaps(engine.DataRange(v.Region.GetStartKey(), v.Region.GetEndKey()))
	}, func(v event.Peer) uint64 { return v.Region.GetId() })
}

// Damages implements nemesis.Health.
func (c *Sim) Damages() []nemesis.Damage {
	out := c.lossDamages()
	for _, r := range c.corruptions {
		d := nemesis.Damage{Store: r.storeID, Description: r.description, Quarantined: r.quarantined}
		s := c.store(r.storeID)
		r.repaired = r.repaired || s.lost // lossDamages reports the lost disk
		if !r.repaired && c.World.Up(r.storeID) {
			d.Undetected = s.unreadableRegions()
			d.AwaitingSnapshot = slices.ContainsFunc(d.Undetected, func(id uint64) bool { return c.needsSnapshot(s, id) })
			intact := len(d.Undetected) == 0 && len(s.store.Quarantined()) == 0
			d.Hidden = intact && s.disk.HasBlock(r.block)
			r.repaired = intact && !d.Hidden
		}
		d.Repaired = r.repaired
		out = append(out, d)
	}
	return out
}

// needsSnapshot reports whether a store's replica of a region is too far behind to catch up from
// the log.
func (c *Sim) needsSnapshot(s *simStore, id uint64) bool {
	own, _ := s.store.Peer(id)
	return slices.ContainsFunc(c.Peers(nil), func(p event.Peer) bool { return p.Leader && p.Region.GetId() == id && p.Truncated > own.Applied })
}

// unreadableRegions returns the regions whose active replicas on the store have unreadable data.
func (s *simStore) unreadableRegions() (ids []uint64) {
	for _, v := range s.store.Peers() {
		if _, _, err := s.hash(v.Region); v.Initialized && err != nil {
			ids = append(ids, v.Region.GetId())
		}
	}
	return ids
}

// MayReadCorruption reports whether a read of region r on the given store may encounter a corrupted
// block.
func (c *Sim) MayReadCorruption(on world.NodeID, r *metapb.Region) bool {
	return slices.ContainsFunc(c.corruptions, func(x *corruption) bool {
		return x.storeID == on && x.block.Overlaps(engine.DataRange(r.GetStartKey(), r.GetEndKey()))
	})
}

// countQuarantined attributes a quarantined replica to the store's latest corruption.
func (c *Sim) countQuarantined(e event.Quarantined) {
	for i := len(c.corruptions) - 1; i >= 0; i-- {
		if c.corruptions[i].storeID == e.Store {
			c.corruptions[i].quarantined++
			break
		}
	}
}

// hasCorruption reports whether a block on the store's disk was corrupted.
func (c *Sim) hasCorruption(n world.NodeID) bool {
	return slices.ContainsFunc(c.corruptions, func(r *corruption) bool { return r.storeID == n })
}

// Unhealthy implements nemesis.Health.
func (c *Sim) Unhealthy() map[uint64]string {
	unhealthy := map[uint64]string{}
	for _, r := range view.Regions(c.storeViews()) {
		if why := c.unhealthyReason(r); why != "" {
			unhealthy[r.Region.GetId()] = why
		}
	}
	return unhealthy
}

// UnhealthyOn implements nemesis.Health.
func (c *Sim) UnhealthyOn(n world.NodeID) string {
	if !slices.ContainsFunc(c.PD().Stores(), func(s core.StoreInfo) bool { return s.ID() == uint64(n) }) {
		return fmt.Sprintf("%s has not registered with PD yet, so its loss cannot be reported", view.StoreName(n))
	}
	// A peer that has applied its removal is kept while the last voter may still need its vote.
	var held []event.Peer
	if s := c.store(n); s != nil {
		held = c.peersOf(s)
	}
	for _, r := range view.Regions(c.storeViews()) {
		if region.FindPeer(r.Region, uint64(n)) == nil &&
			!slices.ContainsFunc(held, func(p event.Peer) bool { return p.Region.GetId() == r.Region.GetId() }) {
			continue
		}
		if why := c.unhealthyReason(r); why != "" {
			return fmt.Sprintf("region %d: %s", r.Region.GetId(), why)
		}
	}
	return ""
}

func (c *Sim) unhealthyReason(r view.Region) string {
	id := r.Region.GetId()
	if r.Leader == 0 || r.Frozen {
		return "no leader, or merge in progress"
	}
	if c.hasPendingConfChange(id) {
		return "membership change pending"
	}
	// A surplus replica is removed soon, and the removed replica may be a healthy one.
	if n := len(r.Region.GetPeers()); n != c.cfg.Replicas {
		return fmt.Sprintf("%d replicas, want %d", n, c.cfg.Replicas)
	}
	for _, m := range r.Region.GetPeers() {
		s := c.store(world.NodeID(m.GetStoreId()))
		if s == nil || !c.World.Up(s.id) {
			return view.StoreName(world.NodeID(m.GetStoreId())) + " is down"
		}
		pending := false
		s.disk.WithoutFaults(func() { pending = s.store.ChangePending(id) }) // may read the log
		if !region.IsVoter(m) || pending {
			return "membership change pending"
		}
		v, ok := s.store.Peer(id) // avoid Peers, which is too slow with thousands of regions
		if !ok || v.Peer != m.GetId() || !v.Initialized {
			return view.StoreName(s.id) + " has no initialized replica"
		}
		if _, _, err := s.hash(v.Region); err != nil {
			return fmt.Sprintf("%s: %v", view.StoreName(s.id), err)
		}
	}
	return ""
}
