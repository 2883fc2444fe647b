package simtest

import (
	"cmp"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/phrase"
)

var checkRollback = phaseCheck("region stays frozen on a store that missed the rollback",
	"A merge rollback takes effect on every store.")

// merges runs the phases that obstruct merges in an otherwise quiet cluster. Merges are rare among
// random faults, and later faults often repair a merge that has gone wrong. The invariants check
// that each merge finishes.
type merges struct {
	script
	// txns sends a late commit to each region that a merge may have enlarged.
	txns *transactions
}

// mergeDuringSplit merges a region into a neighbor that is being split. It does so three times
// under one leader, which must roll back each merge that the split overtakes.
func (mg *merges) mergeDuringSplit() {
	if _, _, _, ok := mg.neighbors(false); !ok {
		// The halves of a split are on the same stores.
		mg.do("merges", pdLeaderTimeout, func(p world.Proc) { _, _ = nemesis.Apply(p, mg.cluster, nemesis.Split{}) })
	}
	source, target, _, ok := mg.neighbors(false)
	for i := 0; i < 3 && ok; i++ {
		var key []byte
		mg.do("merges", pdLeaderTimeout, func(p world.Proc) { key = mg.cluster.SplitKey(p, target.ID) })
		if key == nil {
			return
		}
		mg.startSplit(key)
		mg.merge(source, target)
		// If the source still exists, the next round merges it into its current right neighbor.
		regions := mg.cluster.Regions()
		_, at := mg.findRegion(source.ID)
		if ok = at >= 0 && at+1 < len(regions); ok {
			source, target = regions[at], regions[at+1]
		}
	}
}

// mergeWithSlowDisk merges a region whose followers have an entry that its leader could still lose.
// The invariants check that the merge does not rely on that entry.
func (mg *merges) mergeWithSlowDisk() {
	source, target, _, ok := mg.neighbors(false)
	if !ok || mg.write(1, harness.RecoveryTimeout, source).String() != "" { // the write wakes the region
		return
	}
	heal := mg.breakDisks(nemesis.DiskFault{Slow: 200 * ms}, source.Leader)
	wait := mg.startWrites(1, harness.RecoveryTimeout, source)
	mg.advance(20 * ms) // the entry reaches the followers, but not the leader's disk
	mg.merge(source, target)
	heal()
	wait() // the write may fail, because the region is frozen or gone
}

// mergeWithStoreDown merges two regions while one of their stores is down. That store hosts both
// regions and leads neither. As soon as the source is frozen, the source's leader is power-cycled.
// The next leader has had no contact with the store that is down, but must still finish the merge.
// Otherwise the region stays unavailable until that store restarts.
func (mg *merges) mergeWithStoreDown() {
	if source, target, down, ok := mg.neighbors(true); ok {
		restart := mg.crash(down)
		cancel := mg.onState("merging", source.ID, func(world.Proc, nemesis.Match) { mg.powerCycle(source.Leader) })
		mg.merge(source, target)
		cancel()
		restart()
	}
}

// missMergeRollback merges a region into a neighbor that is being split. One store hosts both
// regions and leads neither. That store sees the region become frozen, and then loses all messages
// until the log is compacted beyond the rollback. The store must learn from a snapshot that the
// region is no longer frozen.
func (mg *merges) missMergeRollback() {
	source, target, other, _ := mg.neighbors(false)
	if other == 0 || len(source.Peers) < 3 {
		return // the region would have no quorum without that store
	}
	mg.countChecks(checkRollback, 1)
	// over is set once the phase no longer wants the links cut.
	over := false
	cancel := mg.onState("merging", source.ID, func(p world.Proc, _ nemesis.Match) {
		// Wait until the store has seen the region become frozen.
		for end := p.Now().Add(200 * ms); !slices.Contains(mg.cluster.MergingOn(source.ID), other) && p.Now() < end; {
			p.Sleep(time.Millisecond)
		}
		if !over { // otherwise this is a later merge, started by PD
			mg.must(mg.cluster.DegradeLinks("merges", other, nemesis.LinkFault{Loss: 100}), "cut the links of %s",
				phrase.Store(other))
		}
	})
	mg.do("merges", pdLeaderTimeout, func(p world.Proc) {
		if key := mg.cluster.SplitKey(p, target.ID); key != nil {
			mg.startSplit(key)
		}
		_ = mg.cluster.Merge(p, source.ID, target.ID) // the split is meant to make it fail
	})
	situation := phrase.Format("%s missed the rollback of a merge of %s", phrase.Store(other), phrase.Region(source.ID))
	mg.reportFinding(finding{check: checkRollback, why: mg.forceCompaction(source)}, "%s", situation)
	cancel()
	over = true
	mg.cluster.RestoreLinks("merges")
	mg.settle(checkRollback, "after %s", situation)
}

// startSplit starts a split that races with a merge, and may therefore fail.
func (mg *merges) startSplit(key []byte) {
	mg.w.Go(cluster.SetupNode, "cut", func(p world.Proc) { _ = mg.cluster.Split(p, key) })
}

// merge tries to merge two regions, and waits until the source is no longer frozen.
// The merge may fail or be rolled back. If the source stays frozen, merge gives up and leaves the
// report to the invariants.
func (mg *merges) merge(source, target nemesis.Region) {
	mg.do("merges", pdLeaderTimeout, func(p world.Proc) { _ = mg.cluster.Merge(p, source.ID, target.ID) })
	// The target's leader must not choose a commit timestamp below the reads that the source has
	// served.
	defer mg.do("merges", pdLeaderTimeout, func(p world.Proc) {
		merged, _ := mg.findRegion(target.ID)
		mg.txns.commitLate(p, merged)
	})
	limit := mg.knobs.Net.Late + mg.knobs.Elections(invariants.LeaderlessMax+2*invariants.MergeMax)
	mg.poll(limit, progressStep, func() bool { return !mg.cluster.Merging(source.ID) })
}

// neighbors returns two adjacent regions that are on the same stores. It also returns one of those
// stores that leads neither region, or 0 if there is none. If apart is true, such a store
// must exist and the regions must have different leaders.
func (mg *merges) neighbors(apart bool) (a, b nemesis.Region, other world.NodeID, ok bool) {
	stores := func(g nemesis.Region) []world.NodeID { return slices.Sorted(slices.Values(storesOf(g))) }
	regions := mg.cluster.Regions()
	for i := 1; i < len(regions); i++ {
		a, b = regions[i-1], regions[i]
		on := stores(a)
		if a.Leader == 0 || b.Leader == 0 || !slices.Equal(on, stores(b)) || apart && a.Leader == b.Leader {
			continue
		}
		others := slices.DeleteFunc(on, func(n world.NodeID) bool { return n == a.Leader || n == b.Leader })
		if len(others) > 0 || !apart {
			return a, b, cmp.Or(others...), true
		}
	}
	return a, b, 0, false
}
