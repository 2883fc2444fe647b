package event

import (
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// DecisionTopics groups the topics about a store's inputs and its decisions. A decision is
// published where it is carried out, after all guards, so that a faulty guard cannot hide it.
type DecisionTopics struct {
	Configured       Topic[Configured]
	Ticked           Topic[Ticked]
	PacketReceived   Topic[PacketReceived]
	EntryProposed    Topic[EntryProposed]
	EntryFinished    Topic[EntryFinished]
	StreamOpened     Topic[SnapshotStream]
	StreamClosed     Topic[SnapshotStream]
	TombstoneWritten Topic[TombstoneWritten]
	Hibernated       Topic[Hibernation]
	Woke             Topic[Hibernation]
	ReadExecuted     Topic[ReadExecuted]
}

// Configured reports the settings of a starting store, before it loads its peers.
type Configured struct {
	Store world.NodeID
	// ElectionTicks is the election timeout.
	ElectionTicks uint64
	// LogEntriesMax is the number of entries at which a log is compacted.
	LogEntriesMax uint64
	// LogBytesMax is the size at which a log is compacted.
	LogBytesMax uint64
	// MergeBytesMax limits the size of the entries that a CommitMerge may have to carry.
	MergeBytesMax uint64
}

// Ticked reports that a store's logical clock advanced by one tick.
type Ticked struct{ Store world.NodeID }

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

// SnapshotStream reports that a leader started or stopped sending its snapshot at Index.
type SnapshotStream struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	// To is the ID of the receiving peer.
	To uint64
}

// TombstoneWritten reports that a store is destroying a peer. PeerDestroyed follows once that is
// durable.
type TombstoneWritten PeerCreated

// Hibernation reports that a peer started or stopped hibernating.
type Hibernation struct {
	Store  world.NodeID
	Region uint64
	// Leader is true if the peer is the leader.
	Leader bool
}

// ReadExecuted reports that a peer is reading its data for a client.
type ReadExecuted struct {
	Store   world.NodeID
	Region  uint64
	Request *ordealpb.Request
}
