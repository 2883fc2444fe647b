package target

import (
	"math/rand/v2"
	"time"

	"ordeal/world"
)

// Internals is implemented by targets whose stores and clients run inside the harness, so that a fault
// can hold or fail one of their activities or messages while the others continue.
type Internals interface {
	// HoldApply keeps a store from applying the committed entries of the region with the given ID,
	// or of AllRegions. release ends the hold, and returns how many entries it has delayed.
	HoldApply(store world.NodeID, region uint64) (release func() (entries uint64))
	// StopClock stops the clocks of a paused node until its pause ends. It does nothing, and returns false,
	// if the node's settings declare that its clocks never stop.
	StopClock(n world.NodeID) bool
	// HoldTasks is like HoldApply, and keeps a store's background tasks from running.
	HoldTasks(store world.NodeID) (release func() (tasks uint64))
	// Throttle sets the time that one unit of a store's work takes, which outlasts restarts. A cost of
	// 0 restores the normal speed. It returns the number of the store's turns that any cost has slowed
	// down so far.
	Throttle(store world.NodeID, cost time.Duration) (slowTurns uint64)

	// ForceCompaction makes the leader of a region drop its applied entries soon.
	ForceCompaction(region uint64) error

	// ClientSteps returns the steps of clients that StateWatch accepts as conditions,
	// including AnyState and MultiKeyStep.
	ClientSteps() []string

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

// AllRegions selects every region in Internals.HoldApply.
const AllRegions uint64 = 0

// MultiKeyStep matches the calls that have several keys or a range, which a split can divide.
const MultiKeyStep = "multi-key"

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
	// Nth restricts the drop to one of the selected messages, counted from 1, unless it is 0.
	Nth uint64
}
