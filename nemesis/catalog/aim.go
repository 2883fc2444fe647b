package catalog

import (
	"slices"

	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A schedule is written before the run, so its faults select regions and stores by indexes. A step
// knows which ones it means. The following functions return the fault that selects them now, or nil
// if the region's state rules the fault out. The result must be injected before any time passes.

// indexOf returns the index by which a fault selects a region. ok is false if the region is gone, or is idle
// and would be passed over.
func indexOf(t target.Target, r target.Region) (index uint64, ok bool) {
	i := slices.IndexFunc(target.RegionsOf(t), func(other target.Region) bool { return other.ID == r.ID })
	return uint64(i), i >= 0 && target.RegionAt(t, uint64(i)).ID == r.ID
}

// AimAt returns the fault that build makes from the index of r.
func AimAt(t target.Target, r target.Region, build func(region uint64) fault.Fault) fault.Fault {
	if region, ok := indexOf(t, r); ok {
		return build(region)
	}
	return nil
}

// AimAtStore returns the fault that build makes from the index of r and that of n among the stores.
func AimAtStore(
	t target.Target, r target.Region, n world.NodeID, stores []world.NodeID,
	build func(region, store uint64) fault.Fault,
) fault.Fault {
	store := slices.Index(stores, n)
	if store < 0 {
		return nil
	}
	return AimAt(t, r, func(region uint64) fault.Fault { return build(region, uint64(store)) })
}

// TransferTo returns the fault that makes a follower the leader of its region.
func TransferTo(t target.Target, r target.Region, n world.NodeID) fault.Fault {
	if r.Leader == 0 || !slices.Contains(r.Voters(), n) {
		return nil
	}
	followers := target.UpOnly(t, target.ElectableFollowers(t, r))
	return AimAtStore(t, r, n, followers, func(region, store uint64) fault.Fault {
		return TransferLeader{Region: region, To: store}
	})
}

// AddOn returns the fault that adds a voter of a region on a store.
func AddOn(t target.Target, r target.Region, n world.NodeID) fault.Fault {
	return AimAtStore(t, r, n, target.SpareStores(t, r), func(region, store uint64) fault.Fault {
		return ConfChange{Kind: AddReplica, Region: region, To: store}
	})
}

// RemoveFrom returns the fault that removes the replica of a region from a store.
func RemoveFrom(t target.Target, r target.Region, n world.NodeID) fault.Fault {
	return AimAtStore(t, r, n, r.Stores(), func(region, store uint64) fault.Fault {
		return ConfChange{Kind: RemoveReplica, Region: region, From: store}
	})
}

// PowerLoss returns the fault that keeps a store or a member of PD down.
func PowerLoss(t target.Target, n world.NodeID) fault.Fault { return Kill{Nodes: SelectorOf(t, n)} }

// DiskFaultOn returns the fault that makes the disk of a store misbehave.
func DiskFaultOn(n world.NodeID, f world.DiskFault) fault.Fault {
	return Disk{Nodes: fault.Store(n), DiskFault: f}
}

// ErrorsAt returns the fault that makes the operation at a failpoint fail on a store.
func ErrorsAt(point string, n world.NodeID) fault.Fault {
	return CrashAt{Point: point, Nodes: fault.Store(n), Act: target.Act{Kind: target.ActError}}
}

// Isolation returns the fault that cuts a store off from the other stores, or a member of PD from the
// other members.
func Isolation(t target.Target, n world.NodeID) Partition {
	if sel := SelectorOf(t, n); sel.SelectsPD() {
		return PDPartition(sel, true /* fromOthers */, 0 /* stores */)
	}
	return Isolate(fault.Store(n))
}

// SeparationFromPD returns the fault that cuts some stores off from all members of PD.
func SeparationFromPD(t target.Target, stores ...world.NodeID) fault.Fault {
	mask := MaskOf(t, stores)
	if mask == 0 {
		return nil
	}
	return PDPartition(fault.EveryPDMember, false /* fromOthers */, mask)
}

// MaskOf returns the mask that selects some stores.
func MaskOf(t target.Target, stores []world.NodeID) (mask uint64) {
	for i, n := range target.StoresOf(t) {
		if slices.Contains(stores, n) {
			mask |= 1 << (i % 64)
		}
	}
	return mask
}

// SeparationFrom returns the fault that cuts a store or a member of PD off from a node that the target
// does not list, such as an administrator's. If oneWay is set, only the messages to that node are lost.
func SeparationFrom(t target.Target, n, outsider world.NodeID, oneWay bool) fault.Fault {
	return outsiderCut{Nodes: SelectorOf(t, n), Node: uint64(outsider), OneWay: oneWay}
}

// SelectorOf returns the selector of a store or a member of PD.
func SelectorOf(t target.Target, n world.NodeID) fault.Selector {
	if i := slices.Index(target.PDsOf(t), n); i >= 0 {
		return fault.PDMemberSelector(uint64(i))
	}
	return fault.Store(n)
}
