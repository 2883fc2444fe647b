package sim

import (
	"fmt"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// damage is the component of [Sim] that corrupts and destroys the disks of stores, and tracks
// whether the cluster has detected and repaired each loss. The loss of whole disks is in
// destroyed_store.go.
type damage struct {
	sim *Sim
	// corruptions lists every corrupted block, oldest first, including repaired ones.
	corruptions []*corruption
	// destroyed lists every store that has lost its disk, oldest first.
	destroyed []*destroyedStore
	// wiped lists the stores that were restarted with an empty disk and are not yet marked as lost.
	wiped []target.WipedStore
	// lastCopy is the latest result of CopyDisk, or nil.
	lastCopy *diskCopy
}

// corruption records a corrupted block on a store's disk.
type corruption struct {
	// storeID is the store that owns the disk.
	storeID world.NodeID
	// block is the corrupted block of a table.
	block *engine.Block
	// description names the table, the keys and the regions affected.
	description string
	// quarantined is the number of replicas that the store has quarantined since the corruption.
	quarantined int
	// repaired is set once all of the store's replicas are readable and no table contains the
	// block.
	repaired bool
	// contained is set if Damages has last found no unreadable replica in service.
	contained bool
}

// CorruptBlock implements target.Losses. It crashes the store, corrupts a block that holds
// data of the given regions only, and restarts the store. If no block qualifies, description is
// empty.
func (dm *damage) CorruptBlock(n world.NodeID, regions []uint64, block uint64) (description string, err error) {
	s := dm.sim.store(n)
	if s == nil {
		return "", fmt.Errorf("s%d not found", n)
	}
	// Read the state before the crash, which changes it.
	peers := dm.sim.peersOf(s)
	all := dm.sim.Regions()
	if _, err := dm.sim.Crash(n); err != nil {
		return "", err
	}

	qualifies := func(b *engine.Block) bool {
		hit := overlappingRegions(peers, b)
		hitsOthers := slices.ContainsFunc(hit, func(id uint64) bool { return !slices.Contains(regions, id) })
		return len(hit) > 0 && !hitsOthers && !overlapsFragileRegion(all, b)
	}
	var b *engine.Block
	s.disk.WithoutFaults(func() { b, err = s.disk.CorruptBlock(block, qualifies) })
	if b != nil {
		first := region.FormatKey(engine.UserKey(b.First))
		last := region.FormatKey(engine.UserKey(b.Last))
		description = fmt.Sprintf("corrupted %s at offset %d, keys %s to %s of regions %d",
			b.Table, b.From, first, last, overlappingRegions(peers, b))
		dm.corruptions = append(dm.corruptions, &corruption{storeID: n, block: b, description: description})
	}
	if err != nil {
		return description, err
	}
	return description, dm.sim.Restart(n)
}

// overlapsFragileRegion reports whether a block overlaps a region with fewer than three voters. The
// store may later receive a replica of that region and would have to quarantine it, and a region
// that loses one of two voters cannot recover.
func overlapsFragileRegion(regions []target.Region, b *engine.Block) bool {
	return slices.ContainsFunc(regions, func(r target.Region) bool {
		voters := xslices.Count(r.Peers, func(m target.Peer) bool { return !m.Learner })
		return voters < 3 && b.Overlaps(engine.DataRange(r.Start, r.End))
	})
}

// overlappingRegions returns the IDs of the regions that overlap a block.
func overlappingRegions(peers []event.Peer, b *engine.Block) []uint64 {
	overlaps := func(p event.Peer) bool {
		return p.Initialized && b.Overlaps(engine.DataRange(p.Region.GetStartKey(), p.Region.GetEndKey()))
	}
	return xslices.Select(peers, overlaps, func(p event.Peer) uint64 { return p.Region.GetId() })
}

// Damages implements target.Losses. It lists the lost stores and then the corrupted blocks. Damage
// that was once found repaired stays repaired.
func (dm *damage) Damages() []target.Damage {
	out := dm.lossDamages()
	for _, c := range dm.corruptions {
		d := target.Damage{Store: c.storeID, Description: c.description, Quarantined: c.quarantined}
		s := dm.sim.store(c.storeID)
		c.repaired = c.repaired || s.lost // lossDamages reports the lost disk
		if !c.repaired && dm.sim.World.Up(c.storeID) {
			d.Undetected = s.unreadableRegions()
			c.contained = len(d.Undetected) == 0
			needsSnapshot := func(id uint64) bool { return dm.needsSnapshot(s, id) }
			d.AwaitingSnapshot = slices.ContainsFunc(d.Undetected, needsSnapshot)
			intact := len(d.Undetected) == 0 && len(s.store.Quarantined()) == 0
			// No replica reads the block now, but one that moves here later might.
			d.Hidden = intact && s.disk.HasBlock(c.block)
			c.repaired = intact && !d.Hidden
		}
		d.Repaired = c.repaired
		out = append(out, d)
	}
	return out
}

// lacksData implements target.Traits.LacksData. Unlike Damages, it reads no disk.
func (dm *damage) lacksData(n world.NodeID) bool {
	isLost := func(loss *destroyedStore) bool { return loss.storeID == n }
	if dm.sim.IsFenced(n) || slices.ContainsFunc(dm.destroyed, isLost) {
		return true
	}
	return slices.ContainsFunc(dm.corruptions, func(c *corruption) bool {
		if c.storeID != n || c.repaired {
			return false
		}
		return !c.contained || (dm.sim.World.Up(n) && len(dm.sim.store(n).store.Quarantined()) > 0)
	})
}

// needsSnapshot reports whether a store's replica of a region is too far behind to catch up from
// the log.
func (dm *damage) needsSnapshot(s *simStore, id uint64) bool {
	own, _ := s.store.Peer(id)
	return slices.ContainsFunc(dm.sim.Peers(nil), func(p event.Peer) bool {
		return p.Leader && p.Region.GetId() == id && p.Truncated > own.Applied
	})
}

// unreadableRegions returns the regions whose active replicas on the store have unreadable data.
func (s *simStore) unreadableRegions() (ids []uint64) {
	for _, v := range s.store.Peers() {
		_, _, err := s.hash(v.Region)
		if v.Initialized && err != nil {
			ids = append(ids, v.Region.GetId())
		}
	}
	return ids
}

// MayReadCorruption reports whether a read of region r on the given store may encounter a corrupted
// block.
func (dm *damage) MayReadCorruption(storeID world.NodeID, r *metapb.Region) bool {
	return slices.ContainsFunc(dm.corruptions, func(c *corruption) bool {
		return c.storeID == storeID && c.block.Overlaps(engine.DataRange(r.GetStartKey(), r.GetEndKey()))
	})
}

// countQuarantined attributes a quarantined replica to the store's latest corruption.
func (dm *damage) countQuarantined(e event.Quarantined) {
	for _, c := range slices.Backward(dm.corruptions) {
		if c.storeID == e.Store {
			c.quarantined++
			break
		}
	}
}

// hasCorruption reports whether a block on the store's disk was corrupted.
func (dm *damage) hasCorruption(n world.NodeID) bool {
	return slices.ContainsFunc(dm.corruptions, func(c *corruption) bool { return c.storeID == n })
}

// markCorruptionsRepaired ends the corruptions of a store whose machine is gone.
func (dm *damage) markCorruptionsRepaired(n world.NodeID) {
	for _, c := range dm.corruptions {
		if c.storeID == n {
			c.repaired = true
		}
	}
}
