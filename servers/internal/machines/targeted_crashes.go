package machines

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/simproc"
	"ordeal/world"
)

// targetedCrashes implements target.TargetedCrashes for processes whose system calls are
// intercepted or simulated.
//
// A crash at a random time rarely hits the short windows in which recovery bugs hide, such as that
// between a rename and the sync of its directory. A targeted crash instead sets a trap in the
// node's backend, which stops the process at a chosen file operation. The node is then crashed and
// restarted, and the trap is set again.
type targetedCrashes struct {
	cluster *Cluster
	wait.Repeater
	// points counts where the traps of the run have triggered.
	points trapPoints
}

const (
	// In real time, the delay before a sync is trapped is sampled log-uniformly between these
	// bounds.
	trapDelayMin = 300 * time.Millisecond
	trapDelayMax = 900 * time.Millisecond
	// One crash in recoveryOdds does not wait until the node serves.
	recoveryOdds = 4
	// servingPollInterval is the polling interval while the other crashes wait for that.
	servingPollInterval = 50 * time.Millisecond
	// One crash in newPointOdds at a file operation prefers a point that the run has not reached.
	newPointOdds = 2
	// adminCommandInterval is the pause between admin commands while a crash waits for a rename or
	// a snapshot.
	adminCommandInterval = 200 * time.Millisecond
	// initialThrottleStop is the length of the first stop of a throttled node.
	initialThrottleStop = 500 * time.Millisecond
	// throttleStop is the length of each later stop.
	throttleStop = 100 * time.Millisecond
	// Between two stops, a throttled node runs for a time within these bounds.
	throttleRunMin = 100 * time.Microsecond
	throttleRunMax = 2 * time.Millisecond
)

const (
	// In simulated time, a crash of a recovering node waits for a time within these bounds, so that
	// it can hit any phase from opening the files to catching up.
	recoveryMin = time.Millisecond
	recoveryMax = 300 * time.Millisecond
	// In simulated time, simproc.Trap.Interval is sampled log-uniformly between these bounds.
	trapIntervalMin = 30 * time.Millisecond
	trapIntervalMax = 300 * time.Millisecond
	// Each kind of operation triggers a trap after trapOdds intervals on average, and a rare
	// operation does so once in trapOdds times.
	trapOdds = 3
	// During an admin command, the odds are a power of two up to 2^commandOddsBits, because
	// commands differ widely in their number of operations.
	commandOddsBits = 5
	// commandLinger is how long the trap stays after a command's response, because the work may
	// continue in the background.
	commandLinger = 50 * time.Millisecond
)

// newLeaderPollInterval is the polling interval while a crash waits for a node to become leader.
const newLeaderPollInterval = 20 * time.Millisecond

// traps holds the operations and files of each event. Words are common in the names of snapshots.
var traps = map[target.CrashEvent]simproc.Trap{
	target.OnSync:         {Ops: simproc.Syncs},
	target.OnRename:       {Ops: simproc.Renames},
	target.OnSnapshot:     {Ops: simproc.AllFileOps, Words: []string{"snap", ".rdb", "checkpoint"}},
	target.OnFileOp:       {Ops: simproc.AllFileOps},
	target.OnAdminCommand: {Ops: simproc.AllFileOps},
}

// StartTargetedCrashes implements target.TargetedCrashes.
func (c *targetedCrashes) StartTargetedCrashes(
	ids []world.NodeID, trigger target.CrashEvent, powerLoss bool,
) (stop func() (crashes uint64, last string)) {
	group := c.Group()
	for _, m := range xslices.Map(ids, c.cluster.node) {
		group.Repeat(func(ctx context.Context) string {
			location := c.awaitEvent(ctx, m, trigger, powerLoss)
			if location == "" {
				return ""
			}
			m.log.NoteAction("crash " + location)
			if err := m.crashAndRestart(target.StopAtEvent, powerLoss); err != nil {
				m.log.Note(err.Error()) // healing restarts the node and reports any error
			}
			return m.Name + " " + location
		})
	}
	return group.End
}

// awaitEvent waits for an event and describes it, or returns "" if it has not occurred. It usually
// waits until the node serves; the remaining crashes hit its recovery.
func (c *targetedCrashes) awaitEvent(
	ctx context.Context, m *Machine, trigger target.CrashEvent, powerLoss bool,
) (location string) {
	if trigger == target.OnNewLeader {
		return c.awaitLeader(ctx, m)
	}
	frequent := trigger == target.OnSync || trigger == target.OnFileOp
	trap := traps[trigger]
	trap.CutsPower = powerLoss
	waitsUntilServing := trigger == target.OnAdminCommand || rand.IntN(recoveryOdds) > 0
	group := servingCrashes
	if waitsUntilServing {
		c.awaitServing(ctx, m)
	} else if !m.served.Load() {
		group = recoveryCrashes
	}

	admin, hasAdmin := servers.As[servers.Maintenance](c.cluster.cfg.Adapter)
	switch {
	case trigger == target.OnAdminCommand:
		return awaitTrapInCommand(ctx, m, admin, trap)
	case !frequent && hasAdmin && len(admin.AdminCommands()) > 0:
		// Without a request to compact, defragment or save, most servers rename files and take
		// snapshots only every few minutes.
		stop := wait.Background(ctx, func(ctx context.Context) { cycleAdminCommands(ctx, m, admin) })
		defer stop()
	}

	if trigger == target.OnFileOp && rand.IntN(newPointOdds) == 0 {
		trap.Odds = 2 // so that a short recovery is not always interrupted at its first operation
		return awaitNewPoint(ctx, m, trap, group)
	}
	switch {
	case c.cluster.cfg.Simulation != nil:
		trap.Odds = trapOdds
		if frequent {
			trap.Interval = logUniform(trapIntervalMin, trapIntervalMax)
		}
		if !waitsUntilServing {
			wait.Sleep(ctx, logUniform(recoveryMin, recoveryMax))
		}
	case frequent:
		// Skip some operations, and throttle a serving node. Rare events would then never occur.
		if waitsUntilServing {
			stop := wait.Background(ctx, func(ctx context.Context) { throttle(ctx, m) })
			defer stop()
			wait.Sleep(ctx, initialThrottleStop)
		}
		wait.Sleep(ctx, logUniform(trapDelayMin, trapDelayMax))
	}
	return awaitTrap(ctx, m, trap, group)
}

// awaitServing waits until the node serves or ctx ends.
func (c *targetedCrashes) awaitServing(ctx context.Context, m *Machine) {
	for m.CheckServing() != nil {
		if !wait.Sleep(ctx, servingPollInterval) {
			return
		}
	}
}

// cycleAdminCommands runs the admin commands in turn, starting with a random one, until ctx ends.
func cycleAdminCommands(ctx context.Context, m *Machine, admin servers.Maintenance) {
	names := admin.AdminCommands()
	for i := rand.Uint(); wait.Sleep(ctx, adminCommandInterval); i++ {
		name := names[i%uint(len(names))]
		_ = runAdminCommand(ctx, m, admin, name) // the crash makes the command fail
	}
}

// awaitTrapInCommand runs a random admin command, and sets the trap only for its duration.
func awaitTrapInCommand(ctx context.Context, m *Machine, admin servers.Maintenance, trap simproc.Trap) string {
	if !wait.Sleep(ctx, adminCommandInterval) {
		return ""
	}
	names := admin.AdminCommands()
	name := names[rand.IntN(len(names))]

	// The end of the command cancels ctx, which removes the trap.
	ctx, cancel := context.WithCancel(ctx)
	stop := wait.Background(ctx, func(ctx context.Context) {
		defer cancel()
		_ = runAdminCommand(ctx, m, admin, name) // the crash makes the command fail
		wait.Sleep(ctx, commandLinger)
	})
	defer stop()

	trap.Odds = 2 << rand.IntN(commandOddsBits)
	location := awaitNewPoint(ctx, m, trap, servingCrashes)
	if location != "" {
		location += " during " + name
	}
	return location
}

// throttle runs the node in short time slices, as on an overloaded machine. Its timers then fire in
// the middle of other work, so a periodic commit or checkpoint observes partial updates. On a fast
// machine, that happens only once in hundreds of times.
func throttle(ctx context.Context, m *Machine) {
	defer m.reportDisturbance(time.Now())
	for stop := initialThrottleStop; ctx.Err() == nil; stop = throttleStop {
		signalUnlessPaused(m, syscall.SIGSTOP)
		wait.Sleep(ctx, stop)
		signalUnlessPaused(m, syscall.SIGCONT)
		wait.Sleep(ctx, logUniform(throttleRunMin, throttleRunMax))
	}
}

// signalUnlessPaused sends a signal, unless another fault has paused the node.
func signalUnlessPaused(m *Machine, s syscall.Signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isRunningLocked() && !m.paused.Load() {
		m.run.Signal(s)
	}
}

// logUniform returns a random duration between two positive bounds. It is often one of them.
// Otherwise each order of magnitude is equally likely, which suits a delay whose most effective
// size is unknown.
func logUniform(low, high time.Duration) time.Duration {
	return xrand.LogBetween(rand.New(rand.NewPCG(rand.Uint64(), 0)), low, high)
}

// awaitLeader waits until the node is the leader. It returns "" if ctx ends first.
func (c *targetedCrashes) awaitLeader(ctx context.Context, m *Machine) (location string) {
	for wait.Sleep(ctx, newLeaderPollInterval) {
		if c.leads(m) {
			return "as the leader"
		}
	}
	return ""
}

// leads reports whether the node is the leader of the system or, if the system has regions, of any
// of them.
func (c *targetedCrashes) leads(m *Machine) bool {
	if regions, ok := target.As[target.RegionMap](c.cluster); ok {
		isLed := func(r target.Region) bool { return r.Leader == world.NodeID(m.ID) }
		return slices.ContainsFunc(regions.Regions(), isLed)
	}
	leads, err := QueryNode(c.cluster.leaders.leads, m.Node)
	return err == nil && leads
}

// A server appends to its log thousands of times for each compaction or backup, so a fault at a random
// file operation nearly always meets the same few. A run therefore records the points at which its traps
// have triggered, and later traps skip them for a while. A point is a side of an operation on a kind of
// file; see simproc.PointOf.

// The groups of points. A trap skips only the known points of its own group.
const (
	servingCrashes  = "crashes at file operations"
	recoveryCrashes = "crashes during recovery"
	heldOperations  = "faults at file operations"
)

// pointsMax bounds the points of one group, because a server may give each file a random name.
const pointsMax = 200

// trapPoints holds the points at which traps have triggered. It is safe for concurrent use.
type trapPoints struct {
	mu sync.Mutex
	// hits is keyed by group, and then by point.
	hits map[string]map[string]bool
}

// add records the location of a trap in a group.
func (p *trapPoints) add(group, location string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hits == nil {
		p.hits = map[string]map[string]bool{}
	}
	if p.hits[group] == nil {
		p.hits[group] = map[string]bool{}
	}
	if hits := p.hits[group]; len(hits) < pointsMax {
		hits[simproc.PointOf(location)] = true
	}
}

// known returns the sorted points of a group.
func (p *trapPoints) known(group string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.hits[group]))
}

// trapPollInterval is the interval at which a fault checks whether another one still uses a node's trap.
const trapPollInterval = 20 * time.Millisecond

// awaitTrap calls Backend.AwaitTrap, and counts the location in a group. A node has one trap, so it first
// waits for any other.
func awaitTrap(ctx context.Context, m *Machine, t simproc.Trap, group string) (location string) {
	for !m.hasTrap.CompareAndSwap(false, true) {
		if !wait.Sleep(ctx, trapPollInterval) {
			return ""
		}
	}
	defer m.hasTrap.Store(false)
	if ctx.Err() != nil {
		return ""
	}
	location = m.backend.AwaitTrap(ctx, t)
	if group == recoveryCrashes && m.served.Load() { // the recovery has ended meanwhile
		group = servingCrashes
	}
	if location != "" {
		m.cluster.crashes.points.add(group, location)
	}
	return location
}

// awaitNewPoint is like awaitTrap, but skips the known points of the group for up to an election time.
// A server that has no others is then trapped at any.
func awaitNewPoint(ctx context.Context, m *Machine, t simproc.Trap, group string) (location string) {
	novel := t
	novel.Skip = m.cluster.crashes.points.known(group)
	novel.Interval = 0
	briefly, cancel := context.WithTimeout(ctx, m.cluster.params.Election)
	defer cancel()
	if location = awaitTrap(briefly, m, novel, group); location != "" {
		return location
	}
	return awaitTrap(ctx, m, t, group)
}

// stateRareFileOp is the state of a store just after a file operation that it seldom performs. The store
// is then probably within a short activity, such as a backup, a compaction or the rotation of a log. The
// activity is held, so that the fault that waits for the state meets the rest of it.
const stateRareFileOp = "rare-file-op"

const (
	// The activity is held for an election time divided by holdDivisor, which outlasts the delay of a
	// generated condition.
	holdDivisor = 8
	// rareInterval is the time without an operation of one kind after which the next counts as rare.
	rareInterval = 5 * time.Second
	// rareWaitMax bounds the wait for such an operation.
	rareWaitMax = time.Minute
)

// watchFileOps makes each store reach stateRareFileOp at most once, until ctx ends.
func (s *states) watchFileOps(ctx context.Context) {
	trap := simproc.Trap{
		Ops:      simproc.AllFileOps,
		Odds:     2, // so that the later operations of an activity are met too
		Interval: rareInterval,
		Hold:     s.cluster.params.Election / holdDivisor,
		Skip:     s.cluster.crashes.points.known(heldOperations),
	}
	for _, m := range s.cluster.Stores() {
		go func() {
			ctx, cancel := context.WithTimeout(ctx, rareWaitMax)
			defer cancel()
			if location := awaitTrap(ctx, m, trap, heldOperations); location != "" {
				m.log.Note("held " + location)
				s.notify(m, stateRareFileOp, target.Match{Store: world.NodeID(m.ID), Detail: location})
			}
		}()
	}
}
