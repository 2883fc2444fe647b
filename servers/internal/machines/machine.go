package machines

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ordeal/checker"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/serverlog"
	"ordeal/servers/internal/wait"
	"ordeal/simproc"
	"ordeal/world"
)

// Machine controls a node's process, power, disk and clock. It is safe for concurrent use.
//
// A machine lasts for a whole run, and has one incarnation for each start of its process. Locks are
// acquired in the order repairMu, powerMu, mu, causesMu. The goroutine that waits for a process
// never acquires mu, because killLocked holds mu while it waits for that goroutine.
type Machine struct {
	*servers.Node
	// state is shared with Node and its copies.
	state *live.Node
	// member is a part of state.
	member *live.Membership
	// log holds the output of all incarnations, and Ordeal's notes on their faults.
	log     *serverlog.Log
	cluster *Cluster

	repairState
	exitCauses
	// incidents lists the node's exits and failed assertions, including those that a fault
	// explains.
	incidents []incident
	// assertions counts how often each of the server's assertions was reported, by message.
	assertions map[string]uint64
	// operations lists the generated operations that may have taken effect on the node.
	operations []checker.Event

	// powerMu is held from cutPower to settle, and by all that starts a process or changes the disk.
	// A process that started in between would lose its disk without being marked as killed.
	powerMu sync.Mutex
	// mu serializes starts, kills and faults, and guards the fields up to retired.
	mu sync.Mutex
	// backend does not change after newMachine.
	backend backend.Backend
	// run is the latest process. It is nil before the first start and after a kill, but stays set
	// if the process exits by itself.
	run *incarnation
	// clockOffset is the clock's offset from the true time. It persists across restarts.
	clockOffset time.Duration
	// diskFault is the current fault of the disk. It persists across restarts.
	diskFault world.DiskFault
	// diskCalls counts the calls that faults of the disk have affected.
	diskCalls uint64
	// diskCallsHealed is diskCalls when the disk was last found free of errors.
	diskCallsHealed uint64
	// starts counts the processes, so that each gets its own file of assertions.
	starts int
	// args is the command line of the latest start.
	args []string
	// lacksCommand is set if the adapter has failed to provide the command of the latest start.
	lacksCommand bool
	// retired is set when the run is over, and prevents restarts.
	retired bool

	// lastExits may be nil if there has been no unexpected exit. It is atomic because it is written
	// while another goroutine may hold mu.
	lastExits atomic.Pointer[exitHistory]
	// paused is set while a fault has stopped the node's processes.
	paused atomic.Bool
	// hasTrap is set while a fault waits for a trap of the backend.
	hasTrap atomic.Bool
	// hasErrorTrap is set during an attempt to make a file operation fail.
	hasErrorTrap atomic.Bool
	// served is set once the current or last process has been seen serving.
	served atomic.Bool
	// reconfigured is set from a change of the node's settings until the node is next seen serving.
	reconfigured atomic.Bool
}

// incarnation is a node's process, from one start to its exit.
type incarnation struct {
	backend.Program
	// exited is closed when the process has exited, after status is set.
	exited chan struct{}
	// status describes the exit, such as "exit status 1" or "signal: killed".
	status string
	// killed is set if Ordeal ends the process, so that its exit is expected.
	killed atomic.Bool
	// cause holds a target.StopCause if the caller that ends the process has specified one.
	cause atomic.Value
}

// killTimeout is how long a killed process may take to exit. A process that is blocked on disk I/O
// cannot be killed until the I/O completes.
const killTimeout = 10 * time.Second

// Title returns the node's name and, during an upgrade, its version. It marks a node that stores no
// data as a service.
func (m *Machine) Title() string {
	name := m.Name + m.cluster.rollout.describe(m)
	if m.Role != target.RoleStore {
		return "service " + name
	}
	return name
}

// Start starts the node's process, unless it is running, a fault keeps it down, or the node is being
// replaced.
func (m *Machine) Start() error {
	m.powerMu.Lock()
	defer m.powerMu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.startLocked()
}

// startLocked is Start for a caller that holds m.mu. It returns once the process exists, which may
// be long before it serves.
func (m *Machine) startLocked() error {
	watcher := m.cluster.watcher.Load()
	if m.retired || m.isRunningLocked() || (watcher != nil && watcher.KeptDown(world.NodeID(m.ID))) {
		return nil
	}
	if m.lost.Load() || m.removed.Load() {
		m.reportStop(target.StopForRepair)
		return nil
	}
	m.paused.Store(false)
	m.log.NewIncarnation()
	m.served.Store(false)
	if m.args != nil {
		m.cluster.state.Restart.Store(true)
	}
	m.resetCauses()
	m.noteSurvivor(false /* isSurvivor */)
	m.expectDiskFault(m.diskFault)
	started := m.log.Now()

	c, err := m.cluster.rollout.command(m)
	m.lacksCommand = err != nil
	if err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	c.Dir = cmp.Or(c.Dir, m.Dir)
	m.args = c.Args
	assertions := newAssertionsFile(m, c)
	c.Env = append(c.Env, failpointsVariable+"="+m.Dir+failpointsSuffix)
	p, err := m.backend.Start(c)
	if err != nil {
		return fmt.Errorf("start %s: %w", m.Name, err)
	}

	run := &incarnation{Program: p, exited: make(chan struct{})}
	if watcher != nil {
		watcher.Started(world.NodeID(m.ID))
	}
	go m.awaitExit(run, started, assertions)
	m.run = run
	m.cluster.Supervisor.watchers.Go(func() { m.cluster.Supervisor.watch(m, run) })
	m.cluster.states.observe(m, stateStart)
	return nil
}

// awaitExit follows the assertions of a process until it exits, and then records the exit. It must
// not acquire m.mu; see Machine.
//
// The exit is recorded before run.exited is closed, so a caller that sees it also sees its
// incident.
func (m *Machine) awaitExit(run *incarnation, started world.Time, assertions *assertionsFile) {
	stop := wait.Background(context.Background(), assertions.monitor)
	run.status = run.Wait()
	stop()

	// In simulated time, a trap ends the process itself, before the harness can kill it.
	if strings.HasPrefix(run.status, simproc.TrapStatus) {
		run.killed.Store(true)
		run.cause.Store(target.StopAtEvent)
	}
	cause := m.stopCause(run)
	m.reportStop(cause)
	killed := run.killed.Load()
	if !killed {
		m.log.Note("process exited: " + run.status)
		m.recordExit(started, run.status, cause)
	}
	m.classifyExit(run.status, killed)
	close(run.exited)
}

// stopCause returns the reason why a process has exited.
func (m *Machine) stopCause(run *incarnation) target.StopCause {
	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	cause, isSpecified := run.cause.Load().(target.StopCause)
	switch {
	case isSpecified:
		return cause
	case m.hadFileError && !run.killed.Load():
		return target.StopAtFileError
	case m.diskFails && !run.killed.Load():
		return target.StopByItself
	case m.suspect.Load() || m.removed.Load():
		return target.StopForRepair
	case run.killed.Load():
		return target.StopRequested
	}
	return target.StopByItself
}

// reportStop notifies the cluster's watcher, if there is one, that the node is down.
func (m *Machine) reportStop(cause target.StopCause) {
	if watcher := m.cluster.watcher.Load(); watcher != nil {
		watcher.Stopped(world.NodeID(m.ID), cause)
	}
}

// reportDisturbance notifies the cluster's watcher, if there is one, that the node has been
// disturbed from a time until now.
func (m *Machine) reportDisturbance(since time.Time) {
	if watcher := m.cluster.watcher.Load(); watcher != nil {
		watcher.Disturbed(world.NodeID(m.ID), time.Since(since))
	}
}

// isRunningLocked reports whether the process is running. m.mu must be held.
func (m *Machine) isRunningLocked() bool {
	if m.run == nil {
		return false
	}
	select {
	case <-m.run.exited:
		return false
	default:
		return true
	}
}

// runningProgram returns the running process, or nil. m.mu must be held.
func (m *Machine) runningProgram() backend.Program {
	if m.isRunningLocked() {
		return m.run.Program
	}
	return nil
}

// IsUp reports whether the process is running.
func (m *Machine) IsUp() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isRunningLocked()
}

// UnexpectedExit returns the exit status if the process exited without being killed, and ""
// otherwise.
func (m *Machine) UnexpectedExit() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.run == nil || m.isRunningLocked() {
		return ""
	}
	return m.run.status
}

// signal sends a signal to all processes of the node.
func (m *Machine) signal(s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isRunningLocked() {
		m.run.Signal(s)
	}
}

// Kill kills the node's processes. Their writes are preserved, whether synced or not.
func (m *Machine) Kill() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.killLocked()
}

// killLocked is Kill for a caller that holds m.mu. It waits for the exit, for at most killTimeout.
// It does nothing if the process has already been killed.
func (m *Machine) killLocked() error {
	run := m.run
	if run == nil {
		return nil
	}
	if m.isRunningLocked() {
		run.killed.Store(true)
		run.Signal(syscall.SIGKILL)
	}
	if run.killed.Load() && !m.retired {
		m.log.Note("process killed by a fault")
	}
	select {
	case <-run.exited:
		m.run = nil
		return nil
	case <-time.After(killTimeout):
		return fmt.Errorf("%s did not exit within %v of being killed", m.Name, killTimeout)
	}
}

// cutPower freezes the node so that none of its further writes reach the disk. acked is that of
// Backend.CutPower, and losesAll that of world.DiskFault.
func (m *Machine) cutPower(acked func() time.Time, losesAll bool) {
	m.mu.Lock()
	p, fault := m.runningProgram(), m.diskFault
	fault.LosesAll = losesAll
	if p != nil {
		m.run.killed.Store(true) // a simulated process ends as soon as its power is cut
	}
	m.mu.Unlock()
	m.backend.CutPower(p, fault, acked)
}

// settle kills a node whose power was cut, and reverts its unsynced writes.
func (m *Machine) settle() (target.LostWrites, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.killLocked(); err != nil {
		return target.LostWrites{}, err
	}
	return m.backend.Settle(m.diskFault)
}

// crashAndRestart crashes and restarts the node, atomically with respect to other faults.
//
// With powerLoss, the node's unsynced writes are reverted. Unlike in Cluster.Crash, the power is cut
// immediately, because the caller has already chosen the moment.
func (m *Machine) crashAndRestart(cause target.StopCause, powerLoss bool) error {
	m.powerMu.Lock()
	defer m.powerMu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	ran := m.run != nil
	if ran {
		m.run.cause.Store(cause)
		m.run.killed.Store(true) // a simulated process ends as soon as its power is cut
	}
	if powerLoss {
		m.cluster.state.PowerLoss.Store(true)
		m.backend.CutPower(nil, m.diskFault, nil)
	}
	if err := m.killLocked(); err != nil {
		return err
	}
	if _, err := m.backend.Settle(m.diskFault); err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	if powerLoss {
		m.recordPowerLoss()
	}
	if !ran { // another fault has stopped the node
		return nil
	}
	return m.startLocked()
}

// injectDiskFault sets the fault of the node's disk, which outlives the node's process.
func (m *Machine) injectDiskFault(f world.DiskFault) {
	m.powerMu.Lock()
	defer m.powerMu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.countDiskCalls()
	hadErrors := m.diskFault.CausesErrors()
	if !hadErrors {
		m.diskCallsHealed = m.diskCalls
	}
	m.expectDiskFault(f)
	m.backend.InjectDiskFault(f)
	m.diskCalls += m.backend.TakeAffectedCalls() // a call may have failed at the last moment
	m.diskFault = f
	if hadErrors && !f.CausesErrors() {
		m.noteDiskErrors(m.diskCalls > m.diskCallsHealed)
	}
}

// countDiskCalls updates m.diskCalls. It omits the syncs of a healthy disk that a power cut has slowed
// down. m.mu must be held.
func (m *Machine) countDiskCalls() {
	if calls := m.backend.TakeAffectedCalls(); m.diskFault != (world.DiskFault{}) {
		m.diskCalls += calls
	}
}

// noteDiskErrors records whether the process has survived errors of its disk, once that is healthy
// again. touched reports whether the disk's fault has affected any call. m.mu must be held.
func (m *Machine) noteDiskErrors(touched bool) {
	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	m.survived = m.diskFails && (touched || m.survived) && m.isRunningLocked()
	m.diskFails = m.survived
	m.noteSurvivor(m.survived)
}

// isSurvivor reports whether the node's latest process has had errors of its disk.
func (m *Machine) isSurvivor() bool {
	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	return m.survived
}

// restartSurvivor restarts a process that has survived errors of its disk, as an operator would. Such
// a server may have shut down a part of itself, which a readiness probe need not notice. The disk must
// be healthy. A paused process is spared, because a restart would end its pause.
func (m *Machine) restartSurvivor() {
	m.powerMu.Lock()
	defer m.powerMu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteDiskErrors(false /* touched */)
	if !m.isSurvivor() || m.paused.Load() {
		return
	}

	m.causesMu.Lock()
	m.recordIncident(incident{Violation: checker.Violation{Check: "restart", At: m.log.Now()}, cause: m.diskError})
	m.causesMu.Unlock()
	m.run.cause.Store(target.StopOfSurvivor)
	killErr := m.killLocked()
	startErr := m.startLocked()
	if err := cmp.Or(killErr, startErr); err != nil {
		m.log.Note(err.Error()) // healing restarts the node and reports any error
	}
}

// rejoined records that the removed node has been added as a new member.
func (m *Machine) rejoined() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Joins = true
	m.removed.Store(false)
	m.lost.Store(false)
	m.suspect.Store(false)
	m.impaired.Store(false)
}

// retire stops the node permanently.
func (m *Machine) retire() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.retired = true
	return m.killLocked()
}

// IsSuspect reports whether the node has lost data, and will be repaired if it stops serving.
func (m *Machine) IsSuspect() bool { return m.suspect.Load() }

// Usage returns the resources that the node's process uses. It requires simulated time.
func (m *Machine) Usage(ctx context.Context) (simproc.Usage, error) {
	usage, ok := m.cluster.cfg.Simulation.Usage(ctx, m.ID)
	if !ok {
		return usage, fmt.Errorf("%s is not running", m.Name)
	}
	return usage, nil
}
