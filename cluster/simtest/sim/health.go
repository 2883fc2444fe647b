package sim

import (
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/cluster/internal/view"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/pd/core"
	"ordeal/world"
)

// A fault that destroys a replica must not cost a region its quorum. The checks in this file tell a
// nemesis whether the regions can afford such a loss now.

// Unhealthy implements target.Losses. It maps the ID of each region that cannot afford to lose a
// replica to the reason. It reads all data of the replicas that it checks.
func (c *Sim) Unhealthy() map[uint64]string {
	unhealthy := map[uint64]string{}
	for _, r := range view.Regions(c.storeViews()) {
		if reason := c.unhealthyReason(r); reason != "" {
			unhealthy[r.Region.GetId()] = reason
		}
	}
	return unhealthy
}

// UnhealthyOn implements target.Losses. It returns the reason why the cluster cannot afford to
// lose store n now, or "" if it can.
func (c *Sim) UnhealthyOn(n world.NodeID) string {
	registered := slices.ContainsFunc(c.PD().Stores(), func(s core.StoreInfo) bool { return s.ID() == uint64(n) })
	if !registered {
		return fmt.Sprintf("%s has not registered with PD yet, so its loss cannot be reported", cluster.StoreName(n))
	}
	// A peer that has applied its removal is kept while the last voter may still need its vote.
	var held []event.Peer
	if s := c.store(n); s != nil {
		held = c.peersOf(s)
	}
	for _, r := range view.Regions(c.storeViews()) {
		isMember := region.FindPeer(r.Region, uint64(n)) != nil
		hasPeer := slices.ContainsFunc(held, func(p event.Peer) bool { return p.Region.GetId() == r.Region.GetId() })
		if !isMember && !hasPeer {
			continue
		}
		if reason := c.unhealthyReason(r); reason != "" {
			return fmt.Sprintf("region %d: %s", r.Region.GetId(), reason)
		}
	}
	return ""
}

// unhealthyReason returns the reason why a region cannot afford to lose a replica, or "". A healthy
// region has a leader and exactly the configured replicas, all of which are readable voters on
// running stores, and no membership change or merge is under way.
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
			return cluster.StoreName(world.NodeID(m.GetStoreId())) + " is down"
		}
		pending := false
		s.disk.WithoutFaults(func() { pending = s.store.ChangePending(id) }) // may read the log
		if !region.IsVoter(m) || pending {
			return "membership change pending"
		}
		v, ok := s.store.Peer(id) // avoid Peers, which is too slow with thousands of regions
		if !ok || v.Peer != m.GetId() || !v.Initialized {
			return cluster.StoreName(s.id) + " has no initialized replica"
		}
		if _, _, err := s.hash(v.Region); err != nil {
			return fmt.Sprintf("%s: %v", cluster.StoreName(s.id), err)
		}
	}
	return ""
}
