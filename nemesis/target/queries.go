package target

import (
	"fmt"
	"strings"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// These queries work on any target. If it lacks a capability, they return the result for
// a system in which the corresponding faults never happen.

// Optional calls a capability's method, or returns the zero value if the target lacks the
// capability.
func Optional[P, R any](t Target, method func(P) R) (result R) {
	if p, ok := As[P](t); ok {
		return method(p)
	}
	return result
}

// StoresOf returns the stores, in ascending order.
func StoresOf(t Target) []world.NodeID { return NodesOf(t, RoleStore) }

// PDsOf returns the members of PD, in ascending order.
func PDsOf(t Target) []world.NodeID { return NodesOf(t, RolePD) }

// ClientsOf returns the nodes of the clients, in ascending order.
func ClientsOf(t Target) []world.NodeID { return NodesOf(t, RoleClient) }

// NonVotersOf returns the stores that never vote; see target.Node.NonVoter. t may be nil.
func NonVotersOf(t Target) []world.NodeID {
	if t == nil {
		return nil
	}
	return xslices.Difference(StoresOf(t), VotersOf(t))
}

// ElectableFollowers returns the followers of r, except the stores that never vote. It includes
// other learners, which a promotion may turn into voters at any time.
func ElectableFollowers(t Target, r Region) []world.NodeID {
	return xslices.Difference(r.Followers(), NonVotersOf(t))
}

// implicitRegionID is the ID of the single implicit region of a target without a RegionMap.
const implicitRegionID = 1

// RegionsOf returns the target's regions. A target without a RegionMap is treated as one region.
func RegionsOf(t Target) []Region {
	if r, ok := As[RegionMap](t); ok {
		return r.Regions()
	}
	whole := Region{ID: implicitRegionID, Leader: Optional(t, Leaders.Leader)}
	for _, n := range t.Nodes() {
		if n.Role == RoleStore {
			whole.Peers = append(whole.Peers, Peer{ID: uint64(n.ID), Store: n.ID, Learner: n.NonVoter})
		}
	}
	return []Region{whole}
}

// PDLeader returns the leader of PD, or 0 if that is unknown.
func PDLeader(t Target) world.NodeID { return Optional(t, PDLeaders.PDLeader) }

// FailpointsOf returns the names of the target's failpoints.
func FailpointsOf(t Target) []string {
	return Optional(t, FailpointControl.Failpoints)
}

// StatesOf returns the names of the states that the target can report.
func StatesOf(t Target) []string { return Optional(t, StateWatch.States) }

// DecommissionedStores returns the stores that are being or have been decommissioned.
func DecommissionedStores(t Target) []world.NodeID {
	return Optional(t, Losses.Decommissioning)
}

// UpOnly returns those of some nodes that are up.
func UpOnly(t Target, nodes []world.NodeID) []world.NodeID { return xslices.Filter(nodes, t.Up) }

// The following helpers query regions. Each call takes a new snapshot from the target, and a
// region may split, merge or move during any call that blocks. A fault therefore resolves its index
// once, and refers to the region by ID from then on.

// RegionsFrom returns the regions in the order in which a fault with the index k tries them. It starts at
// the k-th by start key and wraps around, but idle regions come last.
func RegionsFrom(t Target, k uint64) []Region {
	regions := RegionsOf(t)
	var busy, idle []Region
	for i := range regions {
		if r := xslices.Nth(regions, k+uint64(i)); r.Idle {
			idle = append(idle, r)
		} else {
			busy = append(busy, r)
		}
	}
	return append(busy, idle...)
}

// RegionAt returns the first of RegionsFrom, or the zero Region if there is none.
func RegionAt(t Target, k uint64) Region {
	if regions := RegionsFrom(t, k); len(regions) > 0 {
		return regions[0]
	}
	return Region{}
}

// RegionWithLeader returns the first of RegionsFrom whose leader is known and up.
func RegionWithLeader(t Target, k uint64) (Region, bool) {
	for _, r := range RegionsFrom(t, k) {
		if HasLiveLeader(t, r) {
			return r, true
		}
	}
	return Region{}, false
}

// HasLiveLeader reports whether the leader of r is known and up.
func HasLiveLeader(t Target, r Region) bool { return r.Leader != 0 && t.Up(r.Leader) }

// RegionByID returns the region with an ID, if it exists.
func RegionByID(t Target, id uint64) (Region, bool) {
	for _, r := range RegionsOf(t) {
		if r.ID == id {
			return r, true
		}
	}
	return Region{}, false
}

// SpareStores returns the stores that can take a new replica of r: those that are up, are not being
// decommissioned, and have none.
func SpareStores(t Target, r Region) []world.NodeID {
	inService := xslices.Difference(StoresOf(t), DecommissionedStores(t))
	return UpOnly(t, xslices.Difference(inService, r.Stores()))
}

// OnState calls then once, in a proc of its own, when a store reaches a state in the region with
// the given ID, or in any region if that is 0. cancel ends the wait.
func OnState(
	t Target, state string, region uint64, then func(world.Proc, Match),
) (cancel func(), err error) {
	return Capability[StateWatch](t).Await(Condition{State: state}, region, then)
}

// Has reports whether t has the capability P.
func Has[P any](t Target) bool {
	_, ok := As[P](t)
	return ok
}

// Capability returns t's implementation of P. It panics if there is none, so a fault must declare P
// among its needs.
func Capability[P any](t Target) P {
	p, ok := As[P](t)
	if !ok {
		panic(fmt.Sprintf("nemesis: fault uses undeclared capability %T, which the target lacks",
			(*P)(nil)))
	}
	return p
}

// IsConcurrent reports whether several procs may call a target at once.
func IsConcurrent(t Target) bool { return TraitsOf(t).Go != nil }

// SplitByMask separates the nodes whose positions are set in a mask from the others. Nodes beyond
// the 64th share bits.
func SplitByMask[T any](mask uint64, nodes []T) (in, out []T) {
	for i, n := range nodes {
		bit := uint64(1) << (i % 64)
		if mask&bit != 0 {
			in = append(in, n)
		} else {
			out = append(out, n)
		}
	}
	return in, out
}

// Failpoints at which an operation can fail have names that start with ErrorPrefix. All others
// start with crashPrefix.
const (
	ErrorPrefix = "error"
	crashPrefix = "crash"
)

// SplitPoints separates the failpoints at which a node can crash from those at which operations can
// fail.
func SplitPoints(all []string) (crashes, errors []string) {
	return WithPrefix(all, crashPrefix), WithPrefix(all, ErrorPrefix)
}

// WithPrefix returns the names that begin with a prefix.
func WithPrefix(names []string, prefix string) []string {
	return xslices.Filter(names, func(n string) bool { return strings.HasPrefix(n, prefix) })
}
