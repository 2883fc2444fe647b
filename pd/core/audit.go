package core

import (
	"bytes"
	"fmt"

	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
)

// Audit compares the cluster's indexes and statistics with its regions; see package audit.
func (c *Cluster) Audit(r *audit.Report) {
	r.AboutNode()
	audit.Equal(r, "the number of regions indexed by key", c.byKey.Len(), "the number by ID", c.byID.Len())
	audit.Equal(r, "the number of evicted versions", len(c.evicted.version),
		"the length of their queue", len(c.evicted.order))

	var previous *RegionInfo
	reported := 0
	c.byKey.Scan(func(it treeItem) bool {
		info := c.auditItem(r, it)
		if info == nil {
			return false
		}
		if previous != nil && region.Contains(previous.Region, it.start) {
			r.Differ("the region", info, "its predecessor, which overlaps it,", previous)
		}
		previous = info
		last := c.lastHeartbeat[it.id]
		audit.AtMost(r, "the arrival of the region's state", info.Reported, "its last heartbeat", last)
		if last != 0 {
			reported++
		}
		return true
	})
	r.AboutNode()
	audit.Equal(r, "the number of heartbeat times", len(c.lastHeartbeat), "the number of regions with one", reported)
	c.auditStoreStats(r)
}

// auditItem compares an element of a key index with its region. It returns the region, or nil after
// a mismatch.
func (c *Cluster) auditItem(r *audit.Report, it treeItem) *RegionInfo {
	r.About(audit.Region, it.id)
	r.Visit(1)
	info := c.Region(it.id)
	if info == nil || !bytes.Equal(it.start, info.Region.GetStartKey()) {
		r.Differ("the indexed start key", region.FormatKey(it.start), "the region", info)
		return nil
	}
	return info
}

// auditStoreStats compares the statistics of each store with those that its regions add up to.
func (c *Cluster) auditStoreStats(r *audit.Report) {
	var stores []uint64 // in the order of their first regions
	sums := map[uint64]*Counts{}
	for _, info := range c.byID.Scan {
		for _, p := range info.Region.GetPeers() {
			if sums[p.GetStoreId()] == nil {
				stores = append(stores, p.GetStoreId())
				sums[p.GetStoreId()] = &Counts{}
			}
			sums[p.GetStoreId()].recount(info, p)
		}
		r.Visit(len(info.Region.GetPeers()))
	}

	for _, store := range stores {
		r.About(audit.Store, store)
		if counts, sum := c.storeCounts(store), *sums[store]; counts != sum {
			audit.DifferInField(r, "the statistic", counts, "the sum of its regions", sum)
			return
		}
		c.auditRoleTrees(r, store, *sums[store])
	}
	r.AboutNode()
	audit.Equal(r, "the number of stores with statistics", len(c.statsByStore), "the number with peers", len(stores))
}

// recount adds p, a peer of r, to the counts. It shares no code with add, so that it does not
// repeat a bug of that method.
func (c *Counts) recount(r *RegionInfo, p *metapb.Peer) {
	c.Regions++
	c.Size += r.ApproximateSize
	c.Weight += Weight(r.ApproximateSize)
	c.WriteLoad += r.Load.Writes()
	if r.ApproximateSize == 0 {
		c.Unsized++
	}
	if r.Unmeasured || r.Leader == nil {
		c.Unmeasured++
	}
	if r.Leader == nil {
		c.Leaderless++
	}
	if r.IsPending(p.GetId()) {
		c.Pending++
	}
	switch {
	case r.LeaderStore() == p.GetStoreId():
		c.Leaders++
		c.LeaderLoad += r.Load.Total()
	case p.GetRole() == metapb.PeerRole_Learner:
		c.Learners++
	}
}

// roleNames holds the name of each Role.
var roleNames = [rolesCount]string{
	RoleLeader:   "leader",
	RoleFollower: "follower",
	RoleLearner:  "learner",
	RolePending:  "pending peer",
}

// auditRoleTrees compares the role trees of a store with its regions, whose counts are sum.
func (c *Cluster) auditRoleTrees(r *audit.Report, store uint64, sum Counts) {
	want := [rolesCount]int{
		RoleLeader:   sum.Leaders,
		RoleFollower: sum.Regions - sum.Leaders - sum.Learners,
		RoleLearner:  sum.Learners,
		RolePending:  sum.Pending,
	}
	var got [rolesCount]int
	for role, tree := range c.statsByStore[store].byRole {
		if tree == nil {
			continue
		}
		got[role] = tree.Len()
		tree.Scan(func(it treeItem) bool {
			if info := c.auditItem(r, it); info != nil && !rolesOn(info, store).has(Role(role)) {
				r.Differ(fmt.Sprintf("the indexed role of store %d", store), roleNames[role], "the region", info)
			}
			return true
		})
	}
	r.About(audit.Store, store)
	audit.Equal(r, "the count of indexed leaders, followers, learners and pending peers", got,
		"that of its regions", want)
}
