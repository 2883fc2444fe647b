package simtest

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simrpc"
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

// Time limits for a healed cluster, in virtual time.
const (
	// recoverEach is added to harness.RecoverMax for each region, since regions are probed one
	// after another.
	recoverEach = 2 * time.Millisecond
	// settleMax bounds the time until every region is fully replicated and its replicas agree.
	settleMax = 120 * time.Second
	// responseMax bounds the time until stores have responded to or dropped all client requests.
	responseMax = 10 * time.Second
	// drainMax bounds the time until clients have finished their last operations.
	drainMax = 30 * time.Second
	// consequencesWithin is how long faults continue after a violation, so that the report shows
	// its effect on clients.
	consequencesWithin = time.Second
	// progressStep is how often a run reports its progress, in virtual time.
	progressStep = 100 * time.Millisecond
)

// run is one simulated run. The harness drives it through type system.
type run struct {
	*harness.Session
	cfg Config

	log *nodelog.Writer

	w       *sim.World
	cluster *cluster.Sim
	app     *simrpc.App
	watch   *observer
	knobs   knobs
	// tune, if not nil, modifies the generated knobs. Benchmarks and tests use it.
	tune func(*knobs)
	// These fields, if set, force the sustained-fault and bulk phases regardless of the seed. Tests
	// use them.
	shortage *shortage
	bulk     bool

	// The time at which healing ended, and the measurements of the subsequent recovery.
	healed             world.Time
	recovered          *recovery
	hibernationSamples []HibernationSample
	balance            *Balance
	// seen is when the first violation was noticed, or 0.
	seen world.Time
	// logOrder is the result of checking the log positions of responses, and logOrderCount the
	// number of responses checked.
	logOrder      checker.Result
	logOrderCount checker.CheckCount
	// checkCounts counts the evaluations of each phase check.
	checkCounts map[*check]uint64
	// slowestProbe is the longest time that any region took for one probe step, including retries.
	slowestProbe time.Duration
	costs        map[string]float64
	// tooManyAttempts is true once a violation of checkAttempts has been reported.
	tooManyAttempts bool
}

// violated reports whether a violation has been found so far.
func (r *run) violated() bool {
	return r.Violated() || len(r.watch.placement.violations) > 0
}

// checkQuiescent runs the checks that need a healed cluster without clients.
func (r *run) checkQuiescent() {
	r.untilViolated(r.compare, func() { r.measureRecovery(r.recovered) }, r.playPhases)
}

// failedLongAgo reports whether the faults can end early because of an earlier violation. An
// unhealed run continues, because shrinking looks for the effect on clients.
func (r *run) failedLongAgo() bool {
	return r.seen != 0 && !r.cfg.Unhealed && r.w.Now().Sub(r.seen) >= consequencesWithin
}

// untilViolated runs phases in order until a violation is found. Later failures are mostly
// consequences, and are slow to detect.
func (r *run) untilViolated(phases ...func()) {
	for _, phase := range phases {
		if r.violated() {
			return
		}
		phase()
	}
}

// compare waits until the cluster is quiescent and compares its replicas.
func (r *run) compare() {
	r.Report()
	limit := settleMax + r.snapshotTime()
	behind := func(d nemesis.Damage) bool { return d.Behind }
	for end := r.w.Now().Add(limit); slices.ContainsFunc(r.cluster.Damages(), behind) && r.w.Now() < end; {
		r.advance(idleStep)
	}
	if slices.ContainsFunc(r.cluster.Damages(), func(d nemesis.Damage) bool { return len(d.Undetected) > 0 }) {
		r.HealBy("repair", nemesis.Repair)
	}
	left := limit
	if !r.awaitRemovedStores() || !r.awaitPDIdle() || !r.awaitSizes() {
		left = 0 // the limit has already been exceeded
	}
	r.countChecks(checkSettles, len(r.cluster.Regions()))
	if why := r.cluster.WaitQuiescent(left); why != "" {
		r.violate(checkSettles, "the cluster is not quiescent %v"+harness.AfterHealing+": %s", limit, why)
	}
	r.watch.compareReplicas(r.cluster.Replicas())
	r.watch.comparePDMembers(r.cluster)
	for _, s := range r.cluster.Leftovers() {
		r.watch.inv.LeftoverData(s.Store, s.What)
	}
	for _, d := range r.cluster.Damages() {
		r.watch.inv.CheckRepaired(d.Store, d.What, d.Undetected)
		if d.Lost {
			r.watch.forget(d.Store) // its machine may have been removed from the cluster too
		}
	}
	// All clients have finished, so their last requests must complete or be dropped.
	owe := func() bool {
		return slices.ContainsFunc(r.cluster.PDs(), func(n world.NodeID) bool { return r.w.PendingRequests(n) > 0 })
	}
	r.Await(func() bool { return r.watch.anyWaiting() || owe() }, responseMax)
	r.watch.checkNoPendingRequests()
	for _, n := range r.cluster.PDs() {
		r.watch.inv.Queue(n, "requests that PD never responds to", uint64(r.w.PendingRequests(n)), 0)
	}
}
