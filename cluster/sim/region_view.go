package sim

import (
	"cmp"
	"slices"

	"ordeal/cluster/internal/view"
	"ordeal/cluster/invariants"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
)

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

// ExplainQuiescence is like QuiescenceBlocker, and also mentions the regions and stores of the reason.
func (c *Sim) ExplainQuiescence() phrase.Text {
	return view.QuiescenceBlocker(c.storeViews(), c.cfg.Replicas)
}
