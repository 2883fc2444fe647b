package steps

import (
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/steps"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Most faults end before the second retry of the work that they interrupt, and a partition stops
// the demand for that work too. In the step repeated-failures, one stage of an operation fails
// while all else works, and the operation is requested again and again. A few regions are treated
// like that at once, each with another failure, because they then share the cost of the waiting.

var checkAfterRepeatedFailures = state.NewCheck("operation fails although its obstacle is gone",
	"An operation succeeds once its fault has healed, however often it has failed before.")

const (
	// failingElections is the duration of the failures, in election timeouts. It exceeds three of
	// the longest timeouts of a store, which are those of writes and snapshots.
	failingElections = 3*8 + 2
	// failingRegions is the number of regions with a failure.
	failingRegions = 3
	// demandElections is the pause between two requests, in election timeouts.
	demandElections = 2
)

// A repeatedFailure makes one stage of an operation fail.
type repeatedFailure struct {
	operation steps.Operation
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

// An obstacle returns the faults that affect one stage of an operation on a region. victim is the
// store of one of its followers.
type obstacle func(g target.Region, victim world.NodeID) []fault.Fault

// The operations that only this step has.
var (
	// clientRequests leaves the demand to the recorded clients.
	clientRequests = steps.Operation{
		Name:    "request",
		Request: func(*steps.Administrator, target.Region) nemesis.Injection { return nemesis.Injection{} },
	}
	snapshotOperation = steps.Operation{Name: "snapshot", Request: outrunVictim}
	operatorOperation = steps.Operation{Name: "operator", Request: steps.OrderMove}
)

// repeatedFailures lists each operation with the stages on which it depends.
var repeatedFailures = []repeatedFailure{
	{operation: clientRequests, obstacle: dropped("MsgApp")},
	{operation: clientRequests, obstacle: dropped("MsgAppResp")},
	{operation: clientRequests, obstacle: stallLeaderDisk},
	{operation: clientRequests, obstacle: dropped("MsgReadIndexResp")},
	{operation: clientRequests, obstacle: dropped("MsgHeartbeatResp")},
	{operation: clientRequests, obstacle: dropped(clustersim.PDResponse("tso")), txn: true},
	{operation: steps.TransferOperation, obstacle: dropped("MsgTimeoutNow")},
	{operation: steps.TransferOperation, obstacle: dropped("MsgVoteResp")},
	{operation: steps.TransferOperation, obstacle: dropped(clustersim.PDRequest("tso")), txn: true},
	{operation: snapshotOperation, obstacle: dropped(clustersim.SnapshotChunk)},
	{operation: snapshotOperation, obstacle: dropped(clustersim.SnapshotChunk), once: true},
	{operation: snapshotOperation, obstacle: dropped(clustersim.SnapshotAck), once: true},
	{operation: snapshotOperation, obstacle: failing("errorBuildSnapshot"), once: true},
	{operation: snapshotOperation, obstacle: fillVictimDisk},
	{operation: steps.SplitOperation, obstacle: dropped(clustersim.PDRequest("ask_batch_split"))},
	{operation: steps.SplitOperation, obstacle: dropped(clustersim.PDResponse("ask_batch_split"))},
	{operation: steps.SplitOperation, obstacle: dropped("MsgAppResp")},
	{operation: steps.MergeInOperation, obstacle: dropped("MsgApp"), once: true, merges: true},
	{operation: steps.MergeOutOperation, obstacle: dropped(clustersim.MergeQuery), once: true, merges: true},
	{operation: steps.RollbackOperation, obstacle: dropped("MsgAppResp"), once: true, late: true, merges: true},
	{operation: steps.DemoteOperation, obstacle: dropped("MsgAppResp"), once: true},
	{operation: steps.RemoveOperation, obstacle: hideRemoval, once: true},
	{operation: operatorOperation, obstacle: dropped(clustersim.PDResponse("region_heartbeat"))},
	{operation: operatorOperation, obstacle: dropped(clustersim.PDRequest("region_heartbeat"))},
	{operation: operatorOperation, obstacle: dropped(clustersim.PDResponse("store_heartbeat"))},
	{operation: operatorOperation, obstacle: dropped(clustersim.SnapshotChunk)},
	{operation: operatorOperation, obstacle: failing("errorConfChange")},
}

// dropped returns the obstacle that drops a region's messages of one type.
func dropped(t clustersim.MessageType) obstacle {
	return func(g target.Region, _ world.NodeID) []fault.Fault {
		return []fault.Fault{catalog.MessageDrop{Type: t.Name(), Region: g.ID}}
	}
}

// hideRemoval drops all messages from which the victim could learn that its peer was removed.
func hideRemoval(g target.Region, victim world.NodeID) []fault.Fault {
	types := []clustersim.MessageType{"MsgApp", clustersim.RemovalNotice, clustersim.PDResponse("get_region_by_id")}
	return xslices.Map(types, func(t clustersim.MessageType) fault.Fault {
		return catalog.MessageDrop{Type: t.Name(), Region: g.ID, To: uint64(victim)}
	})
}

// failing returns the obstacle that makes a failpoint return errors on the store of a region's
// leader.
func failing(point string) obstacle {
	return func(g target.Region, _ world.NodeID) []fault.Fault {
		return []fault.Fault{catalog.ErrorsAt(point, g.Leader)}
	}
}

// stallLeaderDisk blocks the syncs on the store of a region's leader.
func stallLeaderDisk(g target.Region, _ world.NodeID) []fault.Fault {
	return []fault.Fault{catalog.DiskFaultOn(g.Leader, world.DiskFault{Stalls: true})}
}

// fillVictimDisk leaves the victim with only its reserve.
func fillVictimDisk(_ target.Region, victim world.NodeID) []fault.Fault {
	return []fault.Fault{catalog.DiskFaultOn(victim, world.DiskFault{Low: true})}
}

// outrunVictim makes the victim need a snapshot: the leader drops entries that the victim lacks.
func outrunVictim(a *steps.Administrator, g target.Region) nemesis.Injection {
	drop := a.Do(catalog.MessageDrop{Type: catalog.LogMessages, Region: g.ID, To: uint64(a.Victim)})
	if drop.Accepted() {
		a.CompactLogs(g)
		drop.Heal(a.Proc)
	}
	return drop
}

// failingRegion is one region of the step, with its failure.
type failingRegion struct {
	steps.Administrator
	repeatedFailure
	// key is a key of the region, as a region boundary.
	key []byte
	// accepted is set once a request has succeeded.
	accepted bool
}

// runRepeatedFailures performs the step repeated-failures.
func (r *Set) runRepeatedFailures(step *harness.StepRun) error {
	regions := r.chooseFailingRegions(step.Injector())
	if len(regions) == 0 {
		return harness.Inapplicable("no region can continue without one of its replicas, or no obstacle is allowed")
	}
	limit := harness.RecoveryTimeout + r.SnapshotTime()
	inParallel := func(name string, f func(*failingRegion)) {
		r.Spawn(cluster.SetupNode, name, len(regions), func(p world.Proc, i int) {
			regions[i].Proc = p
			f(regions[i])
		})(r.Knobs.Elections(failingElections) + limit + state.DrainTimeout)
	}
	// No obstacle may disturb the preparation of another region.
	inParallel("prepare", (*failingRegion).prepare)
	end := r.World.Now().Add(r.Knobs.Elections(failingElections))
	inParallel("demand", func(f *failingRegion) { f.demandUntil(end) })
	heal := func() error { return step.Perform(func(world.Proc) string { return "" }) }
	if err := heal(); err != nil {
		return err
	}
	inParallel("retry", func(f *failingRegion) { r.requireProgress(f, limit) })
	return heal()
}

// chooseFailingRegions returns the regions of the step. The number of a region's actions is its
// position among them.
func (r *Set) chooseFailingRegions(in *nemesis.Injector) (chosen []*failingRegion) {
	regions := in.RegionsWithSpareReplica()
	order := in.Step.Rand(0).Perm(len(regions))
	for i, index := range order[:min(len(order), failingRegions)] {
		number, g := i+1, regions[index]
		rng := in.Step.Rand(number)
		followers := xslices.Without(xslices.SortedSet(g.Voters()), g.Leader)
		victim := xrand.Pick(rng, followers...)
		failures := xslices.Filter(repeatedFailures, func(f repeatedFailure) bool {
			return in.CanInject(f.obstacle(g, victim)[0]) && (!f.txn || r.Workload.Transactions)
		})
		if len(failures) > 0 && in.Step.Performs(number) {
			chosen = append(chosen, &failingRegion{
				Administrator:   steps.Administrator{Injector: in, Action: number, Rand: rng, Victim: victim},
				repeatedFailure: xrand.Pick(rng, failures...),
				key:             g.Start,
			})
		}
	}
	return chosen
}

// prepare gives a region that will merge a neighbor, and a leader on another store than the
// neighbor's.
func (f *failingRegion) prepare() {
	if !f.merges {
		return
	}
	for _, op := range []steps.Operation{steps.SplitOperation, steps.TransferOperation} {
		f.Perform(op, f.key)
		f.Proc.Sleep(f.Election) // the new leader applies an entry of its own term
	}
}

// demandUntil begins the failure, and requests the operation until the given time. The clients use
// the region meanwhile.
func (f *failingRegion) demandUntil(end world.Time) {
	if f.late {
		f.accepted = f.Perform(f.operation, f.key).Accepted()
	}
	g := f.RegionAt(f.key)
	if g.Leader == 0 {
		return
	}
	defer f.Visit(target.Visit{Pause: f.Election}, g)()
	for _, fault := range f.obstacle(g, f.Victim) {
		f.Do(fault)
	}
	for f.Proc.Now() < end && !f.Failed() {
		if !f.once || !f.accepted {
			f.accepted = f.Perform(f.operation, f.key).Accepted()
		}
		f.Proc.Sleep(max(0, min(demandElections*f.Election, end.Sub(f.Proc.Now()))))
	}
}

// requireProgress checks that the operation succeeds within limit or does not apply, unless the
// cluster has accepted it before. Later checks verify that accepted work ends, and that the region
// serves.
func (r *Set) requireProgress(f *failingRegion, limit time.Duration) {
	if f.once && f.accepted {
		return
	}
	r.CountChecks(checkAfterRepeatedFailures, 1)
	for end := f.Proc.Now().Add(limit); !r.HasViolation(); f.Proc.Sleep(r.Knobs.Ticks(r.Knobs.Store.HeartbeatTicks)) {
		err := f.Perform(f.operation, f.key).Err
		if err == nil {
			return
		}
		if id := f.RegionAt(f.key).ID; f.Proc.Now() >= end {
			r.Violate(checkAfterRepeatedFailures, "a %s of %s still fails %v after its repeated failures: %v%s",
				f.operation.Name, phrase.Region(id), limit, err, phrase.Detail(" (%s)", r.Cluster.Describe(id)))
			return
		}
	}
}
