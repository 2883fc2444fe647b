package simtest

import (
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// slowLeaderDisk is how much longer an fsync of a leader takes whose region is merged.
	slowLeaderDisk = 200 * time.Millisecond
	// slowLeaderLead is how long a write has been under way then: the followers have it, and the leader's disk does not.
	slowLeaderLead = 20 * time.Millisecond
)

// mergeWithSlowDisk merges a region whose followers have an entry that its leader could still lose. The merge must not
// count on that entry, which the invariants know from the disks.
func (r *run) mergeWithSlowDisk() {
	source, target, _, ok := r.neighbours(false)
	if !ok || r.writeTo([]nemesis.Region{source}, 1, harness.RecoverMax) != "" { // it may have been asleep
		return
	}
	if err := r.cluster.InjectDiskFault(source.Leader, nemesis.DiskFault{Slow: slowLeaderDisk}); err != nil {
		r.Fail("slow the disk of store %d down: %v", source.Leader, err)
		return
	}
	writing := true
	r.w.Go(cluster.ProbeNode, "writer", func(p world.Proc) {
		defer func() { writing = false }()
		// The region may be frozen meanwhile. What comes of the write is for the next phases to see.
		_ = putUntilAnswered(p, r.cluster.KV(p, kvclient.Leader), r.cluster.FirstKey(source), p.Now().Add(harness.RecoverMax))
	})
	r.advance(slowLeaderLead)
	r.merge(source, target)
	r.cluster.HealDisks()
	r.Await(func() bool { return writing }, harness.RecoverMax+drainMax)
}
