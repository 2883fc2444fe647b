package process

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ordeal/nemesis"
	"ordeal/world"
)

// machine is a node with its power switch, disk and clock. Its methods may be called from any goroutine.
type machine struct {
	*Node
	adapter Adapter
	log     *journal

	mu       sync.Mutex
	computer computer
	run      *processRun
	// ahead is by how much the machine's clock is ahead of the true one, in this life and the next.
	ahead time.Duration
	// out says that the node is no member now.
	out bool
	// gone says that the trial is over: nothing starts any more.
	gone bool

	// ended is nil if the node has served since its process last ended by itself. It is written while mu may be held.
	ended atomic.Pointer[exits]
	// paused says that a fault has stopped the node's processes.
	paused atomic.Bool
}

// processRun is one run of a node's process.
type processRun struct {
	program
	// ended is closed when the process has ended; how then says how.
	ended  chan struct{}
	how    string
	killed atomic.Bool
}

// killMax is how long a killed process may take to end. One that waits for a disk can't be killed before that answers.
const killMax = 10 * time.Second

// start starts the node's process if none runs.
func (m *machine) start() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.launch()
}

func (m *machine) launch() error {
	if m.gone || m.runs() {
		return nil
	}
	m.log.newLife()
	c, err := m.adapter.Command(m.Node)
	if err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	c.Dir = cmp.Or(c.Dir, m.Dir)
	p, err := m.computer.start(c)
	if err != nil {
		return fmt.Errorf("start %s: %w", m.Name, err)
	}
	l := &processRun{program: p, ended: make(chan struct{})}
	go func() {
		l.how = p.wait()
		m.log.note("the process has ended: " + l.how)
		if !l.killed.Load() {
			m.ended.Store(&exits{inRow: m.exits().inRow + 1, at: time.Now(), how: l.how, line: m.tellingLine()})
		}
		close(l.ended)
	}()
	m.run = l
	return nil
}

// exits says how the process has ended by itself since the node last served.
func (m *machine) exits() exits {
	if e := m.ended.Load(); e != nil {
		return *e
	}
	return exits{}
}

// runs says whether the process lives. The lock is held.
func (m *machine) runs() bool {
	if m.run == nil {
		return false
	}
	select {
	case <-m.run.ended:
		return false
	default:
		return true
	}
}

// running returns the process if it lives. The lock is held.
func (m *machine) running() program {
	if m.runs() {
		return m.run.program
	}
	return nil
}

// up says whether the process lives.
func (m *machine) up() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.runs()
}

// died says how a process that nobody killed has ended, "" if none has.
func (m *machine) died() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.run == nil || m.runs() {
		return ""
	}
	return m.run.how
}

// signal sends a signal to all processes of the node.
func (m *machine) signal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.runs() {
		m.run.signal(s)
	}
}

// kill ends the node's processes. What they have written stays, synced or not.
func (m *machine) kill() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.end()
}

func (m *machine) end() error {
	l := m.run
	if l == nil {
		return nil
	}
	if m.runs() {
		l.killed.Store(true)
		l.signal(syscall.SIGKILL)
	}
	select {
	case <-l.ended:
		m.run = nil
		return nil
	case <-time.After(killMax):
		return fmt.Errorf("%s has not ended %v after it was killed", m.Name, killMax)
	}
}

// cutPower stops the node in its tracks: from now on nothing that it does reaches its disk. acked returns when a client of
// it last heard that something was written.
func (m *machine) cutPower(acked func() time.Time) {
	m.mu.Lock()
	p := m.running()
	m.mu.Unlock()
	m.computer.cutPower(p, acked)
}

// settle ends a node without power, and takes back what it had not synced.
func (m *machine) settle() (nemesis.LostWrites, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.end(); err != nil {
		return nemesis.LostWrites{}, err
	}
	return m.computer.settle()
}

// injectDiskFault sets the fault of the node's disk, which outlives the node's process.
func (m *machine) injectDiskFault(f world.DiskFault) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.computer.injectDiskFault(f)
}

// healDisk ends the trouble, and says how often processes have met it.
func (m *machine) healDisk() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.computer.heal()
}

// setRemoved says that the node was removed from the members, or that it comes back as a new one.
func (m *machine) setRemoved(out bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.out, m.Joins = out, true
}

func (m *machine) isRemoved() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.out
}

// wipe takes away all that the node has stored. It must not run.
func (m *machine) wipe() error { return m.computer.wipe() }

// jump moves the node's clock.
func (m *machine) jump(by time.Duration) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ahead += by
	return m.computer.setClock(m.running(), m.ahead)
}

// retire ends the node for good.
func (m *machine) retire() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.gone = true
	return m.end()
}
