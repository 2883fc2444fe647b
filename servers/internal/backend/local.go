package backend

import (
	"cmp"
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

	"ordeal/internal/sandbox"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers/internal/clock"
	"ordeal/servers/internal/disk"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/outside"
	"ordeal/servers/internal/serverlog"
	"ordeal/simproc"
	"ordeal/world"
)

// Local runs a node's process on this machine.
type Local struct {
	cfg LocalConfig
	// disk is nil if disk faults are unavailable. A killed process then loses no writes.
	disk *disk.Disk
	// clockOffset is the offset from the true time with which the next process starts.
	clockOffset time.Duration
}

// LocalConfig specifies a local backend.
type LocalConfig struct {
	// ID is the node's ID, which selects its addresses in Net.
	ID int
	// Dir is the node's data directory, which must exist.
	Dir string
	// Net is the network of the run.
	Net network.Network
	// Log receives the output of the node's processes.
	Log *serverlog.Log
	// Disks enables disk faults and the loss of unsynced writes. It requires seccomp.
	Disks bool
	// StrictDisk is the argument of disk.New.
	StrictDisk bool
	// Outside, if not nil, receives the accesses to files outside the node's disk. It requires Disks.
	Outside *outside.Files
	// Clocks enables clock jumps. It requires ptrace.
	Clocks bool
}

// NewLocal returns a backend that has started no process.
func NewLocal(cfg LocalConfig) (_ *Local, err error) {
	b := &Local{cfg: cfg}
	if cfg.Disks {
		b.disk, err = disk.New(cfg.Dir, cfg.StrictDisk) // the error names the directory
	}
	return b, err
}

// DiskNotes describes the writes that a power loss cannot undo, because the disk could not intercept
// them.
func (b *Local) DiskNotes() []string {
	if b.disk == nil {
		return nil
	}
	return b.disk.Notes()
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

// StartPlain starts a command by calling start, without faults of its disk or its clock. It leaves the
// command's input and output as they are. c.Env is added to secret.Environment.
func StartPlain(c *exec.Cmd, start func() error) (Program, error) {
	c.Env = append(secret.Environment(c.Dir), c.Env...)
	c.WaitDelay = drainTimeout
	family, err := sandbox.StartFamily(c, start)
	return &localProgram{Cmd: c, family: family}, err
}

// Pause stops a program with SIGSTOP. For a local program, it also waits until the signal has taken effect.
func Pause(p Program) {
	p.Signal(syscall.SIGSTOP)
	if local, ok := p.(*localProgram); ok {
		local.family.AwaitStopped()
	}
}

// PIDs returns the IDs of a local program's processes. ok is false for any other program, and for nil.
func PIDs(p Program) (pids []int, ok bool) {
	local, ok := p.(*localProgram)
	if !ok {
		return nil, false
	}
	return local.family.Members(), true
}

func (p *localProgram) Signal(s syscall.Signal) { p.family.Signal(s) }

// Wait implements Program. Once the first process has exited, it kills the rest of the family, and
// waits until their output is in the log.
func (p *localProgram) Wait() string {
	if p.clock != nil {
		defer p.clock.Close()
		p.clock.AwaitUntraced()
	}
	status := normalExitStatus
	if err := p.Cmd.Wait(); err != nil {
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

// Start implements Backend. It replaces the command's standard output and error. c.Env is added
// to the node's environment.
func (b *Local) Start(c *exec.Cmd) (Program, error) {
	temp := b.cfg.Dir + simproc.TempSuffix
	if err := os.MkdirAll(temp, 0o755); err != nil {
		return nil, err
	}
	c.Env = nodeEnvironment(c, temp)
	if b.disk != nil && b.cfg.Outside != nil {
		b.disk.ReportOutside(b.cfg.Outside.Incarnation(b.cfg.Dir))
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
	p.logged.Go(func() { b.cfg.Log.Read(r) })
	p.family, err = sandbox.StartFamily(c, func() error { return b.launch(p) })
	return p, err
}

// toolchainPaths holds the variables by which toolchains find their caches and installed packages, with
// their defaults in the user's home directory. Without them, `go run` would rebuild all for each node.
var toolchainPaths = []string{
	"GOCACHE=~/.cache/go-build", "GOPATH=~/go", "GOENV=~/.config/go/env",
	"PYTHONUSERBASE=~/.local", "CARGO_HOME=~/.cargo", "RUSTUP_HOME=~/.rustup",
}

// nodeEnvironment returns the environment of a node's command. Its HOME and TMPDIR are temp, unless the
// command sets its own.
func nodeEnvironment(c *exec.Cmd, temp string) []string {
	env := append(secret.Environment(c.Dir), "HOME="+temp, "TMPDIR="+temp)
	home, err := os.UserHomeDir()
	for _, variable := range toolchainPaths {
		if err == nil {
			env = append(env, strings.Replace(variable, "~", home, 1))
		}
	}
	// A command that passes on the whole environment has not chosen these values.
	inherited := []string{"TMPDIR=" + os.Getenv("TMPDIR"), "HOME=" + home}
	passesAll := slices.Contains(c.Env, inherited[0])
	return append(env, xslices.Filter(c.Env, func(v string) bool { return !passesAll || !slices.Contains(inherited, v) })...)
}

// launch starts the process on the node's disk, in its network and with its clock.
func (b *Local) launch(p *localProgram) (err error) {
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
	return b.cfg.Net.Start(b.cfg.ID, p.Cmd, func() error {
		startErr := b.startWithClock(p, wrappers)
		return errors.Join(startErr, execError())
	})
}

// startWithClock starts the process, with an adjustable clock if possible.
func (b *Local) startWithClock(p *localProgram, wrappers int) (err error) {
	if !b.cfg.Clocks {
		return p.Start()
	}
	p.clock, err = clock.Start(p.Cmd, wrappers)
	if errors.Is(err, errors.ErrUnsupported) {
		// The process is running, but with the true time.
		b.cfg.Log.Note(err.Error())
		return nil
	}
	if err != nil {
		return err
	}

	err = p.clock.Set(b.clockOffset)
	if errors.Is(err, target.ErrClockUnreachable) {
		return nil // a shell's server gets the offset when it starts
	}
	if err != nil { // the caller takes the process for one that has not started
		_ = p.Process.Kill()
		_ = p.Cmd.Wait()
		p.clock.Close()
	}
	return err
}

// CutPower implements Backend. Without a disk, it only stops the program.
func (b *Local) CutPower(p Program, f world.DiskFault, acked func() time.Time) {
	if b.disk != nil && p != nil && acked != nil {
		b.disk.Inject(f.With(world.DiskFault{Slow: PowerCutSyncDelay}))
		slowedAt := time.Now()
		for time.Since(slowedAt) < PowerCutTimeout {
			// An earlier acknowledgment may be that of a write whose sync was still fast.
			if acked().After(cmp.Or(b.disk.SyncsDelayedSince(), slowedAt.Add(PowerCutSyncDelay))) {
				break
			}
			time.Sleep(PowerCutPollInterval)
		}
	}
	if p != nil {
		p.Signal(syscall.SIGSTOP)
	}
	if b.disk != nil {
		b.disk.CutPower()
		if rand.IntN(2) == 0 && !f.LosesAll {
			b.disk.KeepPart()
		}
	}
}

// trapWarmUp is the time within which a server under load touches each of its busy files.
const trapWarmUp = 100 * time.Millisecond

// AwaitTrap implements Backend.
func (b *Local) AwaitTrap(ctx context.Context, t simproc.Trap) (location string) {
	return b.disk.Await(ctx, diskTrap(t))
}

// SetErrorTrap implements Backend.
func (b *Local) SetErrorTrap(t simproc.ErrorTrap, onError func(location string)) {
	b.disk.SetErrorTrap(diskTrap(t.Trap), t.Errno, onError)
}

// diskTrap converts a trap. The disk keeps no history of calls, so a trap with an Interval only avoids the
// files that are busy when it is set.
func diskTrap(t simproc.Trap) disk.Trap {
	// A file's name cannot contain a slash, so it can separate the words while they are quoted.
	quoted := regexp.QuoteMeta(strings.Join(t.Words, "/"))
	words := strings.ReplaceAll(quoted, "/", "|")
	trap := disk.Trap{
		Syncs:     t.Ops&simproc.Syncs != 0,
		Renames:   t.Ops&simproc.Renames != 0,
		Creations: t.Ops&simproc.Creations != 0,
		Openings:  t.Ops&simproc.Openings != 0,
		Reads:     t.Ops&simproc.Reads != 0,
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
	return trap
}

// Settle implements Backend. It counts each lost page and directory change as a write, and logs the
// writes that the disk could not intercept.
func (b *Local) Settle(f world.DiskFault) (target.LostWrites, error) {
	if b.disk == nil {
		return target.LostWrites{}, nil
	}
	lost, err := b.disk.Settle()
	for _, note := range b.disk.Notes() {
		b.cfg.Log.Note("this power loss may lose less than a real one: " + note)
	}
	b.cfg.Log.NotePowerLoss(uint64(lost.Count()), lost.Files, lost.Unforgiven)
	b.disk.Inject(f)
	return target.LostWrites{Count: uint64(lost.Count()), Unit: "write"}, err
}

// InjectDiskFault implements Backend. Like TakeAffectedCalls and AwaitTrap, it requires LocalConfig.Disks.
func (b *Local) InjectDiskFault(f world.DiskFault) { b.disk.Inject(f) }

// SlowDown implements Backend. Only the syncs of a real process can be slow.
func (b *Local) SlowDown(_ world.SlowPart, limit time.Duration) { b.disk.SlowDown(limit) }

// TakeAffectedCalls implements Backend.
func (b *Local) TakeAffectedCalls() uint64 { return b.disk.TakeAffectedCalls() }

// SetClock implements Backend. It returns target.ErrClockUnreachable if no running process
// observes the change.
func (b *Local) SetClock(p Program, ahead time.Duration) error {
	b.clockOffset = ahead
	if p, ok := p.(*localProgram); ok && p.clock != nil {
		return p.clock.Set(ahead, p.family.Members()...)
	}
	// No process observes the jump now, and a later process might not observe it either.
	return target.ErrClockUnreachable
}

// Close implements Backend.
func (b *Local) Close() {
	if b.disk != nil {
		_ = b.disk.Close() // remaining processes are killed with the sandbox
	}
}
