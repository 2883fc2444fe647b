package event

import "ordeal/world"

// MachineTopics groups the topics on which the simulator reports what a node does with its disk and
// its network. The node has no part in these events, so its bugs cannot falsify them.
type MachineTopics struct {
	KeyWritten      Topic[KeyWritten]
	EntryWritten    Topic[EntryWritten]
	DiskRecovered   Topic[DiskRecovered]
	DiskWiped       Topic[DiskWiped]
	RequestHandled  Topic[RequestHandled]
	MessageDeparted Topic[MessageDeparted]
}

// KeyWritten reports that an engine commit sets a key other than user data or a Raft entry.
type KeyWritten struct {
	Store world.NodeID
	// Commit is the number of the engine commit.
	Commit     uint64
	Key, Value []byte
}

// EntryWritten reports that an engine commit writes a Raft entry.
type EntryWritten struct {
	Store world.NodeID
	// Commit is the number of the engine commit.
	Commit uint64
	Region uint64
	Index  uint64
}

// DiskRecovered reports that a node has opened its disk.
type DiskRecovered struct {
	Store world.NodeID
	// Commit is the last engine commit that has survived.
	Commit uint64
}

// DiskWiped reports that a node's disk was erased.
type DiskWiped struct{ Store world.NodeID }

// Format is the type of an encoded message between nodes.
type Format uint8

// The formats are named after their types in package ordealpb.
const (
	FormatStorePacket Format = iota
	FormatRequest
	FormatResponse
	FormatPDRequest
	FormatPDResponse
)

// RequestHandled reports the end of the turn in which a node has received a call.
type RequestHandled struct {
	Store   world.NodeID
	Call    world.CallID
	Format  Format
	Payload []byte
}

// MessageDeparted reports that a message or a response is leaving its node. Any sync for which it
// has waited is complete.
type MessageDeparted struct {
	Store world.NodeID
	// FromPD is true if the sender is a PD member.
	FromPD bool
	// To is the receiving node.
	To world.NodeID
	// Call is the call that the payload responds to, or 0 for a one-way message.
	Call    world.CallID
	Format  Format
	Payload []byte
}
