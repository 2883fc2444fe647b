package process

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ordeal/harness/internal/disk"
	"ordeal/nemesis"
	"ordeal/world"
)

// aimedCrashes implements nemesis.TargetedCrashes for real-time processes whose system calls are
// intercepted.
type aimedCrashes struct {
	sys *System

	mu    sync.Mutex
	stops []func()
	// crashes counts the crashes, and last describes the latest.
	crashes atomic.Uint64
	last    atomic.Value
}

const (
	// The delay before a sync is trapped is sampled log-uniformly between these bounds.
	aimAfterMin, aimAfterMax = 300 * time.Millisecond, 900 * time.Millisecond
	// One crash in recoveryOdds does not wait until the node serves, which is polled every
	// servingPollInterval.
	recoveryOdds        = 5
	servingPollInterval = 50 * time.Millisecond
	// adminCommandInterval is the pause between admin commands while a crash waits for a rename or a
	// snapshot.
	adminCommandInterval = 200 * time.Millisecond
	// A throttled node is stopped for initialThrottleStop at first and for throttleStop afterward. In
	// between, it runs for a time within these bounds.
	initialThrottleStop, throttleStop = 500 * time.Millisecond, 100 * time.Millisecond
	throttleRunMin, throttleRunMax    = 100 * time.Microsecond, 2 * time.Millisecond
)

// newLeaderPollInterval is the polling interval while a crash waits for a node to become leader.
const newLeaderPollInterval = 10 * time.Millisecond

// snapshotName matches common names of snapshot files.
var snapshotName = regexp.MustCompile(`(?i)snap|\.rdb|checkpoint`)

// StartTargetedCrashes implements nemesis.TargetedCrashes.
func (a *aimedCrashes) StartTargetedCrashes(id world.NodeID, on nemesis.CrashEvent, powerLoss bool) {
	stop := startBackground(context.Background(), func(ctx context.Context) { a.crashLoop(ctx, a.sys.node(id), on, powerLoss) })
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stops = append(a.stops, stop)
}

func (a *aimedCrashes) crashLoop(ctx context.Context, m *machine, on nemesis.CrashEvent, powerLoss bool) {
	if admin, ok := As[Maintenance](a.sys.cfg.Adapter); ok && (on == nemesis.OnRename || on == nemesis.OnSnapshot) {
		defer startBackground(ctx, func(ctx context.Context) { runAdminCommands(ctx, admin, m.Node) })()
	}
	for {
		where := a.awaitEvent(ctx, m, on, powerLoss)
		if where == "" {
			return
		}
		m.log.note("crash " + where)
		if powerLoss {
			a.sys.powerLost.Store(true)
		}
		if err := m.crashAndRestart(powerLoss); err != nil {
			m.log.note(err.Error()) // healing restarts the node and reports any error
		}
		a.last.Store(m.Name + " " + where)
		a.crashes.Add(1)
	}
}

// runAdminCommands repeatedly runs a node's admin commands. Without a request to compact, defragment or
// save, most servers rename files and take snapshots only every few minutes.
func runAdminCommands(ctx context.Context, admin Maintenance, n *Node) {
	for names := admin.AdminCommands(); len(names) > 0 && sleep(ctx, adminCommandInterval); names = append(names[1:], names[0]) {
		call, cancel := context.WithTimeout(ctx, adminCommandTimeout)
		_ = admin.Do(call, n, names[0]) // the crash makes the command fail
		cancel()
	}
}

// awaitEvent waits for an event and describes it, or returns "" if ctx ends. It usually waits until the
// node serves; the remaining crashes hit its recovery. Syncs are frequent, so it skips some and
// throttles a serving node. It does not throttle for renames and snapshots, which would then never
// occur.
func (a *aimedCrashes) awaitEvent(ctx context.Context, m *machine, on nemesis.CrashEvent, powerLoss bool) (where string) {
	if on == nemesis.OnNewLeader {
		return a.awaitLeader(ctx, m)
	}
	if rand.IntN(recoveryOdds) > 0 {
		for a.sys.checkServing(m) != nil && sleep(ctx, servingPollInterval) {
		}
		if on == nemesis.OnSync {
			defer startBackground(ctx, m.throttle)()
			sleep(ctx, initialThrottleStop)
		}
	}
	if on == nemesis.OnSync {
		sleep(ctx, logUniform(aimAfterMin, aimAfterMax))
	}
	if ctx.Err() != nil {
		return ""
	}
	trap := disk.Trap{Syncs: on != nemesis.OnRename, Renames: on != nemesis.OnSync, CutsPower: powerLoss}
	if on == nemesis.OnSnapshot {
		trap.Name = snapshotName
	}
	if call := m.backend.(*localBackend).disk.Await(ctx, trap); call != "" {
		return "at the " + call
	}
	return ""
}

// throttle runs the node in short time slices, as on an overloaded machine. Its timers then fire in
// the middle of other work, so a periodic commit or checkpoint observes partial updates. On a fast
// machine, that happens only once in hundreds of times.
func (m *machine) throttle(ctx context.Context) {
	for stop := initialThrottleStop; ctx.Err() == nil; stop = throttleStop {
		m.signalUnlessPaused(syscall.SIGSTOP)
		sleep(ctx, stop)
		m.signalUnlessPaused(syscall.SIGCONT)
		sleep(ctx, logUniform(throttleRunMin, throttleRunMax))
	}
}

// signalUnlessPaused sends a signal, unless another fault has paused the node.
func (m *machine) signalUnlessPaused(s syscall.Signal) {
	if !m.paused.Load() {
		m.signal(s)
	}
}

func logUniform(low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), rand.Float64()))
}

// awaitLeader waits until the node is the leader. It returns "" if ctx ends first.
func (a *aimedCrashes) awaitLeader(ctx context.Context, m *machine) (where string) {
	for sleep(ctx, newLeaderPollInterval) {
		if leads, err := queryNode(a.sys.leaders.adapter.Leads, m.Node); err == nil && leads {
			return "as the leader"
		}
	}
	return ""
}

// EndTargetedCrashes implements nemesis.TargetedCrashes.
func (a *aimedCrashes) EndTargetedCrashes() (crashes uint64, last string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, stop := range a.stops {
		stop()
	}
	a.stops = nil
	last, _ = a.last.Load().(string) // "" if there was no crash
	return a.crashes.Swap(0), last
}

// crashAndRestart crashes and restarts the node, atomically with respect to other faults.
func (m *machine) crashAndRestart(powerLoss bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	ran := m.isRunningLocked()
	if powerLoss {
		m.backend.cutPower(nil, nil)
	}
	if err := m.killLocked(); err != nil {
		return err
	}
	if _, err := m.backend.settle(); err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	if !ran { // another fault has stopped the node
		return nil
	}
	return m.startLocked()
}
