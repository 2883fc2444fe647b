package invariants

import (
	"slices"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/ordered"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// repeatsMax is the number of violations that are kept per invariant. Further violations are only
// counted.
const repeatsMax = 5

// Observer subscribes to the events of a running cluster and records invariant violations. It never
// panics.
//
// An Observer belongs to one simulated cluster and is not safe for concurrent use. Its memory use
// is bounded by the number of regions and stores, not by the length of the run.
type Observer struct {
	*event.Bus
	// View provides the current state of the cluster. If it is nil, the checks that need it are
	// skipped.
	View event.View
	// Health returns the present health of the nodes, from which the checks of progress and of refusals
	// take their excuses. New makes it report that all are healthy.
	Health func() *health.Period
	// Limits holds the bounds for the liveness checks.
	Limits Limits
	// ValuesRepeat must be set if clients may write the same value to a key twice.
	ValuesRepeat bool

	// now returns the timestamp for violations. It may be nil.
	now func() world.Time
	// commits returns the number of commits on a store's disk, and how many of them are durable. It
	// may be nil.
	commits func(world.NodeID) (made, durable uint64)
	// checkCounts counts how often each invariant was evaluated.
	checkCounts []uint64
	// violations holds up to repeatsMax violations of each invariant.
	violations []checker.Violation
	// count is the number of all violations.
	count int
	// enforced, if not nil, lists the only invariants whose violations are still recorded.
	enforced []*check
	// parent, if not nil, receives this observer's violations.
	parent *Observer
	// names replaces the names of regions and stores in the violations that parent receives.
	names phrase.Names

	// regions holds the state of each region that the invariants share.
	regions map[uint64]*regionModel
	// peers holds the shared state of each peer.
	peers map[peerKey]*peerState
	// last caches the result of the most recent peer lookup.
	last *peerState
	// lastKey is the key of that lookup.
	lastKey peerKey
	// regionsByStore lists the regions that each store has ever reported.
	regionsByStore map[world.NodeID][]uint64
	// endedRegions lists the latest endedMax regions that lost their last peer.
	endedRegions []uint64
	// disks holds the model of each node's disk.
	disks map[world.NodeID]*diskModel
	// committed publishes each entry when it is first known to be committed.
	committed event.Topic[entryCommitted]
	// mergeTargets maps each merged region to its target.
	mergeTargets map[uint64]uint64
	// allocated is the highest timestamp that PD has sent, or 0.
	allocated uint64
	// ids maps each allocated ID to its user.
	ids boundedMap[idOwner]
	// polled publishes each full poll.
	polled event.Topic[*pollState]
	// anyPolled publishes every poll, including the partial polls of runs with many regions. Its
	// subscribers must not use the poll's peers and groups, which are not up to date.
	anyPolled event.Topic[*pollState]
	// lastPoll is the latest poll. The next poll reuses its memory.
	lastPoll pollState
	// pairs holds every existing key-value pair, by key.
	pairs ordered.Map[string, pair]
}

// New returns an Observer that subscribes to the events of all stores. The now function timestamps
// violations and may be nil.
func New(now func() world.Time, stores *event.Bus) *Observer {
	ob := &Observer{
		pairs:          ordered.NewMap[string, pair](),
		Bus:            stores,
		Health:         func() *health.Period { return &health.Period{} },
		now:            now,
		checkCounts:    make([]uint64, len(allChecks)),
		regions:        map[uint64]*regionModel{},
		peers:          map[peerKey]*peerState{},
		regionsByStore: map[world.NodeID][]uint64{},
		disks:          map[world.NodeID]*diskModel{},
		mergeTargets:   map[uint64]uint64{},
	}
	for _, watch := range slices.Concat(trackers, watchers) {
		watch(ob)
	}
	ob.trackPeers()
	return ob
}

// NewChild returns an Observer for a separate set of Raft groups, such as PD's. The child keeps its
// own state, but reports its violations and check counts to this Observer. Its messages call the
// groups and their members by the given names, and its violations list no regions or stores.
func (ob *Observer) NewChild(names phrase.Names, members *event.Bus) *Observer {
	child := New(ob.now, members)
	child.commits = ob.commits
	child.checkCounts = ob.checkCounts
	child.parent = ob
	child.names = names
	return child
}

// WatchDisks sets the function that returns the number of commits on a store's disk, and how many
// of them are durable.
func (ob *Observer) WatchDisks(commits func(world.NodeID) (made, durable uint64)) {
	ob.commits = commits
}

// watchesDisks reports whether WatchDisks was called. Otherwise, nothing is known to be durable.
func (ob *Observer) watchesDisks() bool { return ob.commits != nil }

// mayHaveLostHistory reports whether AllowLostHistory or AllowRestartedGroups was called.
func (ob *Observer) mayHaveLostHistory() bool { return ob.enforced != nil }

// AllowLostHistory prepares the observer for a disaster that erases committed entries, after which
// regions are replaced without a split or merge. From then on, it enforces only the invariants that
// concern the state of one node, or the Raft log of one group.
func (ob *Observer) AllowLostHistory() {
	ob.enforced = []*check{
		checkLeader, checkLogMatch, checkOrder, checkHardState, checkTombstone, checkEpoch, checkRange, checkMembers,
		checkIDs, checkHashes, checkMemoryMatchesDisk, checkLeftoverData, checkSentEarly, checkRecoveryStep,
		checkSelfConsistent,
	}
}

// AllowRestartedGroups prepares the observer for groups that start over under their old IDs, as
// PD's does when it is rebuilt. From then on, it only checks the state of single nodes.
func (ob *Observer) AllowRestartedGroups() {
	ob.enforced = []*check{checkHashes, checkMemoryMatchesDisk, checkLeftoverData, checkSelfConsistent, checkSentEarly}
}

// Violations returns the first few violations of each invariant, in the order in which they
// occurred.
func (ob *Observer) Violations() []checker.Violation { return ob.violations }

// Count returns the total number of violations, including those that were not kept.
func (ob *Observer) Count() int { return ob.count }

// Result returns the verdict so far: FAIL if there was a violation, and OK otherwise.
func (ob *Observer) Result() checker.Result {
	return newResult(ob.violations, ob.count, "invariant violations")
}

// newResult returns the result of a check that found total violations, of which some were kept.
func newResult(kept []checker.Violation, total int, plural string) checker.Result {
	r := checker.Result{Verdict: checker.OK, Violations: kept}
	if total > 0 {
		r.Fail(kept[0].Title())
	}
	if total > 1 {
		r.AddTotal(total, plural)
	}
	return r
}

// CheckCounts returns how often each invariant was evaluated.
func (ob *Observer) CheckCounts() []checker.CheckCount {
	var counts []checker.CheckCount
	for _, c := range allChecks {
		if c != checkLogOrder { // CheckLogOrder returns its own count
			counts = append(counts, checker.CheckCount{Property: c.Property, Times: ob.checkCounts[c.index]})
		}
	}
	return counts
}

// countCheck counts one evaluation of an invariant.
func (ob *Observer) countCheck(c *check) { ob.checkCounts[c.index]++ }

// clock returns the current time, or 0 if the observer has no clock.
func (ob *Observer) clock() world.Time {
	if ob.now == nil {
		return 0
	}
	return ob.now()
}
