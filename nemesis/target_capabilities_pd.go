package nemesis

import "ordeal/world"

// PDLeaders is implemented by targets that can identify PD's leader.
type PDLeaders interface {
	// PDLeader returns the node of PD's leader, or 0 if it is unknown.
	PDLeader() world.NodeID
}

// PDMembers is implemented by targets that can also transfer PD's leadership.
type PDMembers interface {
	PDLeaders
	// TransferPD requests a transfer of PD's leadership to another member.
	TransferPD(p world.Proc, to world.NodeID) error
}

// PDFaults is implemented by targets that control the machines of PD's members.
type PDFaults interface {
	// WipePD cuts a member's power and restarts it with an empty disk, after which it must not
	// participate. If too few members would remain, it does nothing and returns the reason.
	WipePD(n world.NodeID) (why string, err error)
	// IsFenced reports whether a member no longer participates, because WipePD has emptied its disk.
	IsFenced(n world.NodeID) bool
	// ReplacePDMember adds a new member and then permanently removes the old member. It does
	// neither if PD has too few members. It returns the new member, or 0 if the replacement could
	// not start. If the replacement did not start or did not finish, it also returns the reason.
	ReplacePDMember(p world.Proc, old world.NodeID) (added world.NodeID, why string, err error)
	// RemovePDMembers requests the removal of all members concurrently. It returns the number
	// removed and the reason why the others were not.
	RemovePDMembers(p world.Proc, members []world.NodeID) (removed int, why string)
}

// PDOperators is implemented by targets whose PD accepts requests for operators and can keep
// leaders off a store.
type PDOperators interface {
	// Order requests an operator for a region. It returns a description of the operator that PD
	// started, or "".
	Order(p world.Proc, o OperatorRequest) (started string, err error)
	// EvictLeaders instructs PD to move all leaders off a store and to assign it no new ones.
	EvictLeaders(p world.Proc, store world.NodeID) error
	// AllowLeaders ends the eviction of a store, if there is one.
	AllowLeaders(p world.Proc, store world.NodeID) error
}
