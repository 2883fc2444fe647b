package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// recovery measures a cluster's activity from the end of the faults until it is quiescent.
type recovery struct {
	// The wait field is the time that clients took to finish their operations, plus the duration of
	// the probe's slowest step. The served field is the time at which the probe ended.
	wait   time.Duration
	served world.Time
	// hasData marks the initialized peers, and snapshots counts the snapshots that such peers
	// applied.
	hasData   map[peerKey]bool
	snapshots tally[peerKey]
	// reversals counts splits and merges by boundary key. seen holds the region versions that were
	// already counted.
	reversals tally[string]
	seen      map[[2]uint64]bool
}

// tally counts occurrences by key, and tracks the first key to reach the highest count.
type tally[K comparable] struct {
	counts   map[K]int
	top      K
	topCount int
}

func (t *tally[K]) add(k K) {
	if t.counts == nil {
		t.counts = map[K]int{}
	}
	if t.counts[k]++; t.counts[k] > t.topCount {
		t.top, t.topCount = k, t.counts[k]
	}
}

// watchRecovery starts measuring recovery. All faults must have ended.
func (r *run) watchRecovery() *recovery {
	c, bus := &recovery{hasData: map[peerKey]bool{}, seen: map[[2]uint64]bool{}}, r.observer.stores
	for _, p := range r.cluster.Peers(nil) {
		c.hasData[peerKey{p.Store, p.Region.GetId()}] = p.Initialized
	}
	bus.PeerCreated.On(func(e event.PeerCreated) { delete(c.hasData, peerKey{e.Store, e.Region}) })
	bus.SnapshotApplied.On(func(e event.SnapshotApplied) {
		p := peerKey{e.Store, e.Region.GetId()}
		if c.hasData[p] {
			c.snapshots.add(p)
		}
		c.hasData[p] = true
	})
	first := func(region, version uint64) bool { // every replica reports the same change
		seen := c.seen[[2]uint64{region, version}]
		c.seen[[2]uint64{region, version}] = true
		return !seen
	}
	bus.Split.On(func(e event.Split) {
		if first(e.Parts[0].GetId(), e.Parts[0].GetRegionEpoch().GetVersion()) {
			for _, part := range e.Parts[1:] {
				c.reversals.add(string(part.GetStartKey()))
			}
		}
	})
	bus.MergeCommitted.On(func(e event.MergeCommitted) {
		border := e.Source.GetStartKey()
		if string(border) == string(e.Region.GetStartKey()) {
			border = e.Source.GetEndKey()
		}
		if first(e.Region.GetId(), e.Region.GetRegionEpoch().GetVersion()) {
			c.reversals.add(string(border))
		}
	})
	return c
}

// measureRecovery records the costs of recovery. The cluster must be quiescent.
func (r *run) measureRecovery(c *recovery) {
	r.recordCost(costReversals, float64(c.reversals.topCount), fmt.Sprintf("key %q", c.reversals.top))
	r.recordCost(costSnapshots, float64(c.snapshots.topCount), fmt.Sprintf("region %d on store %d", c.snapshots.top.region, c.snapshots.top.store))
	r.recordCost(costServe, c.wait.Seconds(), "the cluster")
	r.recordCost(costQuiesce, max(0, r.w.Now().Sub(c.served)-r.snapshotTime()).Seconds(), "the cluster")
}

const (
	// The measurement makes measuredWrites writes of measuredBytes bytes each, which is enough to
	// outweigh heartbeats and headers.
	measuredWrites, measuredBytes = 7, 32 << 10
	// diskSlack is the space that a disk may use without any data, for Raft logs and unflushed WAL
	// segments.
	diskSlack = 512 << 10
)

// measureDisks records the highest space amplification of any disk.
func (r *run) measureDisks(c *Cost) {
	most, whose := 0.0, ""
	for _, d := range r.cluster.Disks() {
		if used, live := d.Usage(); float64(used)/float64(live+diskSlack) > most {
			most, whose = float64(used)/float64(live+diskSlack), fmt.Sprintf("%d bytes on disk for %d bytes of data", used, live)
		}
	}
	r.recordCost(c, most, whose)
}

// measureWrites records the disk usage, and the write and network amplification of a healthy
// cluster.
func (r *run) measureWrites() {
	regions, disks := r.cluster.Regions(), r.cluster.Disks()
	if len(regions) == 0 {
		return
	}
	r.measureDisks(costDisk)
	totals := func() (sent, written uint64) {
		for _, d := range disks {
			written += d.BytesWritten()
		}
		_, sent = r.trafficFrom(slices.Concat(r.cluster.Stores(), r.cluster.PDs())...)
		return sent, written
	}
	var sent, committed []float64
	r.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		kv, key := r.cluster.KV(p, kvclient.Leader), r.cluster.FirstKey(regions[0])
		for i := range measuredWrites {
			sentBefore, writtenBefore := totals()
			if kv.Put(context.Background(), key, fmt.Sprintf("%*d", measuredBytes, i)) != nil {
				return
			}
			s, w := totals()
			sent, committed = append(sent, float64(s-sentBefore)), append(committed, float64(w-writtenBefore))
		}
	})
	if len(sent) == measuredWrites {
		of := fmt.Sprintf("writes of %d bytes to region %d", measuredBytes, regions[0].ID)
		r.recordCost(costWritten, median(committed)/measuredBytes/float64(r.cfg.Replicas), of)
		r.recordCost(costSent, median(sent)/measuredBytes/float64(r.cfg.Replicas-1), of)
	}
}
