package nemesis

import (
	"time"

	"ordeal/world"
)

// These types are defined in package world, so that they reach disks and links unchanged.
type (
	// DiskFault describes how a disk misbehaves. A fault in a schedule sets exactly one field.
	DiskFault = world.DiskFault
	// LinkFault describes how the links to and from a node misbehave.
	LinkFault = world.LinkFault
	// LinkEffects counts the messages that a LinkFault has affected.
	LinkEffects = world.LinkEffects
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
	DegradeLinks(owner string, n world.NodeID, w LinkFault) error
	// RestoreLinks ends the faults of an owner, and returns the counts of affected messages.
	RestoreLinks(owner string) LinkEffects
}

// HeldMessages is implemented by targets that can hold selected messages between stores while
// delivering all others.
type HeldMessages interface {
	// HoldMessages starts holding the selected messages.
	HoldMessages(what MessageSelector) MessageHold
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

// Pauses is implemented by targets whose nodes can be paused. A paused node processes nothing, but
// its clock keeps running.
type Pauses interface {
	// Pause pauses a node, until it is resumed or stops.
	Pause(n world.NodeID) error
	// Resume resumes a node. It returns the number of events that were queued for it, as
	// evidence that the pause had an effect.
	Resume(n world.NodeID) (waiting uint64)
}

// Disks is implemented by targets whose fsyncs can be made to slow down, stall or fail.
type Disks interface {
	// InjectDiskFault replaces the fault of a node's disk, which outlasts restarts. The zero value
	// heals the disk.
	InjectDiskFault(n world.NodeID, d DiskFault) error
	// DiskOperationsAffected returns the number of operations of a node's disk that faults have affected
	// so far.
	DiskOperationsAffected(n world.NodeID) uint64
}

// Storage marks Disks that also support the faults Full, Low, Unreadable and NoDescriptors.
type Storage interface{ SupportsStorageFaults() }

// DelayPatterns marks Disks that also support the patterns Every, Burst, Ramp and HeavyTail.
type DelayPatterns interface{ SupportsDelayPatterns() }

// Clocks is implemented by targets whose nodes' clocks can be manipulated.
type Clocks interface {
	// JumpClock moves a node's clock forward.
	JumpClock(n world.NodeID, by time.Duration) error
	// SpeedClock sets a node's clock rate, as a percentage of the maximum drift that the system
	// must tolerate.
	SpeedClock(n world.NodeID, percent uint64) error
}

// AnyNode selects whichever node reaches a failpoint first.
const AnyNode world.NodeID = 0

// FailpointControl is implemented by targets that can inject faults at named points in their code.
type FailpointControl interface {
	// Failpoints returns the failpoints that are compiled in.
	Failpoints() []string
	// Arm makes a node perform an action when it reaches any of the failpoints. With AnyNode, each
	// affects the first node to reach it. If several calls have armed a failpoint, the latest one
	// applies. disarm undoes the call, and returns the failpoints at which its action has occurred.
	Arm(points []string, n world.NodeID, what Act) (disarm func() (fired []string), err error)
}

// StateWatch is implemented by targets that can report immediately when a node reaches a state or a
// failpoint.
type StateWatch interface {
	// States returns the state names that Await accepts.
	States() []string
	// Await registers a callback that runs once, in its own proc, at the moment the condition
	// becomes true. If the condition is restricted to one region, region is the ID of that region.
	// Calling the returned function cancels the wait.
	Await(c Condition, region uint64, then func(world.Proc, Match)) (cancel func(), err error)
}
