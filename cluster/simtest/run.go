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
	checkSettles = phaseCheck("the cluster does not settle",
		"After all faults every region has a leader and all its replicas, and these catch up.")
	checkStarts = phaseCheck("the cluster does not start",
		"A cluster bootstraps even if responses are lost.").countedAs(checkSettles)
)

// Time limits of a healed cluster, in virtual time.
const (
	// recoverEach is added to harness.RecoverMax for each region, since regions are probed one after another.
	recoverEach = 2 * time.Millisecond
	// settleMax: until every region has all its replicas again, and they agree.
	settleMax = 120 * time.Second
	// answerMax: until stores have answered or dropped all client calls.
	answerMax = 10 * time.Second
	// drainMax: until clients have ended their last operations.
	drainMax = 30 * time.Second
	// consequencesWithin is how long faults go on after a violation, so that the report shows what clients saw of it.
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
	// tune, if not nil, changes the drawn knobs; benchmarks and tests use it.
	tune func(*knobs)
	// shortage, if not nil, and bulk end the run whatever the seed draws; tests use them.
	shortage *shortage
	bulk     bool

	// healed is when healing ended, and recovered measures the recovery after it.
	healed    world.Time
	recovered *recovery
	rests     []HibernationSample
	balance   *Balance
	// seen is when a violation was first noticed, 0 before.
	seen world.Time
	// logOrder is the result of checking the log positions of responses, and logOrderCount the number
	// of responses checked.
	logOrder      checker.Result
	logOrderCount checker.CheckCount
	// checkCounts counts what the phases have looked at.
	checkCounts map[*check]uint64
	// slowestProbe is the longest that a region took for one step of the probe, with all retries.
	slowestProbe time.Duration
	costs        map[string]float64
	// tooManyAttempts says that an operation of a client took too many attempts.
	tooManyAttempts bool
}

// violated says whether anything known so far makes the run fail.
func (r *run) violated() bool {
	return r.Violated() || len(r.watch.placement.broken) > 0
}

// checkQuiescent runs the checks that need a healed cluster without clients.
func (r *run) checkQuiescent() {
	r.untilViolated(r.compare, func() { r.measureRecovery(r.recovered) }, r.playPhases)
}

// failedLongAgo says whether the faults can end early. An unhealed run goes on, since shrinking looks for what clients saw.
func (r *run) failedLongAgo() bool {
	return r.seen != 0 && !r.cfg.Unhealed && r.w.Now().Sub(r.seen) >= consequencesWithin
}

// untilViolated goes through phases until the run has failed. What fails after that is mostly a consequence, and takes long.
func (r *run) untilViolated(phases ...func()) {
	for _, phase := range phases {
		if r.violated() {
			return
		}
		phase()
	}
}

// compare waits until the cluster is at rest and compares its replicas.
func (r *run) compare() {
	r.Report()
	limit := settleMax + r.snapshotsTake()
	behind := func(d nemesis.Damage) bool { return d.Behind }
	for end := r.w.Now().Add(limit); slices.ContainsFunc(r.cluster.Damages(), behind) && r.w.Now() < end; {
		r.advance(idleStep)
	}
	if slices.ContainsFunc(r.cluster.Damages(), func(d nemesis.Damage) bool { return len(d.Undetected) > 0 }) {
		r.HealBy("repair", nemesis.Repair)
	}
	left := limit
	if !r.awaitRemovedStores() || !r.awaitPDIdle() || !r.awaitSizes() {
		left = 0 // it has had more time than that
	}
	r.countChecks(checkSettles, len(r.cluster.Regions()))
	if why := r.cluster.WaitQuiescent(left); why != "" {
		r.violate(checkSettles, "the cluster is not at rest %v"+harness.AfterHealing+": %s", limit, why)
	}
	r.watch.compareReplicas(r.cluster.Replicas())
	r.watch.comparePDMembers(r.cluster)
	for _, s := range r.cluster.Leftovers() {
		r.watch.inv.LeftoverData(s.Store, s.What)
	}
	for _, d := range r.cluster.Damages() {
		r.watch.inv.CheckRepaired(d.Store, d.What, d.Undetected)
		if d.Lost {
			r.watch.forget(d.Store) // its machine may be gone as well, so that it is no store of the cluster any more
		}
	}
	// All clients have ended: their last calls must be answered or dropped.
	owe := func() bool {
		return slices.ContainsFunc(r.cluster.PDs(), func(n world.NodeID) bool { return r.w.PendingRequests(n) > 0 })
	}
	r.Await(func() bool { return r.watch.anyWaiting() || owe() }, answerMax)
	r.watch.checkAnswered()
	for _, n := range r.cluster.PDs() {
		r.watch.inv.Queue(n, "requests that the placement driver never answers", uint64(r.w.PendingRequests(n)), 0)
	}
}
