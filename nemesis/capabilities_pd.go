package nemesis

import "ordeal/world"

// PDMembers are the power to know which member of PD leads, and to change that.
type PDMembers interface {
	// PDLeader returns the node of the member that leads, 0 if none is known to.
	PDLeader() world.NodeID
	// TransferPD asks the leader to hand over to another member.
	TransferPD(p world.Proc, to world.NodeID) error
}

// PDWipes are the power to take disks from PD members.
type PDWipes interface {
	// WipePD takes the power and the disk from a member, and boots it with an empty one: it may take no part any more.
	// Where too few members would be left it does nothing, and says why.
	WipePD(n world.NodeID) (why string, err error)
}

// PDRenewals are the power to replace PD members.
type PDRenewals interface {
	// ReplacePDMember has a new member join, and then removes the old one for good, unless there were too few. came is
	// 0 if it can't begin; why says what keeps it from that, or from its end.
	ReplacePDMember(p world.Proc, old world.NodeID) (came world.NodeID, why string, err error)
}

// PDRemovals are the power to have PD members leave, with no others in their places.
type PDRemovals interface {
	// RemovePDMembers orders that, of all of them at once, and says how many have left; why is what keeps the others.
	RemovePDMembers(p world.Proc, members []world.NodeID) (left int, why string)
}

// PDMessages are the power to tamper with messages between stores and PD.
type PDMessages interface {
	// Tamper begins or changes the fault. Reordered, duplicated and replayed messages are late by up
	// to f.Delay; the others are on time, and none is lost.
	Tamper(f LinkFault)
	// EndTamper ends it and returns what was done since the last time.
	EndTamper() LinkEffects
}

// PDOrders are the power to order operators of PD.
type PDOrders interface {
	// Order asks it to do something with a region, and returns what it has begun, "" if nothing.
	Order(p world.Proc, o Order) (begun string, err error)
}

// Evictions are the power to say who may lead.
type Evictions interface {
	// EvictLeaders tells PD to take all leaders from a store, and to give it none.
	EvictLeaders(p world.Proc, store world.NodeID) error
	// AllowLeaders ends that for all stores that were ever told, and returns them.
	AllowLeaders(p world.Proc) ([]world.NodeID, error)
}
