package steps

import (
	"errors"
	"math/rand/v2"
	"slices"

	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// Most faults end before the second retry of the work that they interrupt, and a partition stops the
// demand for that work too. In the step repeated-failures, one stage of an operation fails while all
// else works, and the operation is requested again and again. A few regions are treated like that at
// once, each with another failure, because they then share the cost of the waiting.
//
// situations.Retries counts the second and third consecutive failures that were reached.

var checkAfterRepeatedFailures = state.PhaseCheck("operation fails although its obstacle is gone",
	"An operation succeeds once its fault has healed, however often it has failed before.")

const (
	// failingElections is the duration of the failures, in election timeouts. It exceeds three of the
	// longest timeouts of a store, which are those of writes and snapshots.
	failingElections = 3*8 + 2
	// failingRegions is the number of regions with a failure.
	failingRegions = 3
	// demandElections is the pause between two requests, in election timeouts.
	demandElections = 2
)

// A repeatedFailure makes one stage of an operation fail.
type repeatedFailure struct {
	operation regionOperation
	obstacle  obstacle
	// once is set if the cluster itself retries the stage, once it has accepted the request.
	once bool
	// late is set if the obstacle appears only after the first request, which it would block too.
	late bool
	// merges is set if the region needs a neighbor on the same stores.
	merges bool
	// txn is set if only a transactional cluster has the stage.
	txn bool
}

// An obstacle is a fault that affects one stage of an operation.
type obstacle struct {
	family string
	// begin injects the fault for a region, and returns the function that heals it.
	begin func(a *administrator, g nemesis.Region) (heal func())
}

// repeatedFailures lists each operation with the stages on which it depends.
var repeatedFailures = []repeatedFailure{
	{operation: opWrite, obstacle: dropped("MsgApp")},
	{operation: opWrite, obstacle: dropped("MsgAppResp")},
	{operation: opWrite, obstacle: obstacle{family: "disk", begin: stallLeaderDisk}},
	{operation: opRead, obstacle: dropped("MsgReadIndexResp")},
	{operation: opRead, obstacle: dropped("MsgHeartbeatResp")},
	{operation: opRead, obstacle: dropped(clustersim.PDResponse("tso")), txn: true},

	{operation: opTransfer, obstacle: dropped("MsgTimeoutNow")},
	{operation: opTransfer, obstacle: dropped("MsgVoteResp")},
	{operation: opTransfer, obstacle: dropped(clustersim.PDRequest("tso")), txn: true},

	{operation: opSnapshot, obstacle: dropped(clustersim.SnapshotChunk)},
	{operation: opSnapshot, obstacle: dropped(clustersim.SnapshotChunk), once: true},
	{operation: opSnapshot, obstacle: dropped(clustersim.SnapshotAck), once: true},
	{operation: opSnapshot, obstacle: failing("errorBuildSnapshot"), once: true},
	{operation: opSnapshot, obstacle: obstacle{family: "disk", begin: fillVictimDisk}},

	{operation: opSplit, obstacle: dropped(clustersim.PDRequest("ask_batch_split"))},
	{operation: opSplit, obstacle: dropped(clustersim.PDResponse("ask_batch_split"))},
	{operation: opSplit, obstacle: dropped("MsgAppResp")},

	{operation: opMergeIn, obstacle: dropped("MsgApp"), once: true, merges: true},
	{operation: opMergeOut, obstacle: dropped(clustersim.MergeQuery), once: true, merges: true},
	{operation: opRollback, obstacle: dropped("MsgAppResp"), once: true, late: true, merges: true},

	{operation: opDemote, obstacle: dropped("MsgAppResp"), once: true},
	{operation: opRemove, obstacle: hiddenRemoval, once: true},

	{operation: opOperator, obstacle: dropped(clustersim.PDResponse("region_heartbeat"))},
	{operation: opOperator, obstacle: dropped(clustersim.PDRequest("region_heartbeat"))},
	{operation: opOperator, obstacle: dropped(clustersim.PDResponse("store_heartbeat"))},
	{operation: opOperator, obstacle: dropped(clustersim.SnapshotChunk)},
	{operation: opOperator, obstacle: failing("errorConfChange")},
}

// dropped returns the obstacle that drops a region's messages of one type.
func dropped(t clustersim.MessageType) obstacle {
	return obstacle{family: state.DropFamily, begin: func(a *administrator, g nemesis.Region) func() {
		return a.DropMessages(clustersim.MessageDrop{Types: []clustersim.MessageType{t}, Region: g.ID})
	}}
}

// hiddenRemoval drops all messages from which the victim could learn that its peer was removed.
var hiddenRemoval = obstacle{family: state.DropFamily, begin: func(a *administrator, g nemesis.Region) func() {
	types := []clustersim.MessageType{"MsgApp", clustersim.RemovalNotice, clustersim.PDResponse("get_region_by_id")}
	return a.DropMessages(clustersim.MessageDrop{Types: types, Region: g.ID, To: a.victim})
}}

// failing returns the obstacle that makes a failpoint return errors on the store of a region's leader.
func failing(point string) obstacle {
	return obstacle{family: "crash-at", begin: func(a *administrator, g nemesis.Region) func() {
		a.Act("crash-at", "makes %s fail at %s", phrase.Store(g.Leader), point)
		a.Must(a.Cluster.Arm(point, g.Leader, nemesis.Act{Kind: nemesis.ActError}), "arm %s", point)
		return func() {
			a.Note("disarms all failpoints")
			a.Cluster.Disarm()
		}
	}}
}

// stallLeaderDisk blocks the syncs on the store of a region's leader.
func stallLeaderDisk(a *administrator, g nemesis.Region) (heal func()) {
	a.Act("disk", "blocks each sync of %s", phrase.Store(g.Leader))
	a.BreakDisk(g.Leader, nemesis.DiskFault{Stalls: true})
	return a.HealDisks
}

// fillVictimDisk leaves the victim with only its reserve.
func fillVictimDisk(a *administrator, _ nemesis.Region) (heal func()) {
	a.FillDisk(a.victim)
	return a.HealDisks
}

// failingRegion is one region of the step, with its failure.
type failingRegion struct {
	administrator
	repeatedFailure
	// key is a key of the region, as a region boundary.
	key []byte
	// accepted is set once a request has succeeded.
	accepted bool
	// heal ends the failure. It is nil until the failure has begun.
	heal func()
}

// runRepeatedFailures performs the step repeated-failures.
func runRepeatedFailures(sc state.Script) {
	regions := chooseFailingRegions(sc)
	if len(regions) == 0 {
		sc.Skip("no region can continue without one of its replicas, or the requested faults fit no operation")
		return
	}
	inParallel := func(name string, f func(*failingRegion)) {
		sc.Spawn(cluster.SetupNode, name, len(regions), func(p world.Proc, i int) {
			regions[i].p = p
			f(regions[i])
		})(sc.Knobs.Elections(failingElections) + 3*(harness.RecoveryTimeout+sc.SnapshotTime()+state.DrainTimeout))
	}

	// No obstacle may disturb the preparation of another region.
	inParallel("prepare", (*failingRegion).prepare)
	end := sc.World.Now().Add(sc.Knobs.Elections(failingElections))
	inParallel("demand", func(f *failingRegion) { f.demandUntil(end) })
	for _, f := range regions {
		if f.heal != nil {
			f.heal()
		}
	}
	sc.UntilViolated(func() { inParallel("retry", (*failingRegion).requireProgress) })
	sc.Cluster.Disarm() // a region without a leader has not compacted its log
	sc.Settle(checks.Settles, "after operations have failed repeatedly")
}

// chooseFailingRegions returns the regions of the step. The number of a region's actions is its
// position among them.
func chooseFailingRegions(sc state.Script) (chosen []*failingRegion) {
	failures := xslices.Filter(repeatedFailures, func(f repeatedFailure) bool {
		return sc.Allows(f.obstacle.family) && sc.AllowsAll(f.operation.families) && (!f.txn || sc.Workload.Transactions)
	})
	if len(failures) == 0 {
		return nil
	}
	regions := sc.RegionsWithSpareReplica()
	order := sc.Step.Rand(0).Perm(len(regions))
	for i, index := range order[:min(len(order), failingRegions)] {
		if number := i + 1; sc.Step.Performs(number) {
			chosen = append(chosen, newFailingRegion(sc.Numbered(number), sc.Step.Rand(number), regions[index], failures))
		}
	}
	return chosen
}

// newFailingRegion chooses one of the failures for g, and one of its followers as the victim.
func newFailingRegion(sc state.Script, rng *rand.Rand, g nemesis.Region, failures []repeatedFailure) *failingRegion {
	followers := slices.DeleteFunc(state.VoterStores(g), func(n world.NodeID) bool { return n == g.Leader })
	return &failingRegion{
		repeatedFailure: xrand.Pick(rng, failures...),
		administrator:   administrator{Script: sc, rng: rng, victim: xrand.Pick(rng, followers...)},
		key:             g.Start,
	}
}

// prepare gives a region that will merge a neighbor, and a leader on another store than the neighbor's.
func (f *failingRegion) prepare() {
	if f.merges {
		for _, op := range []regionOperation{opSplit, opWrite, opTransfer, opWrite} {
			_ = f.perform(op, f.key)
		}
	}
}

// demandUntil begins the failure, and requests the operation until the given time.
func (f *failingRegion) demandUntil(end world.Time) {
	if f.late {
		f.accepted = f.perform(f.operation, f.key) == nil
	}
	g := f.RegionAt(f.key)
	if g.Leader == 0 {
		return
	}
	f.heal = f.obstacle.begin(&f.administrator, g)
	for f.p.Now() < end && !f.HasViolation() {
		if !f.once || !f.accepted {
			f.accepted = f.perform(f.operation, f.key) == nil
		}
		f.p.Sleep(max(0, min(f.Knobs.Elections(demandElections), end.Sub(f.p.Now()))))
	}
}

// requireProgress checks that the operation succeeds, unless the cluster has accepted it before, and
// that the region then serves writes and reads. The step later checks that accepted work ends.
func (f *failingRegion) requireProgress() {
	operations := []regionOperation{f.operation, opWrite, opRead}
	if f.once && f.accepted {
		operations = operations[1:]
	}
	limit := harness.RecoveryTimeout + f.SnapshotTime()
	for _, op := range operations {
		f.CountChecks(checkAfterRepeatedFailures, 1)
		if err := f.retryOperation(op, f.p.Now().Add(limit)); err != nil {
			id := f.RegionAt(f.key).ID
			f.Violate(checkAfterRepeatedFailures, "a %s of %s still fails %v after the repeated failures of a %s: %v (%s)",
				op.name, phrase.Region(id), limit, f.operation.name, err, f.Cluster.Describe(id))
			return
		}
	}
}

// retryOperation requests an operation until it succeeds, does not apply, or the time is past end. It
// returns the last error in the last case.
func (f *failingRegion) retryOperation(op regionOperation, end world.Time) error {
	for ; ; f.p.Sleep(f.Knobs.Ticks(f.Knobs.Store.HeartbeatTicks)) {
		err := f.perform(op, f.key)
		if err == nil || errors.Is(err, errInapplicable) || f.HasViolation() {
			return nil
		}
		if f.p.Now() >= end {
			return err
		}
	}
}
