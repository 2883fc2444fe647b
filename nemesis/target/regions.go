package target

import (
	"bytes"
	"slices"

	"ordeal/world"
)

// Leaders is implemented by targets that consist of one Raft group and can identify its leader.
// Targets with several groups implement RegionMap instead.
type Leaders interface {
	// Leader returns the current leader, or 0 if it is unknown.
	Leader() world.NodeID
}

// RegionMap is implemented by targets that can list their regions. A target without it is treated
// as one region that holds all keys and has a replica on each store; see Node.NonVoter.
type RegionMap interface {
	// Regions returns the current regions, sorted by start key, as reported by their most recent
	// leaders.
	Regions() []Region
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
	// Awaits lists the regions from whose logs a running voter has yet to learn of a split. That
	// voter has no replica of this region until then, and so cannot vote.
	Awaits []uint64
	// Waiting lists the stores of those voters.
	Waiting []world.NodeID
	// Idle is true if clients are known not to use the region's keys at present. Faults prefer other
	// regions.
	Idle bool
}

// Contains reports whether key lies in the region's range.
func (r Region) Contains(key []byte) bool {
	return bytes.Compare(r.Start, key) <= 0 && (len(r.End) == 0 || bytes.Compare(key, r.End) < 0)
}

// StoresWhere returns, in ascending order, the stores of the region's replicas that satisfy match.
func (r Region) StoresWhere(match func(Peer) bool) (nodes []world.NodeID) {
	for _, p := range r.Peers {
		if match(p) {
			nodes = append(nodes, p.Store)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// Stores returns the stores of all replicas.
func (r Region) Stores() []world.NodeID { return r.StoresWhere(func(Peer) bool { return true }) }

// Voters returns the stores of the replicas that are not learners.
func (r Region) Voters() []world.NodeID {
	return r.StoresWhere(func(p Peer) bool { return !p.Learner })
}

// VoterSets returns the sets of stores of which the region needs a majority each: its voters or, in a
// joint configuration, the old and the new ones.
func (r Region) VoterSets() [][]world.NodeID {
	if !r.Joint {
		return [][]world.NodeID{r.Voters()}
	}
	return [][]world.NodeID{
		r.StoresWhere(func(p Peer) bool { return !p.Learner && !p.Promoting }),
		r.StoresWhere(func(p Peer) bool { return !p.Learner && !p.Demoting }),
	}
}

// Followers returns the stores of all replicas except the leader's.
func (r Region) Followers() []world.NodeID {
	return r.StoresWhere(func(p Peer) bool { return p.Store != r.Leader })
}

// Peer is one replica of a region.
type Peer struct {
	ID    uint64
	Store world.NodeID
	// Learner is true if the peer has no vote, even in a joint configuration.
	Learner bool
	// Demoting is true if the peer loses its vote when the region leaves the joint configuration.
	Demoting bool
	// Promoting is true if the peer has gained its vote when the region entered that configuration.
	Promoting bool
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

// PeerChange is one change of a region's membership.
type PeerChange struct {
	Kind  PeerChangeKind
	Store world.NodeID
}

// PeerChangeKind is a kind of change to a region's replica on one store.
type PeerChangeKind uint8

// The kinds of peer changes.
const (
	// MakeVoter adds a voter, or promotes an existing learner.
	MakeVoter PeerChangeKind = iota + 1
	// MakeLearner adds a learner, or demotes an existing voter.
	MakeLearner
	// Drop removes a learner. It can remove a voter only if it is the sole change.
	Drop
)

// String returns the noun used for the change in error messages.
func (k PeerChangeKind) String() string {
	return [...]string{MakeVoter: "voter", MakeLearner: "learner", Drop: "removal"}[k]
}

// ReplicaMoves is implemented by targets that move a replica in a way of their own.
type ReplicaMoves interface {
	// MoveReplica moves the region's replica from one store to another that has none.
	MoveReplica(p world.Proc, region uint64, from, to world.NodeID) error
}

// Moves is implemented by targets that move hash slots between regions, or that move replicas in several
// steps. At most one move is in progress.
type Moves interface {
	// MovesSlots reports whether a move takes a slot to another region. Otherwise it takes a replica to
	// another store.
	MovesSlots() bool
	// BeginMove reserves the regions of m until its last step has succeeded, and returns m with Subject
	// and Steps. pick selects the slot among those that clients use, modulo their number.
	BeginMove(p world.Proc, m Move, pick uint64) (Move, error)
	// UnfinishedMove returns the move that is in progress, with its remaining steps. It must not
	// block, and may be called concurrently with the other methods.
	UnfinishedMove() (m Move, ok bool)
	// ContinueMove performs the next step of that move. After an error, the same step is next.
	ContinueMove() error
	// EndMove waits a bounded time until the regions show the result of a move whose steps have all
	// succeeded, and reports whether they do. It gives up a move that has certainly changed nothing.
	EndMove(p world.Proc) (moved bool)
}

// Move describes a move of a slot or a replica.
type Move struct {
	// Region loses the slot to Other. Other is 0 if a replica moves.
	Region, Other uint64
	// From and To are the leaders of the two regions, or the stores that lose and gain the replica.
	From, To world.NodeID
	// Subject names the slot or the replica, as in `slot 866 (key "k12")`.
	Subject string
	// Steps names the steps that remain, in order.
	Steps []string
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

// ChangeFeed is implemented by targets that report the changes of their regions, whoever has requested
// them.
type ChangeFeed interface {
	// WatchChanges calls notify for each change until cancel is called. notify must neither block nor call
	// the target. A simulated target calls it between two steps of its nodes, and any other target from any
	// goroutine.
	WatchChanges(notify func(Change)) (cancel func())
	// KeysOf returns a Change in which only the fields Region, Keys and Holds are set.
	KeysOf(r Region) Change
}

// Change reports that a region is about to change, is changing, or has changed.
type Change struct {
	Kind world.ChangeKind
	// Done is set in the one report with which the change has taken effect. Any number of others may
	// precede and follow it, for example one for each replica.
	Done bool
	// Detail distinguishes the events of the kind world.Activity, and is otherwise "".
	Detail string
	// Region is the ID of the region, and Other that of a second one, such as the target of a merge, or 0.
	Region, Other uint64
	// Keys covers the keys of the clients that the change affects.
	Keys world.KeyRange
	// Holds, if not nil, selects those of Keys that are affected, in a system that divides its keys by
	// their hashes. It must be safe for concurrent use.
	Holds func(key string) bool
	// Nodes lists the stores that lose or gain the keys or the leadership, as far as they are known. The
	// new owner comes last.
	Nodes []world.NodeID

	// The remaining fields are optional, and serve only to describe the change in a report.

	// Proposed is set in the report with which a leader has begun the change.
	Proposed bool
	// Parts lists the regions that hold Keys after a split or a merge, in the order of their keys.
	Parts []Part
	// Before and After list the replicas around a conf change.
	Before, After []Peer
	// Replicas lists the stores that have a replica of the region, in the report that is Done.
	Replicas []world.NodeID
}

// Part is a region that results from a change.
type Part struct {
	Region uint64
	// Start is the first key of the region, as clients see it.
	Start string
}

// Affects reports whether the change affects a key of the clients.
func (c Change) Affects(key string) bool {
	return c.Keys.Contains(key) && (c.Holds == nil || c.Holds(key))
}
