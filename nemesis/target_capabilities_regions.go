package nemesis

import "ordeal/world"

// Leaders is implemented by targets that consist of one Raft group and can identify its leader.
// Targets with several groups implement RegionMap instead.
type Leaders interface {
	// Leader returns the current leader, or 0 if it is unknown.
	Leader() world.NodeID
}

// RegionMap is implemented by targets that can list their regions. A target without it is treated
// as one region that holds all keys and has a voter on each store.
type RegionMap interface {
	// Regions returns the current regions, sorted by start key, as reported by their most recent
	// leaders.
	Regions() []Region
}

// EncodedBoundaries is implemented by a [RegionMap] whose boundaries are not the keys that clients use.
type EncodedBoundaries interface {
	// KeysBetween returns the range of the clients' keys between two boundaries.
	KeysBetween(start, end []byte) world.KeyRange
}

// Region is a target's view of a region.
type Region struct {
	// ID is not 0.
	ID uint64
	// Start is the first key of the region.
	Start []byte
	// End is the first key after the region, or empty for the last region.
	End []byte
	// ConfVer increases with each membership change. Faults use it as their evidence.
	ConfVer uint64
	// Version increases with each split and merge, and serves as their evidence.
	Version uint64
	// Peers lists the replicas, including learners, in any order.
	Peers []Peer
	// Leader is the leader's store, or 0 if it is unknown.
	Leader world.NodeID
	// Term is the leader's Raft term, or 0 if the target does not report it.
	Term uint64
	// Joint is true if the region is in a joint configuration.
	Joint bool
	// ExplicitLeave is true if the region stays in that configuration until LeaveJoint is called.
	ExplicitLeave bool
	// Merging is true if the region is known to be frozen for a merge.
	Merging bool
	// Idle is true if clients are known not to use the region's keys at present. Faults prefer other
	// regions.
	Idle bool
}

// Peer is one replica of a region.
type Peer struct {
	ID    uint64
	Store world.NodeID
	// Learner is true if the peer has no vote, even in a joint configuration.
	Learner bool
	// Demoting is true if the peer loses its vote when the region leaves the joint configuration.
	Demoting bool
}

// Transfers is implemented by targets that can transfer leadership.
type Transfers interface {
	// TransferLeader requests a transfer of a region's leadership to the peer on the given store.
	TransferLeader(p world.Proc, region uint64, to world.NodeID) error
}

// Members is implemented by targets that can add and remove a region's replicas one at a time.
type Members interface {
	// AddPeer adds a replica of the region on a store that has none.
	AddPeer(p world.Proc, region uint64, on world.NodeID) error
	// RemovePeer removes the region's replica from a store.
	RemovePeer(p world.Proc, region uint64, from world.NodeID) error
}

// JointMembers is implemented by targets that support learners and can change several replicas at
// once.
type JointMembers interface {
	// ChangePeers applies several membership changes atomically through a joint configuration. If
	// explicitLeave is set, the region stays in it until LeaveJoint. A single change does not use a
	// joint configuration.
	ChangePeers(p world.Proc, region uint64, changes []PeerChange, explicitLeave bool) error
	// LeaveJoint takes the region out of its joint configuration.
	LeaveJoint(p world.Proc, region uint64) error
}

// ReplicaMoves is implemented by targets that move a replica in a way of their own.
type ReplicaMoves interface {
	// MoveReplica moves the region's replica from one store to another that has none.
	MoveReplica(p world.Proc, region uint64, from, to world.NodeID) error
}

// Splits is implemented by targets that can split regions.
type Splits interface {
	// SplitKey returns a key at which to split the region, or nil if it has too little data.
	SplitKey(p world.Proc, region uint64) []byte
	// Split splits the region that holds key, at key.
	Split(p world.Proc, key []byte) error
}

// BatchSplits is implemented by targets that can split a region at several keys at once.
type BatchSplits interface {
	// SplitKeys returns up to n keys to split the region at.
	SplitKeys(p world.Proc, region uint64, n int) [][]byte
	// BatchSplit splits one region at keys. Its first part keeps its ID, or its last part if right
	// is set.
	BatchSplit(p world.Proc, keys [][]byte, right bool) error
}

// Merges is implemented by targets that can merge regions.
type Merges interface {
	// Merge merges the source region into the adjacent target region.
	Merge(p world.Proc, source, target uint64) error
}
