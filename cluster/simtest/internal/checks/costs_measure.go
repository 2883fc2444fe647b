package checks

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/engine"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// measuredWrites is the number of writes whose traffic is measured.
	measuredWrites = 7
	// measuredBytes is the size of each write, which is enough to outweigh heartbeats and headers.
	measuredBytes = 32 << 10
	// diskSlack is the space that a disk may use without any data, for Raft logs and unflushed WAL
	// segments.
	diskSlack = 512 << 10
	// entryOverheadFactor is the space that the WAL needs per byte of the smallest Raft entries.
	entryOverheadFactor = 4
	// reclaimRounds is the number of chances that the stores get to free their space. A round may
	// coincide with a snapshot or a consistency check, whose view keeps old values alive.
	reclaimRounds = 20
)

// measurementPatience is how long a measurement retries an operation. Even in a healthy cluster, a slow
// sync can outlast a short timeout. The few retries do not change a median.
const measurementPatience = 2 * time.Second

// backlogPatience is how long the first measured write is retried. After an overload, a leader may
// still be working through the requests that their clients have given up.
const backlogPatience = harness.RecoveryTimeout

// MeasureWrites records the disk usage and the network amplification of a healthy cluster.
func (cm *CostMeter) MeasureWrites() {
	regions := cm.Cluster.Regions()
	if len(regions) == 0 {
		return
	}
	for _, d := range cm.Cluster.Disks() {
		used, live := d.Usage()
		subject := fmt.Sprintf("%d bytes on disk for %d bytes of data", used, live)
		cm.RecordCost(CostDisk, float64(used)/float64(live+diskSlack), subject)
	}

	var sent []float64 // the bytes that all nodes have sent during each write
	cm.Do("costs", backlogPatience+harness.RecoveryTimeout, func(p world.Proc) {
		kv := cm.Cluster.KV(p, kvclient.Leader)
		key := cm.Cluster.FirstKey(regions[0])
		nodes := slices.Concat(cm.Cluster.Stores(), cm.Cluster.PDs())
		put := func() error { return kv.Put(context.Background(), key, fmt.Sprintf("%*d", measuredBytes, p.Now())) }
		patience := backlogPatience
		for range measuredWrites {
			// A move that outlasts the wait has stalled, and sends little.
			_ = state.RetryUntil(p, p.Now().Add(measurementPatience), cm.checkNoMove)
			_, before := cm.trafficFrom(nodes...)
			if err := state.RetryUntil(p, p.Now().Add(patience), put); err != nil {
				cm.CutShort("a write has failed: %v", err)
				return
			}
			_, after := cm.trafficFrom(nodes...)
			sent = append(sent, float64(after-before))
			patience = measurementPatience
		}
	})
	// A failed write voids the measurement. Availability is the subject of other checks.
	if len(sent) == measuredWrites {
		subject := fmt.Sprintf("writes of %d bytes to region %d", measuredBytes, regions[0].ID)
		followers := float64(cm.Config.Replicas - 1)
		cm.RecordCost(CostSent, median(sent)/measuredBytes/followers, subject)
	}
}

// checkNoMove returns an error if a region has an additional replica. Its snapshot and its entries would
// count as the cost of a write, and one move can span most of the measured writes.
func (cm *CostMeter) checkNoMove() error {
	for _, r := range cm.Cluster.Regions() {
		if len(r.Peers) > cm.Config.Replicas {
			return fmt.Errorf("region %d has %d replicas", r.ID, len(r.Peers))
		}
	}
	return nil
}

// MeasureIdleDisks deletes the value that MeasureWrites has overwritten, and records the size of
// the stores' files once they have had the time to free its space. The deletion is repeated in each
// round, so the stores are not entirely idle.
func (cm *CostMeter) MeasureIdleDisks() {
	regions := cm.Cluster.Regions()
	if len(regions) == 0 {
		return
	}
	// The first period may still be busy. The logs are compacted within it, too.
	round := cm.Knobs.Elections(2) + cm.Knobs.Ticks(2*cm.Knobs.Store.ReclaimTicks)
	least := math.Inf(1)
	subject := ""
	for i := 0; i < reclaimRounds && least > CostIdleDisk.Bound; i++ {
		cm.Do("costs", harness.RecoveryTimeout, func(p world.Proc) {
			kv := cm.Cluster.KV(p, kvclient.Leader)
			// If the value stays, it counts as data.
			_ = kv.Delete(context.Background(), cm.Cluster.FirstKey(regions[0]))
		})
		cm.Advance(round)
		if ratio, disk := cm.largestIdleDisk(); ratio < least {
			least = ratio
			subject = disk
		}
	}
	cm.RecordCost(CostIdleDisk, least, subject)
}

// largestIdleDisk returns the highest value of CostIdleDisk among the stores, and a description.
func (cm *CostMeter) largestIdleDisk() (largest float64, subject string) {
	// Allow each store an idle Raft log for every region.
	logs := uint64(len(cm.Cluster.Regions())) * cm.Knobs.Store.LogIdleBytes * entryOverheadFactor
	for _, d := range cm.Cluster.Disks() {
		files, pairs := d.Footprint()
		ratio := float64(files) / float64(pairs+logs+engine.SimIdleBytes)
		if ratio > largest {
			largest = ratio
			subject = fmt.Sprintf("%d bytes in files for %d bytes of data", files, pairs)
		}
	}
	return largest, subject
}
