package event

import (
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// GroupTopics are the topics on Raft groups.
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
	Hibernated            Topic[Hibernated]
	LeaseRead             Topic[LeaseRead]
	ReadReceived          Topic[ReadReceived]
	ReadConfirmed         Topic[ReadConfirmed]
	ReadIndexServed       Topic[ReadIndexServed]
	LeaderAnswered        Topic[LeaderAnswered]
}

// Campaigned: the peer has voted for itself in a term. It may be told more than once.
type Campaigned struct {
	Store        world.NodeID
	Region, Term uint64
}

// Elected: the store's peer leads the region in a term.
type Elected struct {
	Store        world.NodeID
	Region, Term uint64
}

// LastEntryAtElection is the last entry of an earlier term in the log of a peer that was just elected.
type LastEntryAtElection struct {
	Store                             world.NodeID
	Region, Term, LastIndex, LastTerm uint64
}

// LeaderTransferStarted: the leader of a term, which has applied the log up to Applied, begins to transfer leadership.
type LeaderTransferStarted struct {
	Store                       world.NodeID
	Region, Term, Applied, Peer uint64
}

// LeaderMessage: the peer is about to get a message from the leader of a term, and knows no newer term.
type LeaderMessage struct {
	Store        world.NodeID
	Region, Term uint64
}

// HardState: the peer's term, vote or commit index has changed, in memory at least.
type HardState struct {
	Store                      world.NodeID
	Region, Term, Vote, Commit uint64
}

// HardStateDurable: term and vote are durable, since messages that rest on them are about to leave. Commit is 0 if that
// need not be durable.
type HardStateDurable struct {
	Store                      world.NodeID
	Region, Term, Vote, Commit uint64
}

// Appended: an entry with this hash of its payload was appended to the peer's log.
type Appended struct {
	Store                     world.NodeID
	Region, Index, Term, Hash uint64
}

// Applied: the peer is about to apply an entry with this hash of its payload.
type Applied struct {
	Store                     world.NodeID
	Region, Index, Term, Hash uint64
}

// ConfChangeProposed: a leader that has applied the log up to Applied has appended a membership change. PromoteLagMax is by
// how many entries a learner may lag that gets a vote.
type ConfChangeProposed struct {
	Store                world.NodeID
	Before, After        *metapb.Region
	Index, Term, Applied uint64
	PromoteLagMax        uint64
}

// ConfChangePersisted: the membership change at an index goes to the disk, in one batch with this commit index, or with
// none if that is 0.
type ConfChangePersisted struct {
	Store                 world.NodeID
	Region, Index, Commit uint64
}

// Hibernated: the peer hibernates, with this applied index.
type Hibernated struct {
	Store   world.NodeID
	Region  *metapb.Region
	Leads   bool
	Applied uint64
}

// LeaseRead: the peer, which leads the region in a term, has answered reads by its lease.
type LeaseRead struct {
	Store  world.NodeID
	Region *metapb.Region
	Term   uint64
}

// ReadReceived: the peer got a read. Tokens rise for as long as the store runs.
type ReadReceived struct {
	Store         world.NodeID
	Region, Token uint64
}

// ReadConfirmed: the read with this token will be answered once the peer has applied the log up to Index.
type ReadConfirmed struct {
	Store                world.NodeID
	Region, Token, Index uint64
}

// ReadIndexServed: the leader of a term has said that reads, its own or those of another peer, may be answered as of
// Index.
type ReadIndexServed struct {
	Store               world.NodeID
	Region, Term, Index uint64
}

// LeaderAnswered: a node has answered as only the leader of a region may. It led in Term when it was asked, or not at all
// if that is 0.
type LeaderAnswered struct {
	Store        world.NodeID
	Region, Term uint64
	Asked        world.Time
}
