package event

import (
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/world"
)

// GroupTopics groups the topics about Raft groups.
type GroupTopics struct {
	Campaigned            Topic[Campaigned]
	Elected               Topic[Elected]
	LeaderChanged         Topic[LeaderChanged]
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
	Store  world.NodeID
	Region uint64
	Term   uint64
}

// Elected reports that the store's peer became the region's leader in Term.
type Elected Campaigned

// LeaderChanged reports that a peer has lost its leader, which may have been itself, or has learned of
// a new one. The peer does not lead.
type LeaderChanged struct {
	Store  world.NodeID
	Region uint64
	Term   uint64
	// Leader is the ID of the new leader, or 0. PD's members do not set it.
	Leader uint64
}

// LastEntryAtElection reports the last entry from an earlier term in a newly elected leader's log.
type LastEntryAtElection struct {
	Store  world.NodeID
	Region uint64
	// Term is the term in which the leader was elected.
	Term uint64
	// LastIndex is the index of the entry.
	LastIndex uint64
	// LastTerm is the term of the entry.
	LastTerm uint64
}

// LeaderTransferStarted reports that the leader of Term started to transfer its leadership.
type LeaderTransferStarted struct {
	Store  world.NodeID
	Region uint64
	Term   uint64
	// Applied is the leader's applied index.
	Applied uint64
	// Peer is the ID of the transferee.
	Peer uint64
}

// LeaderMessage reports that a peer is about to process a message from the leader of Term and has
// seen no later term.
type LeaderMessage Campaigned

// HardState reports that a peer's term, vote or commit index changed. The change may not be durable
// yet.
type HardState struct {
	Store  world.NodeID
	Region uint64
	Term   uint64
	// Vote is the peer that this peer voted for in Term, or 0.
	Vote uint64
	// Commit is the commit index.
	Commit uint64
}

// HardStateDurable reports that the term and vote are durable, just before messages that depend on
// them are sent. Commit is 0 if the commit index need not be durable.
type HardStateDurable HardState

// Appended reports that an entry was appended to a peer's log.
type Appended struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	Term   uint64
	// Hash is the hash of the entry's payload.
	Hash uint64
	// Payload is the entry's content. PD's members leave it empty.
	Payload Payload
}

// Applied reports that a peer is about to apply an entry.
type Applied Appended

// ConfChangeProposed reports that a leader appended a membership change at Index.
type ConfChangeProposed struct {
	Store world.NodeID
	// Before is the region without the change.
	Before *metapb.Region
	// After is the region with the change.
	After *metapb.Region
	Index uint64
	Term  uint64
	// Applied is the leader's applied index.
	Applied uint64
	// PromoteLagMax is the maximum number of entries by which a learner may lag when it is
	// promoted.
	PromoteLagMax uint64
}

// ConfChangePersisted reports that the membership change at Index is being written to disk.
type ConfChangePersisted struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	// Commit is the commit index written in the same batch, or 0 if there is none.
	Commit uint64
}

// LeaseRead reports that the leader of Term served reads under its lease.
type LeaseRead struct {
	Store  world.NodeID
	Region *metapb.Region
	Term   uint64
	// Remaining is the time until the lease expires, on the store's clock.
	Remaining time.Duration
}

// ReadReceived reports that a peer received a read.
type ReadReceived struct {
	Store  world.NodeID
	Region uint64
	// Token identifies the read. Tokens increase monotonically until the store restarts.
	Token uint64
}

// ReadConfirmed reports that the read with this token will be served once the peer has applied its
// log up to Index.
type ReadConfirmed struct {
	Store  world.NodeID
	Region uint64
	// Token identifies the read, as in ReadReceived.
	Token uint64
	Index uint64
}

// ReadIndexServed reports that the leader of Term granted Index as the read index for its own reads
// or another peer's.
type ReadIndexServed struct {
	Store  world.NodeID
	Region uint64
	Term   uint64
	Index  uint64
}

// LeaderReplied reports that a node sent a response that only a region's leader may send.
type LeaderReplied struct {
	Store  world.NodeID
	Region uint64
	// Term is the term in which the node was leader when the request arrived, or 0 if it was not
	// the leader.
	Term uint64
	// ReceivedAt is the time at which the request arrived.
	ReceivedAt world.Time
}
