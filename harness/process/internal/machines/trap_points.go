package machines

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ordeal/harness"
	"ordeal/harness/internal/wait"
	"ordeal/harness/simproc"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A server appends to its log thousands of times for each compaction or backup, so a fault at a random
// file operation nearly always meets the same few. A run therefore counts the points at which its traps
// have triggered, and later traps skip them for a while. A point is a side of an operation on a kind of
// file; see simproc.PointOf. A search reports the points that its runs have reached.

// The groups of points in harness.Summary.Reached.
const (
	servingCrashes  = "crashes at file operations"
	recoveryCrashes = "crashes during recovery"
	heldOperations  = "faults at file operations"
)

// pointsMax bounds the points of one group, because a server may give each file a random name.
const pointsMax = 200

// trapPoints counts how often traps have triggered at each point. It is safe for concurrent use.
type trapPoints struct {
	mu sync.Mutex
	// hits is keyed by group, and then by point.
	hits map[string]map[string]uint64
}

// add counts the location of a trap in a group.
func (p *trapPoints) add(group, location string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hits == nil {
		p.hits = map[string]map[string]uint64{}
	}
	if p.hits[group] == nil {
		p.hits[group] = map[string]uint64{}
	}
	point := simproc.PointOf(location)
	if hits := p.hits[group]; hits[point] > 0 || len(hits) < pointsMax {
		hits[point]++
	}
}

// known returns the sorted points of a group.
func (p *trapPoints) known(group string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.hits[group]))
}

// addReached adds the points to harness.Summary.Reached.
func (p *trapPoints) addReached(reached map[string]uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for group, hits := range p.hits {
		for point, n := range hits {
			reached[group+harness.SituationSeparator+point] = n
		}
	}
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

// watchFileOps makes each store reach stateRareFileOp at most once, until cancel is called.
func (s *states) watchFileOps() (cancel func()) {
	ctx, cancel := context.WithTimeout(context.Background(), rareWaitMax)
	trap := simproc.Trap{
		Ops:      simproc.AllFileOps,
		Odds:     2, // so that the later operations of an activity are met too
		Interval: rareInterval,
		Hold:     s.cluster.params.Election / holdDivisor,
		Skip:     s.cluster.crashes.points.known(heldOperations),
	}
	for _, m := range s.cluster.Stores() {
		go func() {
			if location := awaitTrap(ctx, m, trap, heldOperations); location != "" {
				m.log.Note("held " + location)
				s.notify(m, stateRareFileOp, target.Match{Store: world.NodeID(m.ID), Detail: location})
			}
		}()
	}
	return cancel
}
