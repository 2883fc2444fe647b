package nemesis

import "ordeal/world"

// PDMembers is implemented by targets that can identify and transfer PD's leader.
type PDMembers interface {
	// PDLeader returns the node of PD's leader, or 0 if it is unknown.
	PDLeader() world.NodeID
	// TransferPD requests a transfer of PD's leadership to another member.
	TransferPD(p world.Proc, to world.NodeID) error
}

// PDWipes is implemented by targets that can wipe the disks of PD members.
type PDWipes interface {
	// WipePD cuts a member's power and restarts it with an empty disk, after which it must not
	// participate. If too few members would remain, it does nothing and returns the reason.
	WipePD(n world.NodeID) (why string, err error)
}

// PDReplacements is implemented by targets that can replace PD members.
type PDReplacements interface {
	// ReplacePDMember adds a new member and then permanently removes the old member. It does
	// neither if PD has too few members. It returns the new member, or 0 if the replacement could
	// not start. If the replacement did not start or did not finish, it also returns the reason.
	ReplacePDMember(p world.Proc, old world.NodeID) (came world.NodeID, why string, err error)
}

// PDRemovals is implemented by targets that can remove PD members without replacing them.
type PDRemovals interface {
	// RemovePDMembers requests the removal of all members concurrently. It returns the number
	// removed and the reason why the others were not.
	RemovePDMembers(p world.Proc, members []world.NodeID) (left int, why string)
}

// PDMessages is implemented by targets that can tamper with the messages between stores and PD.
type PDMessages interface {
	// Tamper starts or changes the fault. Reordered, duplicated and replayed messages are delayed
	// by up to f.Delay; all others arrive on time, and none is lost.
	Tamper(f LinkFault)
	// EndTamper clears the fault and returns the counts of messages affected since the last call.
	EndTamper() LinkEffects
}

// PDOperators is implemented by targets whose PD accepts requests for operators.
type PDOperators interface {
	// Order requests an operator for a region. It returns a description of the operator that PD
	// started, or "".
	Order(p world.Proc, o OperatorRequest) (begun string, err error)
}

// Evictions is implemented by targets that can keep leaders off a store.
type Evictions interface {
	// EvictLeaders instructs PD to move all leaders off a store and to assign it no new ones.
	EvictLeaders(p world.Proc, store world.NodeID) error
	// AllowLeaders ends all evictions and returns the affected stores.
	AllowLeaders(p world.Proc) ([]world.NodeID, error)
}
