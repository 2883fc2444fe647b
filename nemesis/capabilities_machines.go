package nemesis

import (
	"time"

	"ordeal/world"
)

// These types are defined in package world, so that they reach disks and links unchanged.
type (
	// DiskFault describes how a disk misbehaves. A fault of a schedule sets one field.
	DiskFault = world.DiskFault
	// LinkFault describes what happens on the links from and to a node.
	LinkFault = world.LinkFault
	// LinkEffects counts the messages that a LinkFault has affected.
	LinkEffects = world.LinkEffects
)

// Links are the power to cut nodes off from each other.
type Links interface {
	// Cut drops messages in this direction from now on. It is idempotent.
	Cut(from, to world.NodeID)
	// Uncut ends that, whoever began it.
	Uncut(from, to world.NodeID)
	// HealNetwork removes all cuts.
	HealNetwork()
	// MessagesCut counts the messages, or packets, dropped by cuts so far: the evidence that a cut mattered.
	MessagesCut() uint64
}

// LinkQuality is the power to make links lose, repeat, reorder and delay messages.
type LinkQuality interface {
	// DegradeLinks makes a node's links bad on behalf of a family of faults. Other families' links stay as they are;
	// where several have one node, the newest counts.
	DegradeLinks(family string, n world.NodeID, w LinkFault) error
	// RestoreLinks ends that for all nodes, and returns what was done by it.
	RestoreLinks(family string) LinkEffects
}

// HeldMessages are the power to hold back some of the messages between stores while all others arrive.
type HeldMessages interface {
	// HoldMessages begins to hold messages back.
	HoldMessages(what Held)
	// HeldCount counts the messages that wait. To is where the last of them was going.
	HeldCount() (n uint64, to world.NodeID)
	// ReleaseMessages ends it: all that wait arrive soon, in the order in which they were sent.
	ReleaseMessages()
}

// Held says which messages are held back: some of those about a region, on their way to one of its stores.
type Held struct {
	Kind   HeldKind
	Region uint64
	Store  world.NodeID
}

// HeldKind is a kind of messages.
type HeldKind uint8

// The kinds that can be held back.
const (
	// HeldLog is the log: the store, or all if it is 0, go on hearing that there is a leader.
	HeldLog HeldKind = iota + 1
	// HeldSnapshot is the next snapshot of the region, to any store. All others to that one, also of other regions, get
	// lost.
	HeldSnapshot
	// HeldVotes are the store's own requests for votes. Nothing about the region reaches it.
	HeldVotes
)

// Pauses are the power to let nodes stand still: no turn, no message, while their clock goes on.
type Pauses interface {
	// Pause lets a node stand still.
	Pause(n world.NodeID) error
	// Resume lets all nodes go on, and returns how many events waited for them: the evidence that the pause was
	// noticed.
	Resume() (waiting uint64)
}

// Disks are the power to make fsyncs slow, stall or fail.
type Disks interface {
	InjectDiskFault(n world.NodeID, d DiskFault) error
	// HealDisks ends all trouble, and returns how many operations of disks were touched by it.
	HealDisks() (touched uint64)
}

// Storage marks Disks that also support faults of space and reads: Full, Low and Unreadable.
type Storage interface{ SupportsStorageFaults() }

// Clocks are the power to move the clocks of nodes.
type Clocks interface {
	// JumpClock moves a node's clock forward.
	JumpClock(n world.NodeID, by time.Duration) error
	// SpeedClock changes its speed, in percent of the largest drift that the system must bear.
	SpeedClock(n world.NodeID, percent uint64) error
}

// AnyNode stands for whichever node comes to a failpoint first.
const AnyNode world.NodeID = 0

// FailpointControl is the power to hurt nodes at places in their code.
type FailpointControl interface {
	// Failpoints returns the failpoints that are compiled in.
	Failpoints() []string
	// Arm makes something happen to a node when it comes to a failpoint; with AnyNode, to the first node that does.
	Arm(point string, n world.NodeID, what Act) error
	// Disarm disarms all failpoints and returns the names of those that were hit since the last call.
	Disarm() (hit []string)
}

// StateWatch is the power to tell at once when a node comes to a state, or to a failpoint.
type StateWatch interface {
	// States returns the names of the states that Await knows.
	States() []string
	// Await has then called once, in a proc of its own, at the very moment at which the condition comes true; for a
	// condition of one region, with the region of that id. After forget it is not called any more.
	Await(c Condition, region uint64, then func(world.Proc, Match)) (forget func(), err error)
}
