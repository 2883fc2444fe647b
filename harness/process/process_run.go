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

// machine controls a node's process, power, disk and clock. It is safe for concurrent use.
type machine struct {
	*Node
	adapter Adapter
	log     *journal

	mu       sync.Mutex
	computer computer
	run      *processRun
	// ahead is the clock's offset from the true time. It persists across restarts.
	ahead time.Duration
	// out is set while the node is removed from the cluster.
	out bool
	// gone is set when the run is over, and prevents restarts.
	gone bool

	// ended is nil if the node has served since its last unexpected exit. It is atomic because it
	// is written while another goroutine may hold mu.
	ended atomic.Pointer[exits]
	// paused is set while a fault has stopped the node's processes.
	paused atomic.Bool
}

// processRun is one incarnation of a node's process.
type processRun struct {
	program
	// ended is closed when the process has exited, after status is set.
	ended  chan struct{}
	how    string
	killed atomic.Bool
}

// killMax is how long a killed process may take to exit. A process that is blocked on disk I/O
// cannot be killed until the I/O completes.
const killMax = 10 * time.Second

// start starts the node's process unless it is running.
func (m *machine) start() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.launch()
}

func (m *machine) launch() error {
	if m.gone || m.runs() {
		return nil
	}
	m.log.newIncarnation()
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
		m.log.note("process exited: " + l.how)
		if !l.killed.Load() {
			m.ended.Store(&exits{inRow: m.exits().inRow + 1, at: time.Now(), how: l.how, line: m.likelyCause()})
		}
		close(l.ended)
	}()
	m.run = l
	return nil
}

// exits returns the unexpected exits since the node last served.
func (m *machine) exits() exits {
	if e := m.ended.Load(); e != nil {
		return *e
	}
	return exits{}
}

// runs reports whether the process is running. m.mu must be held.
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

// running returns the running process, or nil. m.mu must be held.
func (m *machine) running() program {
	if m.runs() {
		return m.run.program
	}
	return nil
}

// up reports whether the process is running.
func (m *machine) up() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.runs()
}

// died returns the exit status if the process exited without being killed, and "" otherwise.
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

// kill kills the node's processes. Their writes are preserved, whether synced or not.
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
		return fmt.Errorf("%s did not exit within %v of being killed", m.Name, killMax)
	}
}

// cutPower freezes the node so that none of its further writes reach the disk. acked returns the
// time at which a client last received an acknowledgment of a write.
func (m *machine) cutPower(acked func() time.Time) {
	m.mu.Lock()
	p := m.running()
	m.mu.Unlock()
	m.computer.cutPower(p, acked)
}

// settle kills a node whose power was cut, and reverts its unsynced writes.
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

// healDisk clears the disk fault and returns the number of calls that it affected.
func (m *machine) healDisk() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.computer.heal()
}

// setRemoved records that the node was removed from the cluster, or that it rejoins as a new
// member.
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

// wipe deletes all of the node's data. The node must not be running.
func (m *machine) wipe() error { return m.computer.wipe() }

// jump moves the node's clock.
func (m *machine) jump(by time.Duration) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ahead += by
	return m.computer.setClock(m.running(), m.ahead)
}

// retire stops the node permanently.
func (m *machine) retire() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.gone = true
	return m.end()
}
