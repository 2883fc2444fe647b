package target

import (
	"errors"
	"fmt"
	"time"

	"ordeal/world"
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
	InjectDiskFault(n world.NodeID, d world.DiskFault) error
	// DiskOperationsAffected returns the number of operations of a node's disk that faults have affected
	// so far.
	DiskOperationsAffected(n world.NodeID) uint64
}

// FileErrors is implemented by targets that can make single file operations fail. To provoke rare
// operations, the target may restart a node or send it admin commands.
type FileErrors interface {
	// StartFileErrors makes random file operations of the nodes fail, one at a time. A node that stops
	// because of such an error restarts immediately. stop ends the errors, and returns their number and a
	// description of the last one.
	StartFileErrors(nodes []world.NodeID) (stop func() (failed uint64, last string))
}

// Simulator is implemented by targets in a simulated world of actors, which controls every clock and
// every packet.
type Simulator interface {
	// JumpClock moves a node's clock forward.
	JumpClock(n world.NodeID, by time.Duration) error
	// SpeedClock sets a node's clock rate, as a percentage of the maximum drift that the system
	// must tolerate.
	SpeedClock(n world.NodeID, percent uint64) error

	// SetInterceptor installs the only interceptor, which sees each packet. nil removes it.
	SetInterceptor(i world.Interceptor)
}

// WallClocks is implemented by targets that can move their nodes' wall clocks without affecting
// their monotonic clocks.
type WallClocks interface {
	// JumpWallClock moves a node's wall clock, backward if by is negative. Jumps accumulate,
	// including those that return ErrClockUnreachable.
	JumpWallClock(n world.NodeID, by time.Duration) error
}

// ErrClockUnreachable is returned by JumpWallClock if no running server observes the jump.
var ErrClockUnreachable = errors.New("no server process observed the clock jump: " +
	"the server is down, or its start script does not use exec")

// TargetedCrashes is implemented by targets that can crash a node at a chosen event.
type TargetedCrashes interface {
	// StartTargetedCrashes repeatedly crashes each node at an event and restarts it immediately, so
	// crashes hit recovery as well as normal operation. In the meantime the node may be throttled,
	// or sent admin commands that provoke the event. stop ends that, and returns the number of crashes
	// and the location of the last one.
	StartTargetedCrashes(
		nodes []world.NodeID, on CrashEvent, powerLoss bool,
	) (stop func() (crashes uint64, last string))
}

// CrashEvent is an event that triggers a crash.
type CrashEvent uint8

// The events that can trigger a crash.
const (
	// OnSync triggers at the start of a sync, when the data is written but not yet durable. In
	// simulated time, every event that is a file operation triggers either before or after the
	// operation.
	OnSync CrashEvent = iota + 1
	// OnRename triggers before or after a rename.
	OnRename
	// OnSnapshot triggers at an operation on a file whose name suggests a snapshot.
	OnSnapshot
	// OnNewLeader triggers when a store reports that it is the leader.
	OnNewLeader
	// OnFileOp triggers at a sync, rename, creation, write, truncation or removal. It prefers the kinds
	// of files and operations at which the run has not crashed yet.
	OnFileOp
	// OnAdminCommand runs admin commands on the store, and triggers at a file operation during one.
	OnAdminCommand
)

// FailpointControl is implemented by targets that can inject faults at named points in their code.
type FailpointControl interface {
	// Failpoints returns the failpoints that are compiled in.
	Failpoints() []string
	// Arm makes a node perform an action when it reaches any of the failpoints. With AnyNode, each
	// affects the first node to reach it. If several calls have armed a failpoint, the latest one
	// applies. disarm undoes the call, and returns the failpoints at which its action has occurred.
	Arm(points []string, n world.NodeID, what Act) (disarm func() (fired []string), err error)
}

// Act is the action of an armed failpoint.
type Act struct {
	Kind ActKind
	// By is the duration of an ActDelay.
	By time.Duration

	// The remaining fields require Traits.ServerFailpoints.

	// Process makes an ActCrash kill only the process, so that unsynced writes survive.
	Process bool
	// Skip is the number of hits to ignore in each process.
	Skip uint64
	// Rare, if not 0, makes the failpoint fire at random hits. It always fires if the node has not
	// reached it before, or reaches it at mean intervals of at least Rare. The more frequent it is
	// beyond that, the fewer times per second it fires, so that it does not mask the rare ones.
	// Delays then repeat, and have random durations up to By.
	Rare time.Duration
}

// ActKind is a kind of Act.
type ActKind uint8

// The kinds of Act. A crash or delay happens once; operations keep failing while the failpoint is
// armed.
const (
	ActCrash ActKind = iota
	ActDelay
	ActError
)

// Reconfigurations is implemented by targets with settings that an operator may change between two
// starts of a node.
type Reconfigurations interface {
	// Changeable reports whether nodes of a role have settings that each can change alone, and settings
	// that all must change together. The results are constant during a run.
	Changeable(role Role) (alone, together bool)
	// Reconfigure changes settings of those of the nodes that are down, for all their later starts, and
	// returns the changes in the order of the nodes. pick is its only source of randomness. A setting
	// that must change together does so only if the nodes include all that have it, and none is up.
	Reconfigure(nodes []world.NodeID, pick uint64) []SettingChange
}

// SettingChange is a change of one setting of one node.
type SettingChange struct {
	Node world.NodeID
	// Name is the name of the setting.
	Name string
	// From and To are its old and its new value.
	From, To string
}

// String describes the change without its node, as in "cipher from aes to chacha".
func (c SettingChange) String() string { return fmt.Sprintf("%s from %s to %s", c.Name, c.From, c.To) }
