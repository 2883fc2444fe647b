package nemesis

import (
	"bytes"
	"slices"

	"ordeal/world"
)

// The helpers in this file query regions. Each call takes a new snapshot from the target, and a
// region may split, merge or move during any call that blocks. A fault therefore resolves its index
// once, and refers to the region by ID from then on.

// regionsFrom returns the regions in the order in which a fault with the index k tries them. It starts at
// the k-th by start key and wraps around, but idle regions come last.
func regionsFrom(t Target, k uint64) []Region {
	regions := regionsOf(t)
	var busy, idle []Region
	for i := range regions {
		if r := nth(regions, k+uint64(i)); r.Idle {
			idle = append(idle, r)
		} else {
			busy = append(busy, r)
		}
	}
	return append(busy, idle...)
}

// regionAt returns the first of regionsFrom, or the zero Region if there is none.
func regionAt(t Target, k uint64) Region {
	if regions := regionsFrom(t, k); len(regions) > 0 {
		return regions[0]
	}
	return Region{}
}

// selectRegion is like regionAt, but skips the fault if the region or its replicas are unknown.
func selectRegion(t Target, k uint64) Region {
	r := regionAt(t, k)
	if len(r.Peers) == 0 {
		skipf("no region is known")
	}
	noteRegion(t, r)
	return r
}

// selectRegionWithLeader is like regionWithLeader, but skips the fault if there is no such region.
func selectRegionWithLeader(t Target, k uint64) Region {
	r, ok := regionWithLeader(t, k)
	if !ok {
		skipf("no region has a known leader")
	}
	noteRegion(t, r)
	return r
}

// regionWithLeader returns the first of regionsFrom whose leader is known and up.
func regionWithLeader(t Target, k uint64) (Region, bool) {
	for _, r := range regionsFrom(t, k) {
		if r.Leader != 0 && t.Up(r.Leader) {
			return r, true
		}
	}
	return Region{}, false
}

// regionByID returns the region with the given ID and whether it exists.
func regionByID(t Target, id uint64) (Region, bool) {
	for _, r := range regionsOf(t) {
		if r.ID == id {
			return r, true
		}
	}
	return Region{}, false
}

// contains reports whether key lies in the region's range.
func (r Region) contains(key []byte) bool {
	return bytes.Compare(r.Start, key) <= 0 && (len(r.End) == 0 || bytes.Compare(key, r.End) < 0)
}

// storesWhere returns, in ascending order, the stores of the region's replicas that satisfy match.
func (r Region) storesWhere(match func(Peer) bool) (nodes []world.NodeID) {
	for _, p := range r.Peers {
		if match(p) {
			nodes = append(nodes, p.Store)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// stores returns the stores of all replicas.
func (r Region) stores() []world.NodeID { return r.storesWhere(func(Peer) bool { return true }) }

// voters returns the stores of the replicas that are not learners.
func (r Region) voters() []world.NodeID {
	return r.storesWhere(func(p Peer) bool { return !p.Learner })
}

// followers returns the stores of all replicas except the leader's.
func (r Region) followers() []world.NodeID { return without(r.stores(), []world.NodeID{r.Leader}) }

// spareStores returns the stores that can take a new replica of r: those that are up, are not being
// decommissioned, and have none.
func spareStores(t Target, r Region) []world.NodeID {
	inService := without(storesOf(t), decommissionedStores(t))
	return upOnly(t, without(inService, r.stores()))
}

// selectSpareStore returns the k-th spare store, wrapping around, as the choice of a field. It skips
// the fault if there is none.
func selectSpareStore(t Target, field string, r Region, k uint64) world.NodeID {
	spare := nonEmpty(spareStores(t, r), "every running store already has a replica of region %d", r.ID)
	return chooseNode(t, field, spare, k)
}
