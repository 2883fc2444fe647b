package backend

import (
	"context"
	"os/exec"
	"syscall"
	"time"

	"ordeal/nemesis/target"
	"ordeal/simproc"
	"ordeal/world"
)

// Backend is the environment of a node's process, either local or simulated.
//
// A power loss takes three steps: CutPower, a kill of the program, and Settle. They are separate so
// that all nodes of a blackout can be frozen before the first one is killed.
type Backend interface {
	// Start starts a command.
	Start(c *exec.Cmd) (Program, error)
	// CutPower freezes a program, which may be nil, so that none of its further writes reach the
	// disk, whose current fault is f. acked returns the time at which a client last received an
	// acknowledgment of a write. If it is nil, the power is cut at once.
	CutPower(p Program, f world.DiskFault, acked func() time.Time)
	// Settle reverts the writes that were unsynced when the power was cut, and restores the disk's
	// fault f. The program must have exited.
	Settle(f world.DiskFault) (target.LostWrites, error)
	// AwaitTrap sets a trap and returns where it has stopped the program, or "" if ctx ends first.
	// Unless the trap only holds the program, the caller must then kill it and call Settle.
	AwaitTrap(ctx context.Context, t simproc.Trap) (location string)
	// SetErrorTrap replaces the trap that makes one file operation fail, which outlives the program. If it
	// triggers, onError receives its location before the program's exit can be observed. onError must not
	// call the backend.
	SetErrorTrap(t simproc.ErrorTrap, onError func(location string))
	// InjectDiskFault sets the disk's fault, which outlives the program.
	InjectDiskFault(f world.DiskFault)
	// SlowDown sets the longest delay of the syncs or, in simulated time, of the goroutines. It outlives the
	// program, and may be called concurrently with the other methods.
	SlowDown(part world.SlowPart, limit time.Duration)
	// TakeAffectedCalls returns the number of calls that faults have affected since it was last called.
	TakeAffectedCalls() uint64
	// SetClock sets the clock's offset from the true time, for p and for later programs.
	SetClock(p Program, ahead time.Duration) error
	// Close makes the files durable and releases resources. The backend remains usable.
	Close()
}

// Program is a running process.
type Program interface {
	// Signal sends a signal to the process and its descendants. It has no effect after they have
	// exited.
	Signal(s syscall.Signal)
	// Wait waits for the process and its descendants, and returns a description of its exit status.
	Wait() (status string)
}

// Before a power cut, each sync of the node's disk is delayed by PowerCutSyncDelay. The power is
// cut as soon as a client receives the acknowledgment of a write since then, or after
// PowerCutTimeout. This loses writes that were acknowledged before being synced, which a fast disk
// would almost always hide. The disk is not stalled completely, because the node would soon stop
// acknowledging writes.
const (
	PowerCutSyncDelay    = 20 * time.Millisecond
	PowerCutTimeout      = 200 * time.Millisecond
	PowerCutPollInterval = 100 * time.Microsecond
)
