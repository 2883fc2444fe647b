package event

import (
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// DecisionTopics groups the topics about a store's inputs and its decisions. A decision is
// published where it is carried out, after all guards, so that a faulty guard cannot hide it.
type DecisionTopics struct {
	Configured         Topic[Configured]
	Ticked             Topic[Ticked]
	TurnEnded          Topic[TurnEnded]
	PacketReceived     Topic[PacketReceived]
	MessageReceived    Topic[MessageReceived]
	PacketSent         Topic[PacketSent]
	RegionLookedUp     Topic[RegionLookedUp]
	OperationDropped   Topic[OperationDropped]
	EntryProposed      Topic[EntryProposed]
	EntryFinished      Topic[EntryFinished]
	StreamOpened       Topic[SnapshotStream]
	StreamClosed       Topic[SnapshotStream]
	StreamDropped      Topic[StreamDropped]
	TombstoneWritten   Topic[TombstoneWritten]
	BatchCommitted     Topic[BatchCommitted]
	Hibernated         Topic[Hibernation]
	Woke               Topic[Hibernation]
	ReadExecuted       Topic[ReadExecuted]
	RequestStarted     Topic[RequestStarted]
	RequestFailed      Topic[RequestFailed]
	MessageCreatedPeer Topic[PeerMessage]
	MessageAccepted    Topic[PeerMessage]
	MessageSent        Topic[PeerMessage]
	StreamAccepted     Topic[StreamAccepted]
	PeerSuspected      Topic[PeerSuspected]
	DiskMeasured       Topic[DiskMeasured]
	LogOverBudget      Topic[LogOverBudget]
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
	// TickInterval is the time between two ticks.
	TickInterval time.Duration
	// DownPeerTicks is the silence after which a leader reports a follower as down.
	DownPeerTicks uint64
	// CapacityBytes is the capacity that the store reports, or 0.
	CapacityBytes uint64
	// MeasuresSizes is true if leaders scan their regions even if they need no split.
	MeasuresSizes bool
	// LogEntriesMax is the number of entries that a follower may lack before they are dropped.
	LogEntriesMax uint64
	// LogRetainBytes is the size of the entries that a follower may always lack, unless the store's
	// logs exceed their budget.
	LogRetainBytes uint64
	// MergeBytesMax limits the size of the entries that a CommitMerge may have to carry.
	MergeBytesMax uint64
	// MessagesPerTurnMax limits the Raft messages that a peer sends in one turn.
	MessagesPerTurnMax uint64
	// RequestTicksMax is the longest timeout of a client request.
	RequestTicksMax uint64
	// LeaseReads is true if peers withhold their votes to protect leases.
	LeaseReads bool
	// QuorumReads is true if the store's own leaders use no leases.
	QuorumReads bool
	// SnapshotsReceivingMax limits the snapshots that the store receives at once.
	SnapshotsReceivingMax int
	// Txn is true if the store serves the transactional API.
	Txn bool
	// Generation is the recovery generation on the store's disk.
	Generation uint64
	// Attempt is the recovery attempt for which the store is still suspended, or 0.
	Attempt uint64
	// Nonce identifies the incarnation.
	Nonce uint64
	// SplitLimits holds until CheckpointAdopted reports other limits.
	SplitLimits SplitLimits
	Background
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

// MessageReceived reports that a store is about to handle one message of a packet.
type MessageReceived struct {
	Store world.NodeID
	// Message is a RaftMessage, SnapshotChunk, SnapshotAck, MergeQuery or MergeAnswer.
	Message proto.Message
}

// PacketSent reports the messages of a turn for another store. They may still wait for a sync.
// Subscribers may retain all but the messages of Raft until the end of the turn.
type PacketSent PacketReceived

// RegionLookedUp reports that a store is about to handle PD's response to a lookup for one of its peers.
type RegionLookedUp struct {
	Store    world.NodeID
	Region   uint64
	Response *ordealpb.PDResponse
}

// OperationDropped reports that a Raft group or a failpoint has refused an operation of a store.
type OperationDropped struct {
	Store  world.NodeID
	Region uint64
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

// SnapshotStream reports that a leader started or stopped sending its snapshot at Index.
type SnapshotStream struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	// To is the ID of the receiving peer.
	To uint64
	// ID identifies the snapshot in its chunks.
	ID uint64
}

// StreamDropped reports that a store no longer receives a snapshot of a region.
type StreamDropped OperationDropped

// TombstoneWritten reports that a store is destroying a peer. PeerDestroyed follows once that is
// durable.
type TombstoneWritten PeerCreated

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

// StreamAccepted reports that a store started to receive a snapshot.
type StreamAccepted struct {
	Store world.NodeID
	// Chunk is the first chunk of the stream.
	Chunk *ordealpb.SnapshotChunk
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

// LogOverBudget reports that a leader is about to compact its log regardless of lagging followers,
// because the logs of its store exceed their budget.
type LogOverBudget struct {
	Store  world.NodeID
	Region uint64
	// Index is the last entry to be dropped.
	Index uint64
}

// CheckpointAdopted reports that a store is about to act on a newer checkpoint from PD.
type CheckpointAdopted struct {
	Store world.NodeID
	// Checkpoint replaces the stored one.
	Checkpoint *ordealpb.PDCheckpoint
	// Tick is the store's logical clock.
	Tick uint64
	// SplitLimits holds the limits that apply from now on.
	SplitLimits SplitLimits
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
