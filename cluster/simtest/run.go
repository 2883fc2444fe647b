package simtest

import (
	"maps"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster/apiclient"
	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simrpc"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/nodelog"
	"ordeal/world/sim"
)

var (
	checkSettles = phaseCheck("cluster does not become quiescent",
		"After all faults have healed, every region has a leader and all of its replicas, and the replicas catch up.")
	checkStarts = phaseCheck("cluster does not start",
		"A cluster bootstraps even if responses are lost.").countedAs(checkSettles)
)

// ms shortens the durations of the phases.
const ms = time.Millisecond

// Time limits for a healed cluster, in virtual time.
const (
	// recoverTimePerRegion is added to harness.RecoveryTimeout for each region, since regions are probed one
	// after another.
	recoverTimePerRegion = 2 * time.Millisecond
	// settleTimeout bounds the time until every region is fully replicated and its replicas agree.
	settleTimeout = 120 * time.Second
	// responseTimeout bounds the time until stores have responded to or dropped all client requests.
	responseTimeout = 10 * time.Second
	// drainTimeout bounds the time until clients have finished their last operations.
	drainTimeout = 30 * time.Second
	// postViolationPeriod is how long faults continue after a violation, so that the report shows
	// its effect on clients.
	postViolationPeriod = time.Second
	// progressStep is how often a run reports its progress, in virtual time.
	progressStep = 100 * time.Millisecond
)

// run is one simulated run. The harness drives it through type system.
type run struct {
	*harness.Session
	cfg Config

	log *nodelog.Writer

	w        *sim.World
	cluster  *clustersim.Sim
	app      *simrpc.App
	observer *observer
	pdCaller *apiclient.PDCaller
	knobs    knobs.Knobs
	// tune, if not nil, modifies the generated knobs. Benchmarks and tests use it.
	tune func(*knobs.Knobs)
	// These fields, if set, force the sustained-fault and bulk phases regardless of the seed. Tests
	// use them.
	forcedFault *sustainedFault
	bulk        bool
	// forcedDisaster does the same for the disaster phase.
	forcedDisaster bool

	// cold is the region whose key range the workload no longer uses, or nil.
	cold *nemesis.Region
	// probeLast is true if the final reads precede the probe.
	probeLast bool

	hibernationSamples []HibernationSample
	balance            *Balance
	// firstViolationAt is when the first violation was noticed, or 0.
	firstViolationAt world.Time
	// logOrder is the result of checking the log positions of responses, and logOrderCount the
	// number of responses checked.
	logOrder      checker.Result
	logOrderCount checker.CheckCount
	// checkCounts counts the evaluations of each phase check.
	checkCounts map[*check]uint64
	costs       map[string]float64
	// lastRead is the highest timestamp of a transactional read.
	lastRead uint64
	// tooManyAttempts is true once a violation of checkAttempts has been reported.
	tooManyAttempts bool
}

// hasViolation reports whether a violation has been found so far.
func (r *run) hasViolation() bool {
	return r.Violated() || len(r.observer.placement.violations) > 0
}

// canEndEarly reports whether the faults can end early because of an earlier violation. An unhealed
// run continues, because shrinking looks for the violation's effect on clients.
func (r *run) canEndEarly() bool {
	return r.firstViolationAt != 0 && !r.cfg.Unhealed && r.w.Now().Sub(r.firstViolationAt) >= postViolationPeriod
}

// untilViolated runs phases in order until a violation is found. Later failures are mostly
// consequences, and are slow to detect.
func (r *run) untilViolated(phases ...func()) {
	for _, phase := range phases {
		if r.hasViolation() {
			return
		}
		phase()
	}
}

// settleAndCompare waits until the cluster is quiescent and compares its replicas.
func (r *run) settleAndCompare() {
	r.ReportProgress()
	limit := settleTimeout + r.snapshotTime()
	behind := func(d nemesis.Damage) bool { return d.AwaitingSnapshot }
	r.poll(limit, idlePollInterval, func() bool { return !slices.ContainsFunc(r.cluster.Damages(), behind) })
	if slices.ContainsFunc(r.cluster.Damages(), func(d nemesis.Damage) bool { return len(d.Undetected) > 0 }) {
		r.HealWith("repair", nemesis.Repair)
	}
	left := limit
	if !r.awaitRemovedStores() || !r.awaitPDIdle() || !r.awaitSizes() {
		left = 0 // the limit has already been exceeded
	}
	r.countChecks(checkSettles, len(r.cluster.Regions()))
	if why := r.cluster.WaitQuiescent(left); why != "" {
		r.violate(checkSettles, "the cluster is not quiescent %v"+harness.AfterHealing+": %s", limit, why)
	}
	r.observer.inv.CheckHashes(r.cluster.Replicas())
	r.observer.comparePDMembers(r.cluster)
	r.cluster.CompareMemory(true)
	for _, d := range r.cluster.Damages() {
		r.observer.inv.CheckRepaired(d.Store, d.Description, d.Undetected)
		if d.Lost {
			delete(r.observer.waiting, d.Store) // its machine may have been removed from the cluster too
		}
	}
	// All clients have finished, so their last requests must complete or be dropped.
	storeHasPending := func() bool {
		return slices.ContainsFunc(slices.Sorted(maps.Values(r.observer.waiting)), func(n uint64) bool { return n > 0 })
	}
	pdHasPending := func() bool {
		return slices.ContainsFunc(r.cluster.PDs(), func(n world.NodeID) bool { return r.w.PendingRequests(n) > 0 })
	}
	r.Await(func() bool { return storeHasPending() || pdHasPending() }, responseTimeout)
	for _, n := range slices.Sorted(maps.Keys(r.observer.waiting)) {
		r.observer.inv.CheckQueue(n, "client requests that never complete", r.observer.waiting[n], 0)
	}
	for _, n := range r.cluster.PDs() {
		r.observer.inv.CheckQueue(n, "unanswered requests to PD", uint64(r.w.PendingRequests(n)), 0)
	}
}
