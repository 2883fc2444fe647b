package core

import (
	"cmp"
	"slices"

	"ordeal/world"
)

// Snapshot is the state of a Cluster at one moment. It is valid until the Cluster changes.
type Snapshot struct {
	regionTree
	now    world.Time
	stores []StoreInfo
	// roles are the peers on each store, in the order of stores.
	roles []roleTrees
}

// View returns a Snapshot that shares its regions with c, for decisions within one turn of an actor.
func (c *Cluster) View(now world.Time) *Snapshot {
	s := &Snapshot{regionTree: c.regionTree, now: now, stores: c.Stores(now)}
	s.roles = make([]roleTrees, len(s.stores))
	for i := range s.stores {
		if has := c.shares[s.stores[i].ID()]; has != nil {
			s.roles[i] = has.byRole
		}
	}
	return s
}

// Now is when the snapshot was taken.
func (s *Snapshot) Now() world.Time { return s.now }

// Stores returns all stores, tombstones included, by id. The slice must not be modified.
func (s *Snapshot) Stores() []StoreInfo { return s.stores }

// Store returns the store of that id, or nil.
func (s *Snapshot) Store(id uint64) *StoreInfo {
	if i, found := s.find(id); found {
		return &s.stores[i]
	}
	return nil
}

func (s *Snapshot) rolesOf(id uint64) *roleTrees {
	if i, found := s.find(id); found {
		return &s.roles[i]
	}
	return &roleTrees{}
}

func (s *Snapshot) find(id uint64) (i int, found bool) {
	return slices.BinarySearchFunc(s.stores, id, func(info StoreInfo, id uint64) int { return cmp.Compare(info.ID(), id) })
}
