package simtest

import (
	"slices"

	"ordeal/cluster/simtest/knobs"
	"ordeal/nemesis"
	"ordeal/system/store"
)

// A phase is a scripted scenario that runs on the healed, quiescent cluster: it injects faults,
// waits, checks a property and heals the faults, using the steps in script.go. Phases cover
// situations that random faults rarely produce or quickly mask, such as one long outage.
type phase struct {
	name string
	// selected reports whether the run includes the phase. It depends only on the configuration and
	// the knobs. A selected phase does nothing if the cluster has no suitable region or store.
	selected bool
	run      func()
}

// phases returns all phases in the order in which they run.
func (r *run) phases() []phase {
	k, seed := &r.knobs, r.cfg.randSeed()
	small, bounded, txns := r.cfg.Regions <= knobs.ManyRegions, r.cfg.bounded(), r.Load.Transactions
	hibernates, merges := k.Store.HibernateTicks > 0, small && (seed%2 == 0 || txns)
	// Compacting a longer log would take too many writes.
	shortLog, shortPDLog := k.Store.LogEntriesMax <= 32, k.PD.LogEntriesMax <= 16
	fastSnapshots := k.Store.SnapshotBytesPerTick >= 1<<20 && k.Store.SnapshotChunkBytes >= 4<<10
	takesBulk := bounded && len(r.cfg.Nemesis) > 0 && fastSnapshots && !k.SplitsSmall()
	// A store that allows few unsynced steps rejects requests while it waits, and clients retry them.
	stalls := k.Store.BarriersMax < store.DefaultConfig().BarriersMax
	shortageRand, bulkRand := r.cfg.rand(0x5407), r.cfg.rand(0xb01c)
	disasterRand := r.cfg.rand(0xd15a)
	return []phase{
		{"balance", r.cfg.Join > 0, r.checkPlacement},

		{"time-to-hibernate", bounded && hibernates, r.awaitAllHibernate},
		{"idle-costs", bounded, r.measureIdle},
		{"idle-memory", true, r.measureMemory},
		{"idle-heartbeats", bounded && seed%3 == 0, r.awaitIdleReports},
		{"small-operations", bounded && !txns && !stalls, r.measureSmallOps},
		{"timestamp-costs", bounded, r.measureTimestamps},
		{"hibernation", true, func() { r.awaitMostHibernate(SampleEnd) }},

		{"pd-removed-members", true, r.checkRetired},
		{"pd-snapshot", k.PDs > 1 && shortPDLog, r.restorePDMember},
		{"pd-isolated-member", seed%3 == 0, r.isolatePDMember},
		{"pd-lost-responses", k.Client.OpTimeout > 0, r.changePolicyWithLostResponses},
		{"pd-rotation", true, r.rotatePDLeader},
		{"pd-compare", true, func() { r.observer.comparePDMembers(r.cluster) }},

		{"crash-while-hibernating", small && hibernates, r.outage(r.crashWhileHibernating)},
		{"stalled-disk", small && seed%3 == 0, r.outage(r.stallDisk)},
		{"merge-during-split", merges, r.mergeDuringSplit},
		{"merge-with-slow-disk", merges, r.outage(r.mergeWithSlowDisk)},
		{"merge-with-store-down", merges, r.outage(r.mergeWithStoreDown)},
		{"missed-merge-rollback", merges && shortLog, r.outage(r.missMergeRollback)},
		{"compact-while-down", small && shortLog && !txns, r.outage(r.compactWhileDown)},
		{"single-voter", small && seed%2 == 1, r.outage(r.reduceToOneVoter)},
		{"shortage", shortageRand.IntN(5) == 0 || r.forcedFault != nil, r.outage(func() { r.runSustainedFault(shortageRand) })},
		{"restart", small, func() { r.cluster.CompareMemory(true) }},
		{"compare", true, func() { r.observer.inv.CheckHashes(r.cluster.Replicas()) }},

		// These come last, because their values are too large for the slow snapshots of some runs.
		{"write-costs", bounded, r.measureWrites},
		{"idle-disks", bounded, r.outage(r.measureIdleDisks)},
		{"bulk", takesBulk && (bulkRand.IntN(5) == 0 || r.bulk), func() { r.fillRegions(bulkRand) }},

		// No phase can follow this one, because it loses data.
		{"disaster", small && (r.forcedDisaster || disasterRand.IntN(disasterOdds) == 0), r.outage(func() {
			r.runDisaster(disasterRand)
		})},
	}
}

// outage wraps a phase that takes a replica away and expects its region to continue. The phase does
// nothing while a disk is corrupt or a lost store still has replicas. Even a block that holds only
// deleted data counts: a compaction may find it at any time and quarantine a second replica.
func (r *run) outage(run func()) func() {
	return func() {
		if !slices.ContainsFunc(r.cluster.Damages(), func(d nemesis.Damage) bool { return !d.Repaired }) {
			run()
		}
	}
}

// runPhases runs the selected phases until the run has failed.
func (r *run) runPhases() {
	for _, p := range r.phases() {
		if p.selected {
			r.untilViolated(p.run)
		}
	}
}
