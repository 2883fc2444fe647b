package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/harness/internal/disk"
	"ordeal/harness/internal/network"
	"ordeal/harness/internal/sandbox"
	"ordeal/nemesis"
	"ordeal/world"
)

// computer is what a node's process runs on: a part of this machine, or a simulated one.
type computer interface {
	// start starts a command.
	start(c *exec.Cmd) (program, error)
	// cutPower stops a program in its tracks, or none if it is nil: from now on nothing that it does reaches the disk.
	// acked returns when a client of it last heard that something was written.
	cutPower(p program, acked func() time.Time)
	// settle takes back what was not synced when the power was cut. The program has ended.
	settle() (nemesis.LostWrites, error)
	// injectDiskFault sets the fault of the disk, which outlives the program. heal ends the fault and
	// returns how often the program met it.
	injectDiskFault(f world.DiskFault)
	heal() (touched uint64)
	// wipe takes away all that is on the disk.
	wipe() error
	// setClock says by how much the clock is ahead of the true one, for p and what is started later.
	setClock(p program, ahead time.Duration) error
	close()
}

// program is a process under way.
type program interface {
	signal(s syscall.Signal)
	// wait returns how the process has ended, once it and its descendants have.
	wait() (how string)
}

// localComputer is a part of this machine.
type localComputer struct {
	id  int
	dir string
	net network.Network
	log *journal
	// disk is nil where none can be simulated: then the kernel keeps what a killed process has written.
	disk *disk.Disk
	// diskFault is the current fault of the disk.
	diskFault world.DiskFault
	// clocks says that the clocks of the node's processes can be moved.
	clocks bool
	ahead  time.Duration
}

// localProgram is a process with all that it starts.
type localProgram struct {
	*exec.Cmd
	clock  *wallClock
	family sandbox.Family
	// drained is closed when all that the processes have printed is in the journal.
	drained <-chan struct{}
}

// drainMax bounds the wait for that: a process outside of the family may hold the pipe.
const drainMax = time.Second

func (p *localProgram) signal(s syscall.Signal) { p.family.Signal(s) }

func (p *localProgram) wait() string {
	if p.clock != nil {
		p.clock.awaitUntraced()
	}
	how := howEnded(p.Wait())
	p.family.End() // children would keep the ports, and write after a power loss
	select {
	case <-p.drained:
	case <-time.After(drainMax):
	}
	if p.clock != nil {
		_ = p.clock.close()
	}
	return how
}

func howEnded(err error) string {
	if err == nil {
		return "exit code 0"
	}
	return err.Error()
}

func (l *localComputer) start(c *exec.Cmd) (program, error) {
	if c.SysProcAttr == nil {
		c.SysProcAttr = &syscall.SysProcAttr{}
	}
	c.SysProcAttr.Setpgid = true
	if err := OwnTempDir(c, l.dir); err != nil {
		return nil, err
	}
	hear, drained, err := l.log.attach(c)
	if err != nil {
		return nil, err
	}
	defer hear()
	p := &localProgram{Cmd: c, drained: drained}
	p.family, err = sandbox.StartFamily(func() (int, error) {
		if err := l.launch(p); err != nil {
			return 0, err
		}
		return p.Process.Pid, nil
	})
	return p, err
}

// OwnTempDir gives the command of a node a TMPDIR beside its folder, unless the command has chosen one. Some servers remove
// all files there that could be theirs.
func OwnTempDir(c *exec.Cmd, dir string) error {
	if c.Env = c.Environ(); slices.ContainsFunc(c.Env, func(v string) bool {
		return strings.HasPrefix(v, "TMPDIR=") && v != "TMPDIR="+os.Getenv("TMPDIR")
	}) {
		return nil
	}
	c.Env = append(c.Env, "TMPDIR="+dir+".tmp")
	return os.MkdirAll(dir+".tmp", 0o755)
}

// launch starts the process on the node's disk, in its network and with its clock.
func (l *localComputer) launch(p *localProgram) error {
	wrappers := 0
	started := func() error { return nil }
	if l.disk != nil {
		after, err := l.disk.Wrap(p.Cmd)
		if err != nil {
			return err
		}
		wrappers, started = 1, after
	}
	return l.net.Start(l.id, func() (int, error) {
		if !l.clocks {
			if err := p.Start(); err != nil {
				return 0, err
			}
			return p.Process.Pid, started()
		}
		k, err := startClocked(p.Cmd, wrappers)
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return 0, errors.Join(err, started()) // which knows why there is no program
		}
		if err == nil {
			if p.clock, err = k, k.set(l.ahead); errors.Is(err, nemesis.ErrClockUnreachable) {
				err = nil // a shell's server gets the setting when it starts
			}
		} else {
			l.log.note(err.Error())
			err = nil
		}
		return p.Process.Pid, errors.Join(err, started())
	})
}

// Before its power is cut, a node's disk takes lastSync longer for each sync, and the power goes as soon as a client hears
// that something is written while the node waits for its disk; after lastSyncs at the latest. What a node promises without
// having synced it is lost then. A fast disk would hide that nearly always. The disk does not stand still: a node that
// waits for all of its files could soon promise nothing more.
const (
	lastSync  = 20 * time.Millisecond
	lastSyncs = 200 * time.Millisecond
	lastLook  = 100 * time.Microsecond
)

func (l *localComputer) cutPower(p program, acked func() time.Time) {
	if l.disk != nil && p != nil {
		l.disk.Inject(world.DiskFault{Slow: lastSync})
		for end := time.Now().Add(lastSyncs); time.Now().Before(end); time.Sleep(lastLook) {
			if waits := l.disk.Holds(); !waits.IsZero() && acked().After(waits) {
				break
			}
		}
	}
	if p != nil {
		p.signal(syscall.SIGSTOP)
	}
	if l.disk != nil {
		l.disk.CutPower()
	}
}

func (l *localComputer) settle() (nemesis.LostWrites, error) {
	if l.disk == nil {
		return nemesis.LostWrites{}, nil
	}
	lost, err := l.disk.Settle()
	for _, note := range l.disk.Notes() {
		l.log.note("this power loss may lose less than a real one: " + note)
	}
	l.disk.Inject(l.diskFault)
	return nemesis.LostWrites{Count: uint64(lost.Pages), Of: "page"}, err
}

func (l *localComputer) injectDiskFault(f world.DiskFault) {
	l.diskFault = f
	l.disk.Inject(f)
}

func (l *localComputer) heal() uint64 {
	l.injectDiskFault(world.DiskFault{})
	return l.disk.Heal()
}

func (l *localComputer) wipe() error {
	if l.disk != nil {
		return l.disk.Wipe()
	}
	return emptyFolder(l.dir)
}

func emptyFolder(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	return os.MkdirAll(dir, 0o755)
}

func (l *localComputer) setClock(p program, ahead time.Duration) error {
	l.ahead = ahead
	if p, ok := p.(*localProgram); ok && p.clock != nil {
		return p.clock.set(ahead, p.family.Members()...)
	}
	return nemesis.ErrClockUnreachable // no process sees the jump now, and a later one may not either
}

func (l *localComputer) close() {
	if l.disk != nil {
		_ = l.disk.Close() // what still runs ends with the cell, and its disk too
	}
}

// localComputer returns a part of this machine for a node.
func (s *System) localComputer(n *Node, log *journal) (computer, error) {
	l := &localComputer{id: n.ID, dir: n.Dir, net: s.net, log: log, clocks: s.cfg.Clocks}
	if !s.cfg.Disks {
		return l, nil
	}
	var err error
	if l.disk, err = disk.New(n.Dir); err != nil {
		return nil, fmt.Errorf("the disk of %s: %w", n.Name, err)
	}
	return l, nil
}
