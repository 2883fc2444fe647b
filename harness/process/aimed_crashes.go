package process

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"sync"
	"syscall"
	"time"

	"ordeal/harness/internal/disk"
	"ordeal/nemesis"
	"ordeal/world"
)

// aimedCrashes implements nemesis.AimedCrashes for real-time processes whose system calls are
// intercepted.
type aimedCrashes struct {
	sys *System

	mu      sync.Mutex
	aims    []func()
	crashes uint64
	last    string
}

const (
	// The delay before a sync is trapped is sampled log-uniformly between these bounds.
	aimAfterMin, aimAfterMax = 300 * time.Millisecond, 900 * time.Millisecond
	// One crash in recoveryOdds does not wait until the node serves, which is polled every
	// servesEvery.
	recoveryOdds = 5
	servesEvery  = 50 * time.Millisecond
	// provokeEvery is the pause between admin commands while a crash waits for a rename or a
	// snapshot.
	provokeEvery = 200 * time.Millisecond
	// A throttled node is stopped for fallBehind at first and for throttleStop afterward. In
	// between, it runs for a time within these bounds.
	fallBehind, throttleStop       = 500 * time.Millisecond, 100 * time.Millisecond
	throttleRunMin, throttleRunMax = 100 * time.Microsecond, 2 * time.Millisecond
)

// newLeaderEvery is the polling interval while a crash waits for a node to become leader.
const newLeaderEvery = 10 * time.Millisecond

// snapshotName matches common names of snapshot files.
var snapshotName = regexp.MustCompile(`(?i)snap|\.rdb|checkpoint`)

// AimCrashes implements nemesis.AimedCrashes.
func (a *aimedCrashes) AimCrashes(id world.NodeID, on nemesis.CrashEvent, powerLoss bool) {
	stop := background(context.Background(), func(ctx context.Context) { a.crashLoop(ctx, a.sys.node(id), on, powerLoss) })
	a.mu.Lock()
	defer a.mu.Unlock()
	a.aims = append(a.aims, stop)
}

func (a *aimedCrashes) crashLoop(ctx context.Context, m *machine, on nemesis.CrashEvent, powerLoss bool) {
	if admin, ok := a.sys.cfg.Adapter.(Maintenance); ok && (on == nemesis.OnRename || on == nemesis.OnSnapshot) {
		defer background(ctx, func(ctx context.Context) { provoke(ctx, admin, m.Node) })()
	}
	for {
		where := a.aim(ctx, m, on, powerLoss)
		if where == "" {
			return
		}
		m.log.note("crash " + where)
		if powerLoss {
			a.sys.powerLost.Store(true)
		}
		if err := m.bounce(powerLoss); err != nil {
			m.log.note(err.Error()) // healing restarts the node and reports any error
		}
		a.mu.Lock()
		a.crashes, a.last = a.crashes+1, m.Name+" "+where
		a.mu.Unlock()
	}
}

// provoke repeatedly runs a node's admin commands. Without a request to compact, defragment or
// save, most servers rename files and take snapshots only every few minutes.
func provoke(ctx context.Context, admin Maintenance, n *Node) {
	for names := admin.AdminCommands(); len(names) > 0 && sleep(ctx, provokeEvery); names = append(names[1:], names[0]) {
		call, cancel := context.WithTimeout(ctx, adminCommandMax)
		_ = admin.Do(call, n, names[0]) // the crash makes the command fail
		cancel()
	}
}

// aim waits for an event and describes it, or returns "" if ctx ends. It usually waits until the
// node serves; the remaining crashes hit its recovery. Syncs are frequent, so it skips some and
// throttles a serving node. It does not throttle for renames and snapshots, which would then never
// occur.
func (a *aimedCrashes) aim(ctx context.Context, m *machine, on nemesis.CrashEvent, powerLoss bool) (where string) {
	if on == nemesis.OnNewLeader {
		return a.awaitLeader(ctx, m)
	}
	if rand.IntN(recoveryOdds) > 0 {
		for a.sys.serves(m) != nil && sleep(ctx, servesEvery) {
		}
		if on == nemesis.OnSync {
			defer background(ctx, m.throttle)()
			sleep(ctx, fallBehind)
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
	if call := m.computer.(*localComputer).disk.Await(ctx, trap); call != "" {
		return "at the " + call
	}
	return ""
}

// throttle runs the node in short time slices, as on an overloaded machine. Its timers then fire in
// the middle of other work, so a periodic commit or checkpoint observes partial updates. On a fast
// machine, that happens only once in hundreds of times.
func (m *machine) throttle(ctx context.Context) {
	for stop := fallBehind; ctx.Err() == nil; stop = throttleStop {
		m.stutter(syscall.SIGSTOP)
		sleep(ctx, stop)
		m.stutter(syscall.SIGCONT)
		sleep(ctx, logUniform(throttleRunMin, throttleRunMax))
	}
}

// stutter sends a signal, unless another fault has paused the node.
func (m *machine) stutter(s syscall.Signal) {
	if !m.paused.Load() {
		m.signal(s)
	}
}

// background runs f in a goroutine. stop cancels f's context and waits for f to return.
func background(ctx context.Context, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() { f(ctx) })
	return func() { cancel(); done.Wait() }
}

func logUniform(low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), rand.Float64()))
}

// awaitLeader waits until the node is the leader. It returns "" if ctx ends first.
func (a *aimedCrashes) awaitLeader(ctx context.Context, m *machine) (where string) {
	for sleep(ctx, newLeaderEvery) {
		if leads, err := queryNode(a.sys.leaders.adapter.Leads, m.Node); err == nil && leads {
			return "as the leader"
		}
	}
	return ""
}

// EndAimedCrashes implements nemesis.AimedCrashes.
func (a *aimedCrashes) EndAimedCrashes() (crashes uint64, last string) {
	a.mu.Lock()
	aims := a.aims
	a.aims = nil
	a.mu.Unlock()
	for _, end := range aims {
		end()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	crashes, a.crashes = a.crashes, 0
	return crashes, a.last
}

// bounce crashes and restarts the node, atomically with respect to other faults.
func (m *machine) bounce(powerLoss bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	ran := m.runs()
	if powerLoss {
		m.computer.cutPower(nil, nil)
	}
	if err := m.end(); err != nil {
		return err
	}
	if _, err := m.computer.settle(); err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	if !ran { // another fault has stopped the node
		return nil
	}
	return m.launch()
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
