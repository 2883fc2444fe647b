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

// Merges are rare among random faults, and later faults often repair a merge that has gone wrong.
// These phases therefore obstruct merges in an otherwise quiet cluster. The invariants check that
// each merge finishes.

// mergeDuringSplit merges a region into a neighbor that is being split. It does so three times
// under one leader, which must roll back each merge that the split overtakes.
func (r *run) mergeDuringSplit() {
	if _, _, _, ok := r.neighbors(false); !ok {
		// The halves of a split are on the same stores.
		r.do("merges", pdLeaderTimeout, func(p world.Proc) { _, _ = nemesis.Apply(p, r.cluster, nemesis.Split{}) })
	}
	source, target, _, ok := r.neighbors(false)
	for i := 0; i < 3 && ok; i++ {
		var key []byte
		r.do("merges", pdLeaderTimeout, func(p world.Proc) { key = r.cluster.SplitKey(p, target.ID) })
		if key == nil {
			return
		}
		r.startSplit(key)
		r.merge(source, target)
		regions := r.cluster.Regions()
		_, at := r.findRegion(source.ID)
		if ok = at >= 0 && at+1 < len(regions); ok {
			source, target = regions[at], regions[at+1]
		}
	}
}

// mergeWithSlowDisk merges a region whose followers have an entry that its leader could still lose.
// The invariants check that the merge does not rely on that entry.
func (r *run) mergeWithSlowDisk() {
	source, target, _, ok := r.neighbors(false)
	if !ok || r.write(1, harness.RecoveryTimeout, source).String() != "" { // the write wakes the region
		return
	}
	heal := r.breakDisks(nemesis.DiskFault{Slow: 200 * ms}, source.Leader)
	wait := r.startWrites(1, harness.RecoveryTimeout, source)
	r.advance(20 * ms) // the entry reaches the followers, but not the leader's disk
	r.merge(source, target)
	heal()
	wait() // the write may fail, because the region is frozen or gone
}

// mergeWithStoreDown merges two regions while one of their stores is down. That store hosts both
// regions and leads neither. As soon as the source is frozen, the source's leader is power-cycled.
// The next leader has had no contact with the store that is down, but must still finish the merge.
// Otherwise the region stays unavailable until that store restarts.
func (r *run) mergeWithStoreDown() {
	if source, target, down, ok := r.neighbors(true); ok {
		restart := r.crash(down)
		cancel := r.onState("merging", source.ID, func(world.Proc, nemesis.Match) { r.powerCycle(source.Leader) })
		r.merge(source, target)
		cancel()
		restart()
	}
}

// missMergeRollback merges a region into a neighbor that is being split. One store hosts both
// regions and leads neither. That store sees the region become frozen, and then loses all messages
// until the log is compacted beyond the rollback. The store must learn from a snapshot that the
// region is no longer frozen.
func (r *run) missMergeRollback() {
	source, target, other, _ := r.neighbors(false)
	if other == 0 || len(source.Peers) < 3 {
		return // the region would have no quorum without that store
	}
	r.countChecks(checkRollback, 1)
	over := false
	cancel := r.onState("merging", source.ID, func(p world.Proc, _ nemesis.Match) {
		for end := p.Now().Add(200 * ms); !slices.Contains(r.cluster.MergingOn(source.ID), other) && p.Now() < end; {
			p.Sleep(time.Millisecond)
		}
		if !over { // otherwise this is a later merge, started by PD
			r.must(r.cluster.DegradeLinks("merges", other, nemesis.LinkFault{Loss: 100}), "cut the links of %s", phrase.Store(other))
		}
	})
	r.do("merges", pdLeaderTimeout, func(p world.Proc) {
		if key := r.cluster.SplitKey(p, target.ID); key != nil {
			r.startSplit(key)
		}
		_ = r.cluster.Merge(p, source.ID, target.ID) // the split is meant to make it fail
	})
	situation := phrase.Format("%s missed the rollback of a merge of %s", phrase.Store(other), phrase.Region(source.ID))
	r.reportFinding(finding{checkRollback, r.forceCompaction(source)}, "%s", situation)
	cancel()
	over = true
	r.cluster.RestoreLinks("merges")
	r.settle(checkRollback, "after %s", situation)
}

// startSplit starts a split that races with a merge, and may therefore fail.
func (r *run) startSplit(key []byte) {
	r.w.Go(cluster.SetupNode, "cut", func(p world.Proc) { _ = r.cluster.Split(p, key) })
}

// merge tries to merge two regions, and waits until the source is no longer frozen.
func (r *run) merge(source, target nemesis.Region) {
	r.do("merges", pdLeaderTimeout, func(p world.Proc) { _ = r.cluster.Merge(p, source.ID, target.ID) })
	defer r.do("merges", pdLeaderTimeout, func(p world.Proc) {
		merged, _ := r.findRegion(target.ID)
		r.commitLate(p, merged)
	})
	limit := r.knobs.Net.Late + r.knobs.Elections(invariants.LeaderlessMax+2*invariants.MergeMax)
	r.poll(limit, progressStep, func() bool { return !r.cluster.Merging(source.ID) })
}

// neighbors returns two adjacent regions that are on the same stores. It also returns one of those
// stores that leads neither region, or 0 if there is none. If the argument is true, such a store
// must exist and the regions must have different leaders.
func (r *run) neighbors(apart bool) (a, b nemesis.Region, other world.NodeID, ok bool) {
	stores := func(g nemesis.Region) []world.NodeID { return slices.Sorted(slices.Values(storesOf(g))) }
	regions := r.cluster.Regions()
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
