package target

import (
	"errors"

	"ordeal/world"
)

// Processes is implemented by targets whose nodes are processes. These can end while their machines
// keep running, need time to serve after a start, and have files that can be damaged.
type Processes interface {
	// Kill kills a node's process without crashing its machine, so that unsynced writes survive.
	Kill(n world.NodeID) error
	// StopGracefully sends SIGTERM to the nodes and waits a bounded time for their exits. It then
	// kills and returns those that are still running.
	StopGracefully(nodes []world.NodeID) (killed []world.NodeID, err error)
	// Exited returns the nodes that exited on their own, for example after a disk failure, in
	// ascending order. They are restarted no later than the end of the fault that caused the exit.
	Exited() []world.NodeID
	// Survivors returns the nodes whose running processes have had errors of their disks, in ascending
	// order.
	Survivors() []world.NodeID
	// RestartSurvivors restarts those processes, as an operator would. It is called once all disks are
	// healthy.
	RestartSurvivors()

	// Serves probes the node. It blocks until the node responds or the target's own timeout
	// expires.
	Serves(p world.Proc, n world.NodeID) bool

	// Blackout cuts the power of several nodes simultaneously. Unless atOnce is set, it may wait briefly for the
	// acknowledgment of a write.
	Blackout(nodes []world.NodeID, atOnce bool) (LostWrites, error)

	// Tolerates reports whether the system claims to survive the fault on one of its nodes.
	Tolerates(DataFault) bool
	// InjectDataFault stops a node, injects the fault and restarts the node. choice selects the
	// file and the position. It describes the damage, or returns "" if no file is eligible. If the
	// node stops serving afterward, the target repairs it in the background, as an operator would.
	InjectDataFault(n world.NodeID, f DataFault, choice uint64) (what string, err error)
	// Impaired returns the nodes that may lack data which they have acknowledged.
	Impaired() []world.NodeID
	// RepairStatus describes the state of the impaired nodes and the latest repair.
	RepairStatus() string
}

// ErrCommandRejected marks the error of a command that has certainly had no effect.
var ErrCommandRejected = errors.New("rejected")

// AdminCommands is implemented by targets whose nodes accept maintenance commands, such as compact
// or defragment.
type AdminCommands interface {
	// AdminCommands returns the command names, which consist of letters, digits and inner hyphens.
	AdminCommands() []string
	// RunAdminCommand runs a command on a node and waits for it to finish. After an error, the
	// command may have had an effect, unless the error is ErrCommandRejected.
	RunAdminCommand(p world.Proc, n world.NodeID, name string) error

	// StartTargetedCommands runs a command on a node each time that the event occurs there. stop ends
	// that. It returns the number of commands that were not rejected at once, and the node of the last.
	StartTargetedCommands(
		nodes []world.NodeID, name string, at CommandEvent,
	) (stop func() (commands uint64, last string))
}

// CommandEvent is an event that triggers an admin command.
type CommandEvent uint8

// The events that can trigger an admin command. Elections and snapshots are recognized in the log.
const (
	AtRestart CommandEvent = iota + 1
	AtElection
	AtSnapshot
	// AtRandom occurs a few times per election time.
	AtRandom
)

// MemberReplacements is implemented by targets that can replace a member with an empty one.
type MemberReplacements interface {
	// ReplaceMember removes a node from the cluster, wipes its disk, and adds it back as a new
	// member.
	ReplaceMember(p world.Proc, n world.NodeID) error
}

// Resizes is implemented by targets with spare machines, which can join the cluster. Target.Nodes omits
// the machines that are no members.
type Resizes interface {
	// Spares returns the machines that can join.
	Spares() []Node
	// StoresMin returns the number of stores below which the cluster must not shrink.
	StoresMin() int
	// Grow adds a spare machine to the cluster as an empty store, and starts it.
	Grow(n world.NodeID) error
	// Shrink removes a store from the cluster, stops it and deletes its data. Its machine becomes a spare.
	Shrink(n world.NodeID) error
	// FinishResize retries a call of Grow or Shrink whose outcome is unknown. It returns a description of
	// that change, or "" if there is none.
	FinishResize() (change string, err error)
}

// DataFault is a way in which a real server loses data that it has synced.
type DataFault uint8

// The ways in which a server loses data.
const (
	// FlipBit flips some bits of a file.
	FlipBit DataFault = iota + 1
	// TruncateFile removes the end of a file's data.
	TruncateFile
	// ZeroBlock overwrites one block of a file with zeros.
	ZeroBlock
	// WipeInPlace restarts the node with an empty directory, under its old identity.
	WipeInPlace
	// LoseDisk stops the node permanently. It is then removed from the cluster, and a new member is
	// added.
	LoseDisk
)

// Upgrades is implemented by targets that have an old and a new version of their system. All nodes
// start with the old version. Such a target should be concurrent, or slow faults delay upgrades.
type Upgrades interface {
	Processes
	// Versions returns the nodes that can be upgraded, in ascending order.
	Versions() []NodeVersion
	// Rollbacks returns the system's rule for rollbacks.
	Rollbacks() Rollbacks
	// Install selects the version for a node's later starts, and returns the version's name.
	Install(n world.NodeID, isNew bool) (version string)
}

// Rollbacks specifies when a system allows a node to return to the old version.
type Rollbacks string

// The values of Rollbacks. The zero value is equivalent to RollbackNever.
const (
	// RollbackNever is for a system whose old version may be unable to read the new version's data.
	RollbackNever Rollbacks = "never"
	// RollbackMixed is for a system that enables new formats once all members run the new version.
	// A node is rolled back only while another one with its role is [NodeVersion.Original].
	RollbackMixed Rollbacks = "mixed"
	// RollbackAlways also allows rollbacks after all nodes have run the new version.
	RollbackAlways Rollbacks = "always"
)

// NodeVersion describes the version of a node.
type NodeVersion struct {
	Node
	// New is set if the node runs the new version, or will at its next start.
	New bool
	// Original is set if the node has been a member with the old version since the start of the
	// run. Only such a node is certain to keep the system from enabling new formats. The system may
	// have stale information about a node that was rolled back, and ignores one that is being
	// replaced.
	Original bool
	// Unproven is set from a change of the node's version until the node serves with that version.
	Unproven bool
	// Failing is set if the node's process has exited on its own, and the node has not served
	// since.
	Failing bool
}
