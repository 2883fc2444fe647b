package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/cluster/internal/view"
	"ordeal/cluster/simtest/invariants"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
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

// ResponsiveFor implements event.View.
func (c *Sim) ResponsiveFor(node world.NodeID) time.Duration {
	s := c.store(node)
	if s.diskStalled || s.store.IsRejoining() {
		return 0
	}
	return c.World.Now().Sub(max(s.upSince, s.responsiveSince))
}

// DiskUsage returns the bytes that a running store's data occupies, and the free bytes of its disk.
func (c *Sim) DiskUsage(node world.NodeID) (used, free uint64) {
	e := c.store(node).engine
	return e.UsedBytes(), e.FreeBytes()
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

// PDRegions implements event.View.
func (c *Sim) PDRegions() (leader world.NodeID, regions []uint64) {
	leader = c.PDLeader()
	if leader == 0 {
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
func (c *Sim) UnfinishedSizeChecks() phrase.Text {
	for _, p := range c.Peers(nil) {
		if p.SizeCheckPending {
			return phrase.Format("%s still has a pending size check, split or merge", phrase.Region(p.Region.GetId()))
		}
	}
	return phrase.Text{}
}

// storeViews returns the state of every store that is not lost. For a store that is down, it
// returns the last known state.
func (c *Sim) storeViews() []view.Store {
	all := make([]view.Store, 0, len(c.allStores()))
	for _, s := range c.allStores() {
		if s.lost {
			continue
		}
		state := view.Store{ID: s.id, Up: c.World.Up(s.id), Peers: c.peersOf(s)}
		if state.Up {
			state.Quarantined = s.store.Quarantined()
		}
		all = append(all, state)
	}
	return all
}

// Regions implements target.RegionMap. It reads the stores directly, so the result may be ahead of
// PD's. It is sorted by start key. A region whose stores are all down is listed without a leader.
func (c *Sim) Regions() []target.Region {
	regions := view.ForNemesis(view.Regions(c.storeViews()), c.StaysJoint)
	for i, r := range regions {
		regions[i].Idle = c.UsedKeys != nil && !c.UsedKeys.Overlaps(c.KeysBetween(r.Start, r.End))
	}
	return regions
}

// region returns the current descriptor of a region, or nil.
func (c *Sim) region(id uint64) *metapb.Region { return view.Find(view.Regions(c.storeViews()), id) }

// Replicas hashes every readable, initialized replica on the stores that are up. The result is
// sorted by region and then by store.
func (c *Sim) Replicas() (all []invariants.ReplicaHash) {
	for _, s := range c.runningStores() {
		for _, v := range s.store.Peers() {
			if !v.Initialized {
				continue
			}
			hash, pairs, err := s.hash(v.Region)
			if err != nil {
				continue // undetected corruption, which Damages reports
			}
			all = append(all, invariants.ReplicaHash{
				Store:  s.id,
				Region: v.Region.GetId(),
				Index:  v.Applied,
				Hash:   hash,
				Pairs:  pairs,
			})
		}
	}
	slices.SortStableFunc(all, func(a, b invariants.ReplicaHash) int { return cmp.Compare(a.Region, b.Region) })
	return all
}

// Disks returns the disks of the stores that are up.
func (c *Sim) Disks() []*simdisk.Disk {
	return xslices.Map(c.runningStores(), func(s *simStore) *simdisk.Disk { return s.disk })
}

// QuiescenceBlocker returns the reason why the cluster is not quiescent, or "" if it is. In a
// quiescent cluster, every region has a leader and all its replicas are in sync.
func (c *Sim) QuiescenceBlocker() string { return c.ExplainQuiescence().String() }

// ExplainQuiescence is like QuiescenceBlocker, and also mentions the regions and stores of the
// reason.
func (c *Sim) ExplainQuiescence() phrase.Text {
	return view.QuiescenceBlocker(c.storeViews(), c.cfg.Replicas)
}

// UsesLeases reports whether the leaders of a running store serve reads under their leases.
func (c *Sim) UsesLeases(n world.NodeID) bool { return c.store(n).store.UsesLeases() }

// UnreadyStore describes a running store that would fail its readiness probe, or returns "".
func (c *Sim) UnreadyStore() phrase.Text {
	for _, s := range c.allStores() {
		if s.lost || !c.World.Up(s.id) {
			continue
		}
		if err := s.store.CheckCaughtUp(); err != nil {
			return phrase.Format("%s is not ready: %v", phrase.Store(s.id), err)
		}
	}
	return phrase.Text{}
}

// Describe returns a one-line summary of a region's state on each store, for diagnosing stalls.
func (c *Sim) Describe(id uint64) string {
	var lines []string
	for _, s := range c.allStores() {
		for _, v := range c.peersOf(s) {
			if v.Region.GetId() != id {
				continue
			}
			lines = append(lines, fmt.Sprintf("s%d: %s", s.id, describePeer(v)))
		}
		if c.World.Up(s.id) && slices.Contains(s.store.Quarantined(), id) {
			lines = append(lines, fmt.Sprintf("s%d: quarantined", s.id))
		}
	}
	return strings.Join(lines, "; ")
}

// describePeer summarizes the descriptor, the Raft progress and the unusual states of a peer.
func describePeer(p event.Peer) string {
	text := fmt.Sprintf("peer %d of %s, term %d, last index %d, committed %d, applied %d",
		p.Peer, region.Format(p.Region), p.Term, p.Last, p.Commit, p.Applied)
	if p.Leader {
		text += ", leader"
	}
	if !p.Initialized {
		text += ", uninitialized"
	}
	if p.Hibernating {
		text += ", hibernating"
	}
	if p.Merging {
		text += ", merging"
	}
	return text
}
