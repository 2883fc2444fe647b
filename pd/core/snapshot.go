package core

import (
	"bytes"
	"sort"

	"ordeal/world"
)

// Snapshot is a read-only view of a Cluster, with the states that its stores have at one time. It
// is no copy, which would cost time in the number of regions, and is valid only until the Cluster
// changes.
type Snapshot struct {
	regionTree
	now    world.Time
	stores []StoreInfo
	// roles holds the peers on each store, indexed like stores.
	roles []roleTrees
}

// View returns a Snapshot for the decisions of one step of PD.
func (c *Cluster) View(now world.Time) *Snapshot {
	s := &Snapshot{regionTree: c.regionTree, now: now, stores: c.Stores(now)}
	s.roles = make([]roleTrees, len(s.stores))
	for i := range s.stores {
		if stats := c.statsByStore[s.stores[i].ID()]; stats != nil {
			s.roles[i] = stats.byRole
		}
	}
	return s
}

// Now returns the time at which the snapshot was taken.
func (s *Snapshot) Now() world.Time { return s.now }

// Stores returns all stores, including tombstones, sorted by ID. The slice must not be modified.
func (s *Snapshot) Stores() []StoreInfo { return s.stores }

// Store returns the store with the given ID, or nil.
func (s *Snapshot) Store(id uint64) *StoreInfo {
	if i, found := s.find(id); found {
		return &s.stores[i]
	}
	return nil
}

// rolesOf returns the peers on a store by role. They are empty if the store is unknown.
func (s *Snapshot) rolesOf(id uint64) *roleTrees {
	if i, found := s.find(id); found {
		return &s.roles[i]
	}
	return &roleTrees{}
}

// find returns the index of a store in s.stores.
func (s *Snapshot) find(id uint64) (i int, found bool) {
	// slices.BinarySearchFunc would copy each StoreInfo that it compares.
	i = sort.Search(len(s.stores), func(i int) bool { return s.stores[i].ID() >= id })
	return i, i < len(s.stores) && s.stores[i].ID() == id
}

// AscendByRole calls fn for each region in which the store has a peer with the given role, until fn
// returns false. It iterates in key order, starting at index n and wrapping around.
func (s *Snapshot) AscendByRole(store uint64, role Role, n int, fn func(*RegionInfo) bool) {
	t := s.rolesOf(store)[role]
	if t == nil || t.Len() == 0 {
		return
	}
	first, _ := t.GetAt(n % t.Len())
	more := true
	visit := func(it treeItem) bool {
		more = fn(s.Region(it.id))
		return more
	}
	t.Ascend(first, visit)
	if !more {
		return
	}
	// Wrap around, and stop at the first region that was visited.
	t.Scan(func(it treeItem) bool {
		if bytes.Compare(it.start, first.start) >= 0 {
			return false
		}
		return visit(it)
	})
}

// CountByRole returns the number of the store's peers with the given role.
func (s *Snapshot) CountByRole(store uint64, role Role) int {
	if t := s.rolesOf(store)[role]; t != nil {
		return t.Len()
	}
	return 0
}
