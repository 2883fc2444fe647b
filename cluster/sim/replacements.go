package sim

import (
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/cluster/internal/view"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/world"
)

// Decommission implements nemesis.Decommissions, and records the store if PD accepts the request.
func (c *Sim) Decommission(p world.Proc, n world.NodeID) error {
	err := c.AdminClient(p).RemoveStore(uint64(n), false)
	if err == nil && !slices.Contains(c.decommissioned, n) {
		c.decommissioned = append(c.decommissioned, n)
	}
	return err
}

// Decommissioning implements nemesis.Decommissions. It includes stores whose removal PD accepted
// even though the response was lost.
func (c *Sim) Decommissioning() []world.NodeID {
	out := slices.Clone(c.decommissioned)
	for _, s := range c.PD().Stores() {
		if n := world.NodeID(s.ID()); s.State >= core.StoreOffline && !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return out
}

// Join implements nemesis.Decommissions.
func (c *Sim) Join(world.Proc) (world.NodeID, error) {
	n, err := c.AddEmptyStore()
	if err == nil {
		c.joined = append(c.joined, n)
	}
	return n, err
}

// Joined implements nemesis.Decommissions.
func (c *Sim) Joined() int { return len(c.joined) }

// keptTombstonesMax is the number of removed stores that keep running, to test that delayed messages do not
// revive them.
const keptTombstonesMax = 3

// DiscardOldStores implements nemesis.Decommissions. It keeps a long run from accumulating unused
// machines.
func (c *Sim) DiscardOldStores() int {
	pdStores := c.PD().Stores()
	for _, s := range pdStores {
		// PD accepted the removal, but no client received the response. Stores that are merely
		// offline are skipped, because the offline state may exist only in the PD leader's memory.
		if n := world.NodeID(s.ID()); s.State == core.StoreTombstone && !slices.Contains(c.decommissioned, n) {
			c.decommissioned = append(c.decommissioned, n)
		}
	}
	tombstones := xslices.Filter(c.decommissioned, func(n world.NodeID) bool {
		return c.store(n) != nil && c.removalBlocker(n, pdStores) == ""
	})
	for _, n := range tombstones[:max(len(tombstones)-keptTombstonesMax, 0)] {
		c.removeMachine(n)
	}
	return cluster.StoresMax - len(c.stores)
}

// removeMachine removes the machine of a decommissioned store.
func (c *Sim) removeMachine(n world.NodeID) {
	if err := c.World.RemoveNode(n); err != nil {
		panic(fmt.Sprintf("cluster: %v", err)) // the node is known to exist
	}
	c.stores = slices.DeleteFunc(c.stores, func(s *simStore) bool { return s.id == n })
	for _, r := range c.corruptions {
		r.repaired = r.repaired || r.storeID == n
	}
}

// ReplacementOf implements nemesis.Decommissions.
func (c *Sim) ReplacementOf(n world.NodeID) world.NodeID {
	// A new store has a higher ID than all existing ones, so chains of replacements have no cycles.
	for i := slices.Index(c.decommissioned, n); i >= 0 && i < len(c.joined); i++ {
		if c.joined[i] > n {
			return c.joined[i]
		}
	}
	return 0
}

// ReplicasWanted implements nemesis.Decommissions.
func (c *Sim) ReplicasWanted() int { return c.cfg.Replicas }

// UnfinishedRemovals describes the first decommissioned store whose removal is incomplete, or
// returns "" if there is none. A removal is complete when PD lists the store as a tombstone and the
// store holds no peers or data.
func (c *Sim) UnfinishedRemovals() string {
	pdStores := c.PD().Stores()
	for _, n := range c.Decommissioning() {
		if why := c.removalBlocker(n, pdStores); why != "" {
			return why
		}
	}
	return ""
}

// removalBlocker returns the reason why the removal of store n is incomplete, or "". The last
// argument is PD's list of stores.
func (c *Sim) removalBlocker(n world.NodeID, pdStores []core.StoreInfo) string {
	state := storeInfo(pdStores, uint64(n)).State // up, if PD does not know the store
	if s := c.store(n); s != nil && !s.lost {
		if !c.World.Up(n) {
			return view.StoreName(n) + " is down"
		}
		// A corrupt block that belongs to no peer may remain, because it is never read.
		var peers, pairs int
		var err error
		s.disk.WithoutFaults(func() { peers, pairs, err = s.store.CountPeersAndPairs() })
		switch {
		case peers > 0 || pairs > 0:
			return fmt.Sprintf("decommissioned store %s has %d peers and %d key-value pairs", view.StoreName(n), peers, pairs)
		case err != nil && !c.hasCorruption(n):
			return fmt.Sprintf("decommissioned store %s is unreadable: %v", view.StoreName(n), err)
		}
	}
	if state != core.StoreTombstone {
		return fmt.Sprintf("decommissioned store %s is empty or lost, but has state %s in PD", view.StoreName(n), state)
	}
	return ""
}
