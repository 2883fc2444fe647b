package sim

import (
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/world"
)

// replacements is the component of [Sim] that tracks the stores that are decommissioned and the
// stores that take their places.
type replacements struct {
	sim *Sim
	// decommissioned lists the stores whose removal PD has accepted.
	decommissioned []world.NodeID
	// joined lists their replacements, in the same order.
	joined []world.NodeID
}

// Decommission implements target.Losses, and records the store if PD accepts the request.
func (rp *replacements) Decommission(p world.Proc, n world.NodeID) error {
	if err := rp.sim.AdminClient(p).RemoveStore(uint64(n), false /* cancel */); err != nil {
		return err
	}
	if !slices.Contains(rp.decommissioned, n) {
		rp.decommissioned = append(rp.decommissioned, n)
	}
	return nil
}

// Decommissioning implements target.Losses. It includes stores whose removal PD accepted
// even though the response was lost.
func (rp *replacements) Decommissioning() []world.NodeID {
	out := slices.Clone(rp.decommissioned)
	for _, s := range rp.sim.PD().Stores() {
		n := world.NodeID(s.ID())
		if s.State >= core.StoreOffline && !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return out
}

// Join implements target.Losses.
func (rp *replacements) Join(world.Proc) (world.NodeID, error) {
	n, err := rp.sim.AddEmptyStore()
	if err != nil {
		return n, err
	}
	rp.joined = append(rp.joined, n)
	return n, nil
}

// Joined implements target.Losses.
func (rp *replacements) Joined() int { return len(rp.joined) }

// keptTombstonesMax is the number of removed stores that keep running, to test that delayed
// messages do not revive them.
const keptTombstonesMax = 3

// DiscardOldStores implements target.Losses. It keeps a long run from accumulating unused
// machines.
// It returns the number of stores that can still be added.
func (rp *replacements) DiscardOldStores() int {
	pdStores := rp.sim.PD().Stores()
	for _, s := range pdStores {
		// PD accepted the removal, but no client received the response. Stores that are merely
		// offline are skipped, because the offline state may exist only in the PD leader's memory.
		n := world.NodeID(s.ID())
		if s.State == core.StoreTombstone && !slices.Contains(rp.decommissioned, n) {
			rp.decommissioned = append(rp.decommissioned, n)
		}
	}
	tombstones := xslices.Filter(rp.decommissioned, func(n world.NodeID) bool {
		return rp.sim.store(n) != nil && rp.removalBlocker(n, pdStores) == ""
	})
	surplus := max(len(tombstones)-keptTombstonesMax, 0)
	for _, n := range tombstones[:surplus] {
		rp.removeMachine(n)
	}
	return cluster.StoresMax - len(rp.sim.allStores())
}

// removeMachine removes the machine of a decommissioned store.
func (rp *replacements) removeMachine(n world.NodeID) {
	if err := rp.sim.World.RemoveNode(n); err != nil {
		panic(fmt.Sprintf("cluster: %v", err)) // the node is known to exist
	}
	rp.sim.forgetStore(n)
	rp.sim.markCorruptionsRepaired(n)
}

// ReplacementOf implements target.Losses.
func (rp *replacements) ReplacementOf(n world.NodeID) world.NodeID {
	// A new store has a higher ID than all existing ones, so chains of replacements have no cycles.
	for i := slices.Index(rp.decommissioned, n); i >= 0 && i < len(rp.joined); i++ {
		if rp.joined[i] > n {
			return rp.joined[i]
		}
	}
	return 0
}

// ReplicasWanted implements target.Losses.
func (rp *replacements) ReplicasWanted() int { return rp.sim.cfg.Replicas }

// UnfinishedRemovals describes the first decommissioned store whose removal is incomplete, or
// returns "" if there is none. A removal is complete when PD lists the store as a tombstone and the
// store holds no peers or data.
func (rp *replacements) UnfinishedRemovals() phrase.Text {
	pdStores := rp.sim.PD().Stores()
	for _, n := range rp.Decommissioning() {
		if reason := rp.removalBlocker(n, pdStores); reason != "" {
			return phrase.Mention(reason, phrase.Store(n).Objects())
		}
	}
	return phrase.Text{}
}

// removalBlocker returns the reason why the removal of store n is incomplete, or "". pdStores is
// PD's list of stores.
func (rp *replacements) removalBlocker(n world.NodeID, pdStores []core.StoreInfo) string {
	state := storeInfo(pdStores, uint64(n)).State // up, if PD does not know the store
	if s := rp.sim.store(n); s != nil && !s.lost {
		if !rp.sim.World.Up(n) {
			return cluster.StoreName(n) + " is down"
		}
		// A corrupt block that belongs to no peer may remain, because it is never read.
		var peers, pairs int
		var err error
		s.disk.WithoutFaults(func() { peers, pairs, err = s.store.CountPeersAndPairs() })
		switch {
		case peers > 0 || pairs > 0:
			return fmt.Sprintf("decommissioned store %s has %d peers and %d key-value pairs",
				cluster.StoreName(n), peers, pairs)
		case err != nil && !rp.sim.hasCorruption(n):
			return fmt.Sprintf("decommissioned store %s is unreadable: %v", cluster.StoreName(n), err)
		}
	}
	if state != core.StoreTombstone {
		return fmt.Sprintf("decommissioned store %s is empty or lost, but has state %s in PD",
			cluster.StoreName(n), state)
	}
	return ""
}
