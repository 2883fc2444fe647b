package nemesis

import (
	"time"

	"ordeal/world"
)

// The capabilities in this file are for real systems, whose nodes are processes that share the wall
// clock.

// Pace is implemented by targets that can report their election time. If it exceeds
// 300 ms, gaps, downtimes and fault durations are scaled up to match. The time never
// affects the choice of faults.
type Pace interface {
	// ElectionMax returns the usual upper bound on the time from losing a leader to serving again.
	ElectionMax() time.Duration
}

// Serving is implemented by targets that can check whether a node is serving. A rolling restart
// then waits for each node before restarting the next.
type Serving interface {
	// Serves probes the node. It blocks until the node responds or the target's own timeout
	// expires.
	Serves(p world.Proc, n world.NodeID) bool
}

// ManyRuns marks targets that run in simulated time. Their runs are cheap, so no fault needs to be
// part of each one.
type ManyRuns interface{ ManyRuns() }

// Processes is implemented by targets whose nodes are processes, which can end while their machines
// keep running.
type Processes interface {
	// Kill kills a node's process without crashing its machine, so that unsynced writes survive.
	Kill(n world.NodeID) error
	// StopGracefully sends SIGTERM to the nodes and waits a bounded time for their exits. It then
	// kills and returns those that are still running.
	StopGracefully(nodes []world.NodeID) (killed []world.NodeID, err error)
	// Exited returns the nodes that exited on their own, for example after a disk failure, in
	// ascending order. They are restarted no later than the end of the fault that caused the exit.
	Exited() []world.NodeID
	// RestartSurvivors restarts each process that has survived errors of its disk, as an operator would.
	// It is called once all disks are healthy.
	RestartSurvivors()
}

// Blackouts is implemented by targets that can cut the power of several nodes simultaneously.
// Otherwise nodes are crashed one by one.
type Blackouts interface {
	Blackout(nodes []world.NodeID) (LostWrites, error)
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

// AdminCommands is implemented by targets whose nodes accept maintenance commands, such as compact
// or defragment.
type AdminCommands interface {
	// AdminCommands returns the command names, which consist of letters, digits and inner hyphens.
	AdminCommands() []string
	// RunAdminCommand runs a command on a node and waits for it to finish.
	RunAdminCommand(p world.Proc, n world.NodeID, name string) error
}

// TargetedCommands is implemented by targets that can run admin commands in the background.
type TargetedCommands interface {
	// StartTargetedCommands runs a command on a node each time that the event occurs there. stop ends
	// that. It returns the number of commands that were not rejected at once, and the node of the last.
	StartTargetedCommands(nodes []world.NodeID, name string, at CommandEvent) (stop func() (commands uint64, last string))
}

// MemberReplacements is implemented by targets that can replace a member with an empty one.
type MemberReplacements interface {
	// ReplaceMember removes a node from the cluster, wipes its disk, and adds it back as a new
	// member.
	ReplaceMember(p world.Proc, n world.NodeID) error
}

// WallClocks is implemented by targets that can move their nodes' wall clocks without affecting
// their monotonic clocks.
type WallClocks interface {
	// JumpWallClock moves a node's wall clock, backward if by is negative. Jumps accumulate,
	// including those that return ErrClockUnreachable.
	JumpWallClock(n world.NodeID, by time.Duration) error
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
