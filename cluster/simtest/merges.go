package simtest

import (
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/world"
)

var checkRollback = phaseCheck("a region stays frozen on a store that missed the rollback",
	"A merge that is rolled back is so on every store.")

// Merges are rare among the faults of a run, and their failures are often repaired by what comes next. So at the end,
// when nothing else happens, some runs merge regions while something gets in the way. The invariants check that each
// merge ends.

const (
	// mergesEvery: one run of so many does.
	mergesEvery = 2
	// mergeAttempts is how often a merge and a split of its target compete.
	mergeAttempts = 3
	// hearMax is how long a store may take to learn that a region is frozen, after another store.
	hearMax = 200 * time.Millisecond
)

// tryMerges merges regions during a split, with a slow disk, with a store down, and with a store that misses the rollback.
func (r *run) tryMerges() {
	if r.cfg.Regions > manyRegions || r.cfg.draws()%mergesEvery != 0 {
		return
	}
	if _, _, _, ok := r.neighbours(false); !ok {
		r.do("merges", pdLeaderMax, func(p world.Proc) {
			_, _ = nemesis.Split{}.Apply(p,
				r.cluster)
		}) // its halves are on the same stores
	}
	r.mergeDuringSplit()
	r.mergeWithSlowDisk()
	r.mergeWithStoreDown()
	r.missMergeRollback()
}

// mergeDuringSplit merges a region into a neighbour that is split at the same time, several times under one leader:
// it must roll back each merge that the split overtakes.
func (r *run) mergeDuringSplit() {
	source, target, _, ok := r.neighbours(false)
	for range mergeAttempts {
		if !ok {
			return
		}
		var key []byte
		r.do("merges", pdLeaderMax, func(p world.Proc) { key = r.cluster.SplitKey(p, target.ID) })
		if key == nil {
			return
		}
		r.w.Go(cluster.SetupNode, "cut", func(p world.Proc) { _ = r.cluster.Split(p, key) })
		r.merge(source, target)
		regions := r.cluster.Regions()
		at := slices.IndexFunc(regions, func(g nemesis.Region) bool { return g.ID == source.ID })
		if ok = at >= 0 && at+1 < len(regions); ok {
			source, target = regions[at], regions[at+1]
		}
	}
}

// mergeWithStoreDown merges two regions while a store that has both and leads neither is down, and power-cycles the
// source's leader as soon as the source is frozen. The next leader has heard nothing from the store that is down, and
// must end the merge all the same: else the region serves nothing until that store is back.
func (r *run) mergeWithStoreDown() {
	source, target, down, ok := r.neighbours(true)
	if !ok {
		return
	}
	if _, err := r.cluster.Crash(down); err != nil {
		r.Fail("power off store %d: %v", down, err)
		return
	}
	forget, err := r.cluster.Await(nemesis.Condition{State: "merging"}, source.ID,
		func(world.Proc, nemesis.Match) { r.powerCycle(source.Leader) })
	if err != nil {
		r.Fail("wait until region %d is frozen: %v", source.ID, err)
		return
	}
	r.merge(source, target)
	forget()
	if err := r.cluster.Restart(down); err != nil {
		r.Fail("store %d does not start again: %v", down, err)
	}
}

// missMergeRollback merges a region into a neighbour that is split at the same time. A store that has both and leads
// neither sees the region frozen, then loses all messages until the log is compacted beyond the rollback. It must
// learn from a snapshot that the region is not frozen.
func (r *run) missMergeRollback() {
	source, target, other, _ := r.neighbours(false)
	if other == 0 || len(source.Peers) < 3 || r.knobs.logEntries > shortLogMax {
		return // without one of two voters the region takes no writes
	}
	r.countChecks(checkRollback, 1)
	over := false
	forget, err := r.cluster.Await(nemesis.Condition{State: "merging"}, source.ID, func(p world.Proc, _ nemesis.Match) {
		for end := p.Now().Add(hearMax); !slices.Contains(r.cluster.MergingOn(source.ID), other) && p.Now() < end; {
			p.Sleep(time.Millisecond)
		}
		if over {
			return // PD has begun another merge
		}
		if err := r.cluster.DegradeLinks("merges", other, nemesis.LinkFault{Loss: 100}); err != nil {
			r.Fail("cut the links of store %d: %v", other, err)
		}
	})
	if err != nil {
		r.Fail("wait until region %d is frozen: %v", source.ID, err)
		return
	}
	r.do("merges", pdLeaderMax, func(p world.Proc) {
		if key := r.cluster.SplitKey(p, target.ID); key != nil {
			r.w.Go(cluster.SetupNode, "cut", func(p world.Proc) { _ = r.cluster.Split(p, key) })
		}
		_ = r.cluster.Merge(p, source.ID, target.ID)
	})
	why := r.writeTo([]nemesis.Region{source}, invariants.LongLog*int(r.knobs.logEntries)+1, harness.RecoverMax)
	r.advance(r.knobs.elections(invariants.CompactMax))
	forget()
	over = true
	r.cluster.RestoreLinks("merges")
	limit := settleMax + r.snapshotsTake()
	if why == "" {
		why = r.cluster.WaitQuiescent(limit)
	}
	if why != "" {
		r.violate(checkRollback, "store %d missed the rollback of a merge of region %d: %s", other, source.ID, why)
	}
}

// merge merges two regions and waits until the source is not frozen any more.
func (r *run) merge(source, target nemesis.Region) {
	r.do("merges", pdLeaderMax, func(p world.Proc) {
		_ = r.cluster.Merge(p, source.ID, target.ID) // it may be refused, or not answered
	})
	for end := r.w.Now().Add(r.knobs.elections(invariants.LeaderlessMax + 2*invariants.MergeMax)); r.cluster.Merging(source.ID) &&
		r.w.Now() < end; {
		r.advance(progressStep)
	}
}

// neighbours returns two adjacent regions on the same stores, and a store that leads neither, 0 for none. With apart
// there is such a store, and the regions have different leaders.
func (r *run) neighbours(apart bool) (a, b nemesis.Region, other world.NodeID, ok bool) {
	stores := func(g nemesis.Region) (all []world.NodeID) {
		for _, p := range g.Peers {
			all = append(all, p.Store)
		}
		slices.Sort(all)
		return all
	}
	regions := r.cluster.Regions()
	for i := 1; i < len(regions); i++ {
		a, b = regions[i-1], regions[i]
		on := stores(a)
		if a.Leader == 0 || b.Leader == 0 || !slices.Equal(on, stores(b)) || apart && a.Leader == b.Leader {
			continue
		}
		at := slices.IndexFunc(on, func(n world.NodeID) bool { return n != a.Leader && n != b.Leader })
		if at >= 0 {
			return a, b, on[at], true
		}
		if !apart {
			return a, b, 0, true
		}
	}
	return a, b, 0, false
}
