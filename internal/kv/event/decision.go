package event

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

// DecisionTopics groups the topics about a store's inputs and its decisions. A decision is
// published where it is carried out, after all guards, so that a faulty guard cannot hide it.
type DecisionTopics struct {
	Configured         Topic[Configured]
	Ticked             Topic[Ticked]
	TurnEnded          Topic[TurnEnded]
	PacketReceived     Topic[PacketReceived]
	EntryProposed      Topic[EntryProposed]
	EntryFinished      Topic[EntryFinished]
	TombstoneWritten   Topic[TombstoneWritten]
	DataBatched        Topic[DataBatched]
	BatchCommitted     Topic[BatchCommitted]
	Hibernated         Topic[Hibernation]
	Woke               Topic[Hibernation]
	ReadExecuted       Topic[ReadExecuted]
	ReadServed         Topic[ReadServed]
	RequestStarted     Topic[RequestStarted]
	RequestFailed      Topic[RequestFailed]
	MessageCreatedPeer Topic[PeerMessage]
	MessageAccepted    Topic[PeerMessage]
	MessageSent        Topic[PeerMessage]
	PeerSuspected      Topic[PeerSuspected]
	DiskMeasured       Topic[DiskMeasured]
	CheckpointAdopted  Topic[CheckpointAdopted]
	Bootstrapped       Topic[Bootstrapped]
	EntrySalvaged      Topic[EntrySalvaged]
	RecoveryRehearsed  Topic[RecoveryRehearsed]
}

// Configured reports the settings of a starting store, before it loads its peers.
type Configured struct {
	Store world.NodeID
	// ElectionTicks is the election timeout.
	ElectionTicks uint64
	// MergeBytesMax limits the size of the entries that a CommitMerge may have to carry.
	MergeBytesMax uint64
	// MessagesPerTurnMax limits the Raft messages that a peer sends in one turn.
	MessagesPerTurnMax uint64
	// RequestTicksMax is the longest timeout of a client request.
	RequestTicksMax uint64
	// LeaseReads is true if peers withhold their votes to protect leases.
	LeaseReads bool
	// Txn is true if the store serves the transactional API.
	Txn bool
	// Generation is the recovery generation on the store's disk.
	Generation uint64
	// Attempt is the recovery attempt for which the store is still suspended, or 0.
	Attempt uint64
}

// Ticked reports that a store's logical clock advanced by one tick.
type Ticked struct{ Store world.NodeID }

// TurnEnded reports the input and the responses of an iteration of a store's event loop.
type TurnEnded struct {
	Store   world.NodeID
	Input   []world.Event
	Replies []world.Reply
	// Pending counts the requests to which the store still intends to respond.
	Pending int
}

// PacketReceived reports that a store is about to handle a packet from its own cluster.
type PacketReceived struct {
	Store  world.NodeID
	Packet *ordealpb.StorePacket
}

// Payload is the content of a log entry.
type Payload struct {
	// Data is the encoded command or membership change. It is empty in a leader's first entry.
	Data []byte
	// ConfChange is true for a membership change.
	ConfChange bool
}

// EntryProposed reports that a leader's Raft group accepted a proposal of any kind.
type EntryProposed struct {
	Store   world.NodeID
	Region  uint64
	Payload Payload
}

// EntryFinished reports the state of a peer after the entry that Applied announced. It is not
// published if the entry destroyed or quarantined the peer.
type EntryFinished struct {
	Store  world.NodeID
	Region *metapb.Region
	// Truncated is the index of the last compacted entry.
	Truncated uint64
}

// TombstoneWritten reports that a store is destroying a peer. PeerDestroyed follows once that is
// durable.
type TombstoneWritten PeerCreated

// DataBatched reports that a store is adding a put or a deletion of user keys to its batch. It is
// published only if it has subscribers when the store starts.
type DataBatched struct {
	Store world.NodeID
	Keys  KeyRange
}

// BatchCommitted describes an atomic write to a store's disk. A crash may keep this batch and lose
// all later ones. Subscribers must not retain the keys.
type BatchCommitted struct {
	Store world.NodeID
	// Suspended is set during the removal of failed stores, which changes data outside of the logs.
	Suspended bool
	// States holds the region states that the batch writes, in order.
	States []*ordealpb.RegionLocalState
	// Applied holds the applied indexes that it writes, in order.
	Applied []AppliedIndex
	// Data holds the user keys that it writes or deletes.
	Data []KeyRange
}

// AppliedIndex is the index of the last entry that a region's replica has applied.
type AppliedIndex struct{ Region, Index uint64 }

// KeyRange holds the user keys in [Start, End). An empty End means no upper bound.
type KeyRange struct{ Start, End []byte }

// Hibernation reports that a peer started or stopped hibernating.
type Hibernation struct {
	Store  world.NodeID
	Region uint64
	// Leader is true if the peer is the leader.
	Leader bool
	// Pending is the number of the peer's client requests that have no response yet.
	Pending int
}

// ReadExecuted reports that a peer is reading its data for a client.
type ReadExecuted struct {
	Store   world.NodeID
	Region  uint64
	Request *ordealpb.Request
}

// ReadServed reports that a peer is responding to a read with data.
type ReadServed struct {
	Store    world.NodeID
	Region   uint64
	Response *ordealpb.Response
}

// RequestStarted reports that a peer has accepted a client's request, other than for its status.
type RequestStarted struct {
	Store   world.NodeID
	Request *ordealpb.Request
	// Context names the region, the epoch and the peer to which Request is addressed.
	Context *kvrpcpb.Context
	// Read is true if the request only reads data.
	Read bool
}

// RequestFailed reports that a store responded to a request with a region error.
type RequestFailed struct {
	Store   world.NodeID
	Request *ordealpb.Request
	// Read is true if the request only reads data.
	Read bool
	// Error is the region error.
	Error *errorpb.Error
}

// PeerMessage reports that a peer was created by a message, accepted a Raft message, or sent a
// message.
type PeerMessage struct {
	Store world.NodeID
	// Peer is the ID of the local peer.
	Peer uint64
	// Envelope names the region, the sender and the recipient.
	Envelope *ordealpb.RaftMessage
	// Raft is the decoded *raft.Message. It is nil if the message is not part of Raft.
	Raft proto.Message
}

// PeerSuspected reports that a store found a peer's data to be corrupt, and will quarantine it.
type PeerSuspected PeerCreated

// DiskMeasured reports the result of a store's periodic check of its disk space.
type DiskMeasured struct {
	Store world.NodeID
	// FreeBytes is the unused space.
	FreeBytes uint64
	// ReserveBytes is the space that client data must not use.
	ReserveBytes uint64
}

// CheckpointAdopted reports that a store is about to act on a newer checkpoint from PD.
type CheckpointAdopted struct {
	Store world.NodeID
	// Checkpoint replaces the stored one.
	Checkpoint *ordealpb.PDCheckpoint
	// Tick is the store's logical clock.
	Tick uint64
}

// Bootstrapped reports that a store is creating the cluster's first region.
type Bootstrapped struct{ Store world.NodeID }

// EntrySalvaged reports that a recovery is applying the writes, if any, of an entry that is not
// known to be committed.
type EntrySalvaged struct {
	Store  world.NodeID
	Region *metapb.Region
	Index  uint64
	// Projected is the descriptor that Region would have had after the entry.
	Projected *metapb.Region
}

// RecoveryRehearsed reports what a recovery would make of the entry that a peer applies next.
type RecoveryRehearsed struct {
	Store world.NodeID
	// Report describes the replica before the entry.
	Report *ordealpb.ReplicaReport
	// Projected is the descriptor after the entry.
	Projected *metapb.Region
	// IsFrozen is true if the region is then frozen for a merge.
	IsFrozen bool
	// HasEffect is true if the recovery would apply the entry's writes, if any.
	HasEffect bool
}
