package target

import (
	"math/rand/v2"
	"time"

	"ordeal/world"
)

// Links is implemented by targets whose network can be partitioned.
type Links interface {
	// Cut drops all further messages in the given direction. It is idempotent.
	Cut(from, to world.NodeID)
	// Uncut restores the link in the given direction.
	Uncut(from, to world.NodeID)
	// MessagesCut returns the number of messages or packets that cuts of a link have dropped so far.
	// It is the evidence that a cut had an effect.
	MessagesCut(from, to world.NodeID) uint64
}

// LinkQuality is implemented by targets whose links can lose, duplicate, reorder and delay
// messages.
type LinkQuality interface {
	// DegradeLinks applies w to a node's links on behalf of an owner, whose earlier fault of that node
	// it replaces. If several owners degrade the same node, the latest one that remains applies.
	DegradeLinks(owner string, n world.NodeID, w world.LinkFault) error
	// RestoreLinks ends the faults of an owner, and returns the counts of affected messages.
	RestoreLinks(owner string) world.LinkEffects
}

// Latencies is implemented by targets that can delay messages above the transport layer. Messages
// stay in order and are acknowledged to the sender, so it neither retransmits nor backs off as it
// would if packets were delayed.
type Latencies interface {
	// Delay delays all further messages in the given direction. A zero duration removes the delay.
	Delay(from, to world.NodeID, late time.Duration)
	// MessagesDelayed returns the number of messages, or stream segments, that were delayed on a link
	// so far.
	MessagesDelayed(from, to world.NodeID) uint64
}

// Interception is implemented by targets whose network lets an interceptor see each packet.
type Interception interface {
	// SetInterceptor installs the only interceptor, or removes it if i is nil.
	SetInterceptor(i world.Interceptor)
}

// Messages is implemented by targets that understand the messages between their nodes, and so can hold,
// drop, damage and forge selected ones while delivering all others.
type Messages interface {
	// HoldMessages starts holding the selected messages.
	HoldMessages(what MessageSelector) MessageHold

	// DropMessages drops the selected messages until stop is called, which returns their number.
	DropMessages(DropSelector) (stop func() (dropped uint64))

	// GarbleMessages damages some of the messages between stores, which rng chooses. stop ends that,
	// and returns the number of damaged messages.
	GarbleMessages(rng *rand.Rand) (stop func() (garbled uint64))

	// SendAsOtherCluster sends messages about a region from its leader's address, and returns the
	// number sent.
	SendAsOtherCluster(r Region) int

	// MessageTypesOf returns the types of the messages in a packet. Each consists of letters, digits,
	// underscores and inner hyphens.
	MessageTypesOf(p world.Packet) []string
}

// MessageHold controls the messages that one call of HoldMessages holds.
type MessageHold struct {
	// Caught returns the number of held messages and the destination of the last one.
	Caught func() (n uint64, to world.NodeID)
	// Release ends the hold, and delivers its messages in the order in which they were sent.
	Release func()
}

// MessageSelector selects the messages to hold by kind, region and destination store.
type MessageSelector struct {
	Kind HeldKind
	// Region is the ID of the region whose messages are held.
	Region uint64
	// Store is the affected store. Its meaning depends on Kind.
	Store world.NodeID
}

// HeldKind is a kind of message that can be held.
type HeldKind uint8

// The kinds of messages that can be held.
const (
	// HeldLog holds log replication to the store, or to all stores if Store is 0. Heartbeats are
	// still delivered.
	HeldLog HeldKind = iota + 1
	// HeldSnapshot holds the region's next snapshot, to any store. All other snapshots to that
	// store are dropped, including those of other regions.
	HeldSnapshot
	// HeldVotes holds the store's own vote requests, and drops all of the region's messages to it.
	HeldVotes
)

// DropSelector selects messages to drop.
type DropSelector struct {
	// Type is the type of the messages, such as MsgApp or snapshot-chunk. The target defines the names.
	Type string
	// Region restricts the drop to the region with that ID, unless it is 0. Messages that name no region
	// are always dropped.
	Region uint64
	// To restricts the drop to the receiver with that ID, unless it is 0.
	To uint64
}

// ClientFaults is implemented by targets that can disturb single clients.
type ClientFaults interface {
	// DisturbClient injects a fault into a client that has none of that kind. Clients count from 0.
	DisturbClient(client int, f world.ClientFault) error
	// HealClient ends that fault, and returns the number of requests, messages and processes that it has
	// affected.
	HealClient(client int, kind world.ClientFaultKind) (affected uint64)
}

// ClientRoster describes the recorded clients. It is provided by the harness rather than by the system under
// test.
type ClientRoster interface {
	// ClientCount returns the number of clients.
	ClientCount() int
	// Holders returns the clients that hold a lock or a leadership now, in ascending order.
	Holders() []int
}

// ClientControl controls the clients. It is provided by the harness rather than by the system under
// test.
type ClientControl interface {
	// Hold suspends the clients of the given node.
	Hold(of world.NodeID)
	// Follow makes the suspended clients read each key as soon as another node's client has written
	// it.
	Follow()
	// Release resumes the clients' normal workload and returns the number of reads that Follow
	// caused.
	Release() (reads uint64)
}
