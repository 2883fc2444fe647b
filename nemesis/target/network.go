package target

import (
	"time"

	"ordeal/world"
)

// Links is implemented by targets whose links can be cut, and can lose, duplicate, reorder and delay
// messages.
type Links interface {
	// Cut drops all further messages in the given direction. It is idempotent.
	Cut(from, to world.NodeID)
	// Uncut restores the link in the given direction.
	Uncut(from, to world.NodeID)
	// MessagesCut returns the number of messages or packets that cuts of a link have dropped so far.
	// It is the evidence that a cut had an effect.
	MessagesCut(from, to world.NodeID) uint64

	// DegradeLinks applies w to a node's links on behalf of an owner, whose earlier fault of that node
	// it replaces. Several faults of a link combine as in [world.LinkFault.With].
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

// ConnectionHolds is implemented by targets whose nodes communicate through connections.
type ConnectionHolds interface {
	// HoldConnection gives a link an interruption until release is called, which reports the connection
	// that it has chosen, if any. release is nil if the link already has an interruption.
	HoldConnection(from, to world.NodeID, i world.Interruption) (release func() (_ world.Ports, wasHeld bool))
}

// Slowdowns is implemented by targets whose nodes can be slow. Slow packets also need [Links], slow syncs
// [Disks], and slow goroutines Traits.RandomPauses.
type Slowdowns interface {
	// SlowDown sets the longest random delay of a part of a node's work, which outlasts restarts. A limit of
	// 0 restores the normal speed.
	SlowDown(n world.NodeID, part world.SlowPart, limit time.Duration) error
}

// ClientFaults is implemented by targets that can disturb single clients.
type ClientFaults interface {
	// DisturbClient injects a fault into a client that has none of that kind. Clients count from 0.
	DisturbClient(client int, f world.ClientFault) error
	// HealClient ends that fault, and returns the number of requests, messages and processes that it has
	// affected.
	HealClient(client int, kind world.ClientFaultKind) (affected uint64)
}

// Clients describes and directs the recorded clients. It is provided by the harness rather than by the
// system under test, and is safe for concurrent use.
type Clients interface {
	// ClientCount returns the number of clients.
	ClientCount() int
	// Holders returns the clients that hold a lock or a leadership now, in ascending order.
	Holders() []int

	// Attract makes the clients use the keys of a change now, and less often as time passes. Like
	// Visit, it requires a [ChangeFeed]. With Traits.WatchLeaders, it makes idle clients use any keys.
	Attract(Change)
	// Visit makes them use the keys until leave is called.
	Visit(Visit) (leave func())

	// CanHold reports whether the fault may call Hold, Follow and Release. Those of steps may not.
	CanHold() bool
	// Hold suspends the clients of the given node.
	Hold(of world.NodeID)
	// Follow makes the suspended clients read each key as soon as another node's client has written
	// it.
	Follow()
	// Release resumes the clients' normal workload and returns the number of reads that Follow
	// caused.
	Release() (reads uint64)
}

// Visit is a request that the clients use some keys steadily for a while.
type Visit struct {
	// Change selects the keys, and the nodes to which requests go in addition to the leader.
	Change
	// Pause is the mean time between two requests.
	Pause time.Duration
	// ReadOnly keeps the clients from writing the keys, except after a change has taken effect. A replica
	// that is cut off then still has the whole log, and can be elected.
	ReadOnly bool
	// Patient makes the clients choose their nodes and timeouts themselves, as an application would.
	Patient bool
}
