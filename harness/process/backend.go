package process

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"ordeal/harness/internal/clock"
	"ordeal/harness/internal/disk"
	"ordeal/harness/internal/network"
	"ordeal/harness/internal/sandbox"
	"ordeal/harness/simproc"
	"ordeal/nemesis"
	"ordeal/world"
)

// backend is the environment of a node's process, either local or simulated.
//
// A power loss takes three steps: cutPower, a kill of the program, and settle. They are separate so
// that all nodes of a blackout can be frozen before the first one is killed.
type backend interface {
	// start starts a command.
	start(c *exec.Cmd) (program, error)
	// cutPower freezes a program, which may be nil, so that none of its further writes reach the
	// disk. acked returns the time at which a client last received an acknowledgment of a write.
	cutPower(p program, acked func() time.Time)
	// settle reverts the writes that were unsynced when the power was cut, and restores the disk's
	// fault f. The program must have exited.
	settle(f world.DiskFault) (nemesis.LostWrites, error)
	// awaitTrap sets a trap and returns where it has stopped the program, or "" if ctx ends first.
	// Unless the trap only holds the program, the caller must then kill it and call settle.
	awaitTrap(ctx context.Context, t simproc.Trap) (location string)
	// injectDiskFault sets the disk's fault, which outlives the program.
	injectDiskFault(f world.DiskFault)
	// heal clears the disk's fault, and returns the number of calls that faults have affected since
	// the last heal.
	heal() (touched uint64)
	// setClock sets the clock's offset from the true time, for p and for later programs.
	setClock(p program, ahead time.Duration) error
	// close makes the files durable and releases resources. The backend remains usable.
	close()
}

// program is a running process.
type program interface {
	// signal sends a signal to the process and its descendants. It has no effect after they have
	// exited.
	signal(s syscall.Signal)
	// wait waits for the process and its descendants, and returns a description of its exit status.
	wait() (status string)
}

// localBackend runs a node's process on this machine.
type localBackend struct {
	// id is Node.ID, which selects the node's place in net.
	id int
	// dir is Node.Dir.
	dir string
	net network.Network
	// log receives the output of the node's processes.
	log *nodeLog
	// disk is nil if disk faults are unavailable. A killed process then loses no writes.
	disk *disk.Disk
	// clocks is set if the clocks of the node's processes can be adjusted.
	clocks bool
	// clockOffset is the offset from the true time with which the next process starts.
	clockOffset time.Duration
}

// localProgram is a process and its descendants.
type localProgram struct {
	*exec.Cmd
	// clock is nil if the process's clock cannot be adjusted.
	clock *clock.Wall
	// family includes the descendants that have left the process group.
	family sandbox.Family
	// output, if not nil, is the pipe from which logged copies the output to the node's log.
	output *os.File
	// logged waits until that copy has ended.
	logged sync.WaitGroup
}

// drainTimeout bounds the wait for the output, because a process outside the family may hold the
// pipe open.
const drainTimeout = time.Second

func (p *localProgram) signal(s syscall.Signal) { p.family.Signal(s) }

// wait implements program. Once the first process has exited, it kills the rest of the family, and
// waits until their output is in the log.
func (p *localProgram) wait() string {
	if p.clock != nil {
		defer p.clock.Close()
		p.clock.AwaitUntraced()
	}
	status := normalExitStatus
	if err := p.Wait(); err != nil {
		status = err.Error()
	}

	// Surviving children would hold the node's ports, and could write after a power loss.
	p.family.End()
	_ = p.output.SetReadDeadline(time.Now().Add(drainTimeout)) // fails if the output has ended
	p.logged.Wait()
	return status
}

// normalExitStatus is the status of a process for which exec.Cmd.Wait returns no error.
const normalExitStatus = "exit code 0"

// start implements backend. It replaces the command's standard output and error.
func (b *localBackend) start(c *exec.Cmd) (program, error) {
	if err := ownTempDir(c, b.dir); err != nil {
		return nil, err
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer w.Close() // the process has its own descriptor

	// One pipe for both streams keeps their lines in order.
	c.Stdout = w
	c.Stderr = w
	p := &localProgram{Cmd: c, output: r}
	p.logged.Go(func() { b.log.read(r) })
	p.family, err = sandbox.StartFamily(c, func() error { return b.launch(p) })
	return p, err
}

// ownTempDir sets the TMPDIR of a node's command to dir+".tmp", unless the command sets its own.
// Some servers delete temporary files that could belong to other instances.
func ownTempDir(c *exec.Cmd, dir string) error {
	c.Env = c.Environ()
	inherited := "TMPDIR=" + os.Getenv("TMPDIR")
	overrides := func(v string) bool { return strings.HasPrefix(v, "TMPDIR=") && v != inherited }
	if slices.ContainsFunc(c.Env, overrides) {
		return nil
	}
	c.Env = append(c.Env, "TMPDIR="+dir+".tmp")
	return os.MkdirAll(dir+".tmp", 0o755)
}

// launch starts the process on the node's disk, in its network and with its clock.
func (b *localBackend) launch(p *localProgram) (err error) {
	sandbox.KillWithParent(p.SysProcAttr) // tests of adapters have no sandbox

	// wrappers counts the programs that exec before the server. If the last of them cannot exec the
	// server, the start itself succeeds, and only execError reports the reason.
	wrappers := 0
	execError := func() error { return nil }
	if b.disk != nil {
		execError, err = b.disk.Wrap(p.Cmd)
		if err != nil {
			return err
		}
		wrappers++
	}
	return b.net.Start(b.id, p.Cmd, func() error {
		startErr := b.startWithClock(p, wrappers)
		return errors.Join(startErr, execError())
	})
}

// startWithClock starts the process, with an adjustable clock if possible.
func (b *localBackend) startWithClock(p *localProgram, wrappers int) (err error) {
	if !b.clocks {
		return p.Start()
	}
	p.clock, err = clock.Start(p.Cmd, wrappers)
	if errors.Is(err, errors.ErrUnsupported) {
		// The process is running, but with the true time.
		b.log.note(err.Error())
		return nil
	}
	if err != nil {
		return err
	}

	err = p.clock.Set(b.clockOffset)
	if errors.Is(err, nemesis.ErrClockUnreachable) {
		return nil // a shell's server gets the offset when it starts
	}
	return err
}

// Before a power cut, each sync of the node's disk is delayed by powerCutSyncDelay. The power is
// cut as soon as a client receives an acknowledgment while a sync is pending, or after
// powerCutTimeout. This loses writes that were acknowledged before being synced, which a fast disk
// would almost always hide. The disk is not stalled completely, because the node would soon stop
// acknowledging writes.
const (
	powerCutSyncDelay    = 20 * time.Millisecond
	powerCutTimeout      = 200 * time.Millisecond
	powerCutPollInterval = 100 * time.Microsecond
)

// cutPower implements backend. Without a disk, it only stops the program.
func (b *localBackend) cutPower(p program, acked func() time.Time) {
	if b.disk != nil && p != nil {
		b.disk.Inject(world.DiskFault{Slow: powerCutSyncDelay})
		deadline := time.Now().Add(powerCutTimeout)
		for time.Now().Before(deadline) {
			pendingSince := b.disk.Holds()
			if !pendingSince.IsZero() && acked().After(pendingSince) {
				break
			}
			time.Sleep(powerCutPollInterval)
		}
	}
	if p != nil {
		p.signal(syscall.SIGSTOP)
	}
	if b.disk != nil {
		b.disk.CutPower()
		if rand.IntN(2) == 0 {
			b.disk.KeepPartOfAppends()
		}
	}
}

// trapWarmUp is the time within which a server under load touches each of its busy files.
const trapWarmUp = 100 * time.Millisecond

// awaitTrap implements backend. The disk keeps no history of calls, so a trap with an Interval only avoids
// the files that are busy when it is set.
func (b *localBackend) awaitTrap(ctx context.Context, t simproc.Trap) (location string) {
	// A file's name cannot contain a slash, so it can separate the words while they are quoted.
	quoted := regexp.QuoteMeta(strings.Join(t.Words, "/"))
	words := strings.ReplaceAll(quoted, "/", "|")
	trap := disk.Trap{
		Syncs:     t.Ops&simproc.Syncs != 0,
		Renames:   t.Ops&simproc.Renames != 0,
		Creations: t.Ops&simproc.Creations != 0,
		Removals:  t.Ops&simproc.Removals != 0,
		Changes:   t.Ops&(simproc.Writes|simproc.Truncations) != 0,
		Name:      regexp.MustCompile("(?i)" + words),
		Odds:      t.Odds,
		CutsPower: t.CutsPower,
		Hold:      t.Hold,
		Skips:     func(location string) bool { return slices.Contains(t.Skip, simproc.PointOf(location)) },
	}
	if t.Interval > 0 {
		trap.WarmUp = trapWarmUp
	}
	return b.disk.Await(ctx, trap)
}

// settle implements backend. It counts each lost page and directory change as a write, and logs the
// writes that the disk could not intercept.
func (b *localBackend) settle(f world.DiskFault) (nemesis.LostWrites, error) {
	if b.disk == nil {
		return nemesis.LostWrites{}, nil
	}
	lost, err := b.disk.Settle()
	for _, note := range b.disk.Notes() {
		b.log.note("this power loss may lose less than a real one: " + note)
	}
	b.log.noteLostFiles(lost.Files)
	b.disk.Inject(f)
	return nemesis.LostWrites{Count: uint64(lost.Count()), Unit: "write"}, err
}

// injectDiskFault implements backend. Like heal and awaitTrap, it requires a disk; System.Unwrap
// offers their faults only if there is one.
func (b *localBackend) injectDiskFault(f world.DiskFault) { b.disk.Inject(f) }

func (b *localBackend) heal() uint64 { return b.disk.Heal() }

// setClock implements backend. It returns nemesis.ErrClockUnreachable if no running process
// observes the change.
func (b *localBackend) setClock(p program, ahead time.Duration) error {
	b.clockOffset = ahead
	if p, ok := p.(*localProgram); ok && p.clock != nil {
		return p.clock.Set(ahead, p.family.Members()...)
	}
	// No process observes the jump now, and a later process might not observe it either.
	return nemesis.ErrClockUnreachable
}

func (b *localBackend) close() {
	if b.disk != nil {
		_ = b.disk.Close() // remaining processes are killed with the sandbox
	}
}
