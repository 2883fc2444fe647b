package target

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

// OperatorRequest is a request for a PD operator on a region. Which other fields are used depends
// on Kind.
type OperatorRequest struct {
	Kind OperatorKind
	// Region is the ID of the region, not an index.
	Region uint64
	// From is the store whose peer should move.
	From world.NodeID
	// To is the store that should become leader, or receive the peer.
	To world.NodeID
	// Into is the target region of a merge.
	Into uint64
}

// OperatorKind is a kind of PD operator.
type OperatorKind uint8

// The kinds of operators.
const (
	OperatorTransferLeader OperatorKind = iota
	OperatorMovePeer
	OperatorSplit
	OperatorMerge
	OperatorScatter
	OperatorCancel
	// OperatorKindCount is the number of kinds.
	OperatorKindCount
)
