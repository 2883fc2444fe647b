package event

import (
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// GroupTopics groups the topics about Raft groups.
type GroupTopics struct {
	Campaigned            Topic[Campaigned]
	Elected               Topic[Elected]
	LastEntryAtElection   Topic[LastEntryAtElection]
	LeaderTransferStarted Topic[LeaderTransferStarted]
	LeaderMessage         Topic[LeaderMessage]
	HardState             Topic[HardState]
	HardStateDurable      Topic[HardStateDurable]
	Appended              Topic[Appended]
	Applied               Topic[Applied]
	ConfChangeProposed    Topic[ConfChangeProposed]
	ConfChangePersisted   Topic[ConfChangePersisted]
	LeaseRead             Topic[LeaseRead]
	ReadReceived          Topic[ReadReceived]
	ReadConfirmed         Topic[ReadConfirmed]
	ReadIndexServed       Topic[ReadIndexServed]
	LeaderReplied         Topic[LeaderReplied]
}

// Campaigned reports that a peer voted for itself in Term. It may be published more than once.
type Campaigned struct {
	Store        world.NodeID
	Region, Term uint64
}

// Elected reports that the store's peer became the region's leader in Term.
type Elected Campaigned

// LastEntryAtElection reports the last entry from an earlier term in a newly elected leader's log.
type LastEntryAtElection struct {
	Store                             world.NodeID
	Region, Term, LastIndex, LastTerm uint64
}

// LeaderTransferStarted reports that the leader of Term, having applied its log up to Applied,
// started to transfer leadership to Peer.
type LeaderTransferStarted struct {
	Store                       world.NodeID
	Region, Term, Applied, Peer uint64
}

// LeaderMessage reports that a peer is about to process a message from the leader of Term and has
// seen no later term.
type LeaderMessage Campaigned

// HardState reports that a peer's term, vote or commit index changed. The change may not be durable
// yet.
type HardState struct {
	Store                      world.NodeID
	Region, Term, Vote, Commit uint64
}

// HardStateDurable reports that the term and vote are durable, just before messages that depend on
// them are sent. Commit is 0 if the commit index need not be durable.
type HardStateDurable HardState

// Appended reports that an entry was appended to a peer's log. Hash is the hash of its payload.
type Appended struct {
	Store                     world.NodeID
	Region, Index, Term, Hash uint64
}

// Applied reports that a peer is about to apply an entry. Hash is the hash of its payload.
type Applied Appended

// ConfChangeProposed reports that a leader, having applied its log up to Applied, appended a
// membership change. PromoteLagMax is the maximum number of entries by which a learner may lag when
// it is promoted.
type ConfChangeProposed struct {
	Store                world.NodeID
	Before, After        *metapb.Region
	Index, Term, Applied uint64
	PromoteLagMax        uint64
}

// ConfChangePersisted reports that the membership change at Index is being written to disk. Commit
// is the commit index written in the same batch, or 0 if there is none.
type ConfChangePersisted struct {
	Store                 world.NodeID
	Region, Index, Commit uint64
}

// LeaseRead reports that the leader of Term served reads under its lease.
type LeaseRead struct {
	Store  world.NodeID
	Region *metapb.Region
	Term   uint64
}

// ReadReceived reports that a peer received a read. Tokens increase monotonically until the store
// restarts.
type ReadReceived struct {
	Store         world.NodeID
	Region, Token uint64
}

// ReadConfirmed reports that the read with this token will be served once the peer has applied its
// log up to Index.
type ReadConfirmed struct {
	Store                world.NodeID
	Region, Token, Index uint64
}

// ReadIndexServed reports that the leader of Term granted Index as the read index for its own reads
// or another peer's.
type ReadIndexServed struct {
	Store               world.NodeID
	Region, Term, Index uint64
}

// LeaderReplied reports that a node sent a response that only a region's leader may send. Term is
// the term in which it was leader when the request arrived, or 0 if it was not the leader.
type LeaderReplied struct {
	Store        world.NodeID
	Region, Term uint64
	ReceivedAt   world.Time
}
