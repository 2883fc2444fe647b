package simtest

import (
	"slices"

	"ordeal/cluster/simtest/knobs"
	"ordeal/nemesis"
	"ordeal/system/store"
)

// To add a phase, declare its check with phaseCheck in the file of a component, write a method of
// that component from the steps in script.go, and add a row to one of the tables below. A phase
// must heal its faults, because the next phase assumes a healthy cluster. Wrap it in outage if it
// takes a replica away. If it makes random choices, give it a new random stream, so that the
// choices of the other phases stay the same.

// A phase runs on the healed, quiescent cluster, using the steps in script.go. It measures a cost
// or checks a property that needs its own load or an operator, such as recovery from a disaster.
// An interleaving of faults is not a phase: it belongs to a pattern of the generator in nemesis.
type phase struct {
	// name is the phase's name in the output of -dry-run.
	name string
	// selected reports whether the run includes the phase. It depends only on the configuration and
	// the knobs. A selected phase is a due check; it calls skip if the cluster has no suitable region
	// or store, and cutShort if it cannot reach a result.
	selected bool
	// run performs the phase, and reports its violations to the run.
	run func()
	// faults returns the schedule that run would generate, for -dry-run. It is nil if the phase has
	// no schedule. It consumes the phase's random stream, so run must not be called afterward.
	faults func() nemesis.Schedule
}

// These random streams first decide whether a run has a phase, and then supply the phase's own
// choices.
const (
	removalStream    = 0x4e30
	raceStream       = 0x4ace
	contentionStream = 0xc047
	outageStream     = 0x07a6e
	shortageStream   = 0x5407
	bulkStream       = 0xb01c
	realSizeStream   = 0x4ea15
	disasterStream   = 0xd15a
	mockStream       = 0x30c4
	mockGroupStream  = 0x30c5
	registryStream   = 0x4e615
)

const (
	// One run in removalOdds removes a region's leader.
	removalOdds = 3
	// One in outageOdds of the runs with faults has long outages.
	outageOdds = 3
	// One run in shortageOdds has a sustained fault.
	shortageOdds = 5
	// One in contentionOdds of the runs whose faults change regions has competing admin requests.
	contentionOdds = 2
	// One in bulkOdds of the runs whose knobs allow large regions has them.
	bulkOdds = 5
)

// phases returns all phases in the order in which they run. A phase leaves its traces in the
// cluster, so the order is part of the run of every seed.
func (r *run) phases() []phase {
	balance := phase{name: "balance", selected: r.cfg.Join > 0, run: r.joining.checkPlacement}
	return slices.Concat([]phase{balance}, r.idlePhases(), r.pdPhases(), r.outagePhases(), r.finalPhases())
}

// idlePhases returns the phases that measure a cluster without faults.
func (r *run) idlePhases() []phase {
	bounded := r.cfg.bounded()
	hibernates := r.knobs.Store.HibernateTicks > 0
	// A store that allows few unsynced steps rejects requests while it waits, and clients retry
	// them.
	stalls := r.knobs.Store.BarriersMax < store.DefaultConfig().BarriersMax
	oneCallPerOp := !r.Load.Transactions && !stalls
	return []phase{
		{name: "time-to-hibernate", selected: bounded && hibernates, run: r.hibernation.awaitAllHibernate},
		{name: "idle-costs", selected: bounded, run: r.costs.measureIdle},
		{name: "idle-memory", selected: true, run: r.costs.measureMemory},
		{name: "idle-heartbeats", selected: bounded && r.cfg.isEveryThirdSeed(), run: r.hibernation.awaitIdleReports},
		{name: "small-operations", selected: bounded && oneCallPerOp, run: r.costs.measureSmallOps},
		{name: "timestamp-costs", selected: bounded, run: r.costs.measureTimestamps},
		{name: "hibernation", selected: true, run: func() { r.hibernation.awaitMostHibernate(SampleEnd) }},
	}
}

// pdPhases returns the phases that test PD's members.
func (r *run) pdPhases() []phase {
	clientsGiveUp := r.knobs.Client.OpTimeout > 0
	return []phase{
		{name: "pd-removed-members", selected: true, run: r.pd.checkRetired},
		{name: "pd-isolated-member", selected: r.cfg.isEveryThirdSeed(), run: r.pd.isolatePDMember},
		{name: "pd-lost-responses", selected: clientsGiveUp, run: r.pd.changePolicyWithLostResponses},
		{name: "pd-rotation", selected: true, run: r.pd.rotatePDLeader},
		{name: "pd-mock-stores", selected: len(r.cfg.Nemesis) > 0, run: r.pd.exerciseWithMockStores},
		{name: "pd-mock-members", selected: len(r.cfg.Nemesis) > 0, run: r.pd.exerciseWithMockMembers},
		{name: "pd-registry", selected: r.knobs.PDCalls, run: r.pd.checkRegistry},
		{name: "pd-compare", selected: true, run: func() { r.observer.comparePDMembers(r.cluster) }},
	}
}

// outagePhases returns the phases that inject faults into stores, and then compare the replicas.
func (r *run) outagePhases() []phase {
	small := r.cfg.Regions <= knobs.ManyRegions
	removalRand := r.cfg.rand(removalStream)
	testsRemoval := small && removalRand.IntN(removalOdds) == 0
	testsFaults := small && len(r.cfg.Nemesis) > 0
	raceRand := r.cfg.rand(raceStream)
	outageRand := r.cfg.rand(outageStream)
	testsOutages := testsFaults && outageRand.IntN(outageOdds) == 0
	shortageRand := r.cfg.rand(shortageStream)
	testsShortage := shortageRand.IntN(shortageOdds) == 0 || r.shortages.forced != nil
	shortage := func() { r.shortages.runSustainedFault(shortageRand) }
	contentionRand := r.cfg.rand(contentionStream)
	testsContention := small && len(r.adminKinds()) > 0 && contentionRand.IntN(contentionOdds) == 0
	contend := func() { runContention(r.script, contentionRand) }
	return []phase{
		{name: "leader-removal", selected: testsRemoval, run: r.outage(func() { r.prober.removeLeader(removalRand) })},
		{
			name:     "races",
			selected: testsFaults,
			run:      r.outage(func() { r.idleFaults.runRaces(raceRand) }),
			faults:   func() nemesis.Schedule { return r.idleFaults.raceFaults(raceRand) },
		},
		{
			name:     "outages",
			selected: testsOutages,
			run:      r.outage(func() { r.idleFaults.runOutages(outageRand) }),
			faults:   func() nemesis.Schedule { return r.idleFaults.outageFaults(outageRand) },
		},
		{name: "shortage", selected: testsShortage, run: r.outage(shortage)},
		{name: contentionName, selected: testsContention, run: r.outage(contend)},
		{name: "restart", selected: small, run: func() { r.cluster.CompareMemory(true) }},
		{name: "compare", selected: true, run: func() { r.observer.inv.CheckHashes(r.cluster.Replicas()) }},
	}
}

// finalPhases returns the phases that must come last. The first three write values that are too
// large for the slow snapshots of some runs. Of the other two, a run has at most one: the real-size
// phase leaves slow links behind, and the disaster loses data.
func (r *run) finalPhases() []phase {
	k := &r.knobs
	bounded := r.cfg.bounded()
	fastSnapshots := k.Store.SnapshotBytesPerTick >= 1<<20 && k.Store.SnapshotChunkBytes >= 4<<10
	allowsBulk := bounded && len(r.cfg.Nemesis) > 0 && fastSnapshots && !k.SplitsSmall()
	bulkRand := r.cfg.rand(bulkStream)
	testsBulk := allowsBulk && (bulkRand.IntN(bulkOdds) == 0 || r.bulk.forced)

	// The phase waits for several periods of reclaiming, so it is slow unless those are short.
	reclaimsSoon := k.Store.ReclaimTicks < store.DefaultConfig().ReclaimTicks
	testsIdleDisks := bounded && (reclaimsSoon || r.cfg.isEveryThirdSeed())

	small := r.cfg.Regions <= knobs.ManyRegions
	disasterRand := r.cfg.rand(disasterStream)
	realSize := k.RealSize.Enabled
	underLoad := func() { r.realSize.runUnderLoad(r.cfg.rand(realSizeStream), r.outage) }
	testsDisaster := small && !realSize && (r.forcedDisaster || disasterRand.IntN(disasterOdds) == 0)
	return []phase{
		{name: "write-costs", selected: bounded, run: r.costs.measureWrites},
		{name: "idle-disks", selected: testsIdleDisks, run: r.outage(r.costs.measureIdleDisks)},
		{name: "bulk", selected: testsBulk, run: func() { r.bulk.fillRegions(bulkRand) }},
		{name: "real-size", selected: realSize, run: underLoad},
		{name: "disaster", selected: testsDisaster, run: r.outage(func() { runDisaster(r.script, disasterRand) })},
	}
}

// isEveryThirdSeed reports whether the run is among the third of all runs that have some slow
// phases.
func (c Config) isEveryThirdSeed() bool { return c.randSeed()%3 == 0 }

// outage wraps a phase that takes a replica away and expects its region to continue. The phase does
// nothing while a disk is corrupt or a lost store still has replicas. Even a block that holds only
// deleted data counts: a compaction may find it at any time and quarantine a second replica.
func (r *run) outage(run func()) func() {
	return func() {
		if slices.ContainsFunc(r.cluster.Damages(), func(d nemesis.Damage) bool { return !d.Repaired }) {
			r.skip("a damaged or lost store leaves no replica to spare")
			return
		}
		run()
	}
}

// runPhases runs the selected phases until the run has failed.
func (r *run) runPhases() {
	for _, p := range r.phases() {
		if p.selected {
			r.untilViolated(func() { r.perform(p.name, p.run) })
		}
	}
}
