package sim

import (
	"fmt"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/world"
)

// Peers implements event.View.
func (c *Sim) Peers(all []event.Peer) []event.Peer {
	for _, s := range c.runningStores() {
		all = s.store.AppendPeers(all)
	}
	return all
}

// Machine implements event.View.
// The node must be an existing store.
func (c *Sim) Machine(node world.NodeID) event.Machine {
	s := c.store(node)
	now := c.World.Now()
	m := event.Machine{
		Uptime:  now.Sub(s.upSince),
		Healthy: c.isHealthy(node) && !c.hasErrorFailpoint(node),
		Blocked: s.diskStalled,
		DiskLow: s.diskFault.Low,
	}
	if !m.Blocked && !c.World.Paused(node) {
		m.ResponsiveFor = now.Sub(max(c.lastResume(), s.responsiveSince))
	}
	return m
}

// Down implements event.View.
func (c *Sim) Down() map[world.NodeID]time.Duration {
	down := map[world.NodeID]time.Duration{}
	for _, s := range c.allStores() {
		if !c.World.Up(s.id) {
			down[s.id] = c.World.Now().Sub(s.downSince)
		}
	}
	return down
}

// PDRegions implements event.View. It returns no leader while PD has none, the leader's machine is
// unhealthy or PD is being rebuilt, because PD's view need not converge then.
func (c *Sim) PDRegions() (leader world.NodeID, regions []uint64) {
	leader = c.PDLeader()
	if leader == 0 || !c.isHealthy(leader) {
		return 0, nil
	}
	if rebuilding, _ := c.PDMember(leader).Rebuilding(); rebuilding {
		return 0, nil
	}
	return leader, xslices.Map(c.PDMember(leader).Regions(), (*core.RegionInfo).ID)
}

// CanVote implements event.View.
func (c *Sim) CanVote(region uint64, peer *metapb.Peer) bool {
	s := c.store(world.NodeID(peer.GetStoreId()))
	return s != nil && c.World.Up(s.id) && s.store.CanVote(region, peer.GetId())
}

// PendingWrites implements event.View.
func (c *Sim) PendingWrites(storeID world.NodeID, region uint64) int {
	if s := c.store(storeID); s != nil {
		p, _ := s.store.Peer(region)
		return p.PendingWrites
	}
	return 0
}

// CountHibernating returns the number of hibernating peers and the total number of peers on running
// stores.
func (c *Sim) CountHibernating() (hibernating, all int) {
	peers := c.Peers(nil)
	hibernating = xslices.Count(peers, func(p event.Peer) bool { return p.Hibernating })
	return hibernating, len(peers)
}

// UnfinishedSizeChecks describes a region that its leader still has to measure, split or merge
// because of its size, or returns "". In an idle cluster, every region must eventually finish this
// work.
func (c *Sim) UnfinishedSizeChecks() string {
	for _, p := range c.Peers(nil) {
		if p.SizeCheckPending {
			return fmt.Sprintf("region %d still has a pending size check, split or merge", p.Region.GetId())
		}
	}
	return ""
}
