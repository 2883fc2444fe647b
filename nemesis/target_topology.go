package nemesis

import (
	"ordeal/world"
)

// The helpers in this file work on any target. If it lacks a capability, they return the result for
// a system in which the corresponding faults never happen.

// callOptional calls a capability's method, or returns the zero value if the target lacks the
// capability.
func callOptional[P, R any](t Target, method func(P) R) (result R) {
	if p, ok := As[P](t); ok {
		return method(p)
	}
	return result
}

// NodesOf returns the nodes with the given role in ascending order.
func NodesOf(t Target, role Role) (ids []world.NodeID) {
	for _, n := range t.Nodes() {
		if n.Role == role {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

func storesOf(t Target) []world.NodeID  { return NodesOf(t, RoleStore) }
func pdsOf(t Target) []world.NodeID     { return NodesOf(t, RolePD) }
func clientsOf(t Target) []world.NodeID { return NodesOf(t, RoleClient) }

// implicitRegionID is the ID of the single implicit region of a target without a RegionMap.
const implicitRegionID = 1

// regionsOf returns the target's regions. A target without a RegionMap is treated as one region.
func regionsOf(t Target) []Region {
	if r, ok := As[RegionMap](t); ok {
		return r.Regions()
	}
	whole := Region{ID: implicitRegionID, Leader: callOptional(t, Leaders.Leader)}
	for _, n := range storesOf(t) {
		whole.Peers = append(whole.Peers, Peer{ID: uint64(n), Store: n})
	}
	return []Region{whole}
}

func pdLeader(t Target) world.NodeID { return callOptional(t, PDLeaders.PDLeader) }

func failpointsOf(t Target) []string { return callOptional(t, FailpointControl.Failpoints) }

func statesOf(t Target) []string { return callOptional(t, StateWatch.States) }

// decommissionedStores returns the stores that are being or have been decommissioned.
func decommissionedStores(t Target) []world.NodeID {
	return callOptional(t, Decommissions.Decommissioning)
}

// lostStores returns the stores that lost their disks.
func lostStores(t Target) []world.NodeID { return callOptional(t, DiskDamage.DestroyedStores) }

func wipedStores(t Target) []WipedStore { return callOptional(t, DiskDamage.WipedStores) }

func damagesOf(t Target) []Damage { return callOptional(t, Health.Damages) }

// joinedCount returns the number of replacement stores that have joined.
func joinedCount(t Target) int { return callOptional(t, Decommissions.Joined) }

// replacementOf returns the store that replaced a discarded one, or 0.
func replacementOf(t Target, n world.NodeID) world.NodeID {
	return callOptional(t, func(r Decommissions) world.NodeID { return r.ReplacementOf(n) })
}

// upOnly returns the nodes that are up.
func upOnly(t Target, nodes []world.NodeID) []world.NodeID { return filter(nodes, t.Up) }

// canLoseStore reports whether a majority of stores stays up if one more goes down.
func canLoseStore(t Target) bool { return len(upOnly(t, storesOf(t)))-1 > len(storesOf(t))/2 }
