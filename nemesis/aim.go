package nemesis

import (
	"slices"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// A schedule is written before the run, so its faults select regions and stores by indexes. A step
// knows which ones it means. The following functions return the fault that selects them now, or nil
// if the region's state rules the fault out. The result must be injected before any time passes.

// indexOf returns the index by which a fault selects a region. ok is false if the region is gone, or is idle
// and would be passed over.
func indexOf(t target.Target, r target.Region) (index uint64, ok bool) {
	i := slices.IndexFunc(regionsOf(t), func(other target.Region) bool { return other.ID == r.ID })
	return uint64(i), i >= 0 && regionAt(t, uint64(i)).ID == r.ID
}

// aimAt returns the fault that build makes from the index of r.
func aimAt(t target.Target, r target.Region, build func(region uint64) Fault) Fault {
	if region, ok := indexOf(t, r); ok {
		return build(region)
	}
	return nil
}

// aimAtStore returns the fault that build makes from the index of r and that of n among the stores.
func aimAtStore(
	t target.Target, r target.Region, n world.NodeID, stores []world.NodeID, build func(region, store uint64) Fault,
) Fault {
	store := slices.Index(stores, n)
	if store < 0 {
		return nil
	}
	return aimAt(t, r, func(region uint64) Fault { return build(region, uint64(store)) })
}

// transferTo returns the fault that makes a follower the leader of its region.
func transferTo(t target.Target, r target.Region, n world.NodeID) Fault {
	if r.Leader == 0 || !slices.Contains(r.Voters(), n) {
		return nil
	}
	return aimAtStore(t, r, n, upOnly(t, electableFollowers(t, r)), func(region, store uint64) Fault {
		return TransferLeader{Region: region, To: store}
	})
}

// AddOn returns the fault that adds a voter of a region on a store.
func AddOn(t target.Target, r target.Region, n world.NodeID) Fault {
	return aimAtStore(t, r, n, spareStores(t, r), func(region, store uint64) Fault {
		return ConfChange{Kind: AddReplica, Region: region, To: store}
	})
}

// RemoveFrom returns the fault that removes the replica of a region from a store.
func RemoveFrom(t target.Target, r target.Region, n world.NodeID) Fault {
	return aimAtStore(t, r, n, r.Stores(), func(region, store uint64) Fault {
		return ConfChange{Kind: RemoveReplica, Region: region, From: store}
	})
}

// addLearnerOn returns the fault that adds a learner of a region on a store.
func addLearnerOn(t target.Target, r target.Region, n world.NodeID) Fault {
	return aimAtStore(t, r, n, spareStores(t, r), func(region, store uint64) Fault {
		return learnerFault{Region: region, On: store, End: learnerStays}
	})
}

// demoteOn returns the fault that makes a voter a learner. If there is a spare store, a joint change also
// adds a voter there.
func demoteOn(t target.Target, r target.Region, n world.NodeID) Fault {
	return aimAtStore(t, r, n, r.Voters(), func(region, store uint64) Fault {
		return jointFault{Region: region, From: store, Swaps: 1}
	})
}

// mergeInto returns the fault that merges a region into its neighbor.
func mergeInto(t target.Target, source, into target.Region) Fault {
	return aimAt(t, source, func(region uint64) Fault {
		return Merge{Region: region, Right: precedes(source, into)}
	})
}

// PowerLoss returns the fault that keeps a store or a member of PD down.
func PowerLoss(t target.Target, n world.NodeID) Fault { return Kill{Nodes: selectorOf(t, n)} }

// DiskFaultOn returns the fault that makes the disk of a store misbehave.
func DiskFaultOn(n world.NodeID, f world.DiskFault) Fault {
	return diskFault{Nodes: Store(n), DiskFault: f}
}

// ErrorsAt returns the fault that makes the operation at a failpoint fail on a store.
func ErrorsAt(point string, n world.NodeID) Fault {
	return crashAt{Point: point, Nodes: Store(n), Act: target.Act{Kind: target.ActError}}
}

// Isolation returns the fault that cuts a store off from the other stores, or a member of PD from the
// other members.
func Isolation(t target.Target, n world.NodeID) Partition {
	if sel := selectorOf(t, n); sel.selectsPD() {
		return pdPartition(sel, true /* fromOthers */, 0 /* stores */)
	}
	return isolate(Store(n))
}

// SeparationFromPD returns the fault that cuts some stores off from all members of PD.
func SeparationFromPD(t target.Target, stores ...world.NodeID) Fault {
	mask := maskOf(t, stores)
	if mask == 0 {
		return nil
	}
	return pdPartition(everyPDMember, false /* fromOthers */, mask)
}

func maskOf(t target.Target, stores []world.NodeID) (mask uint64) {
	for i, n := range storesOf(t) {
		if slices.Contains(stores, n) {
			mask |= 1 << (i % 64)
		}
	}
	return mask
}

func selectorOfStores(t target.Target, stores []world.NodeID) Selector {
	if len(stores) == 1 {
		return Store(stores[0])
	}
	return Stores(maskOf(t, stores))
}

// SeparationFrom returns the fault that cuts a store or a member of PD off from a node that the target
// does not list, such as an administrator's. If oneWay is set, only the messages to that node are lost.
func SeparationFrom(t target.Target, n, outsider world.NodeID, oneWay bool) Fault {
	return outsiderCut{Nodes: selectorOf(t, n), Node: uint64(outsider), OneWay: oneWay}
}

func selectorOf(t target.Target, n world.NodeID) Selector {
	if i := slices.Index(pdsOf(t), n); i >= 0 {
		return pdMemberSelector(uint64(i))
	}
	return Store(n)
}
