package checks

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/engine"
	"ordeal/internal/event"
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
)

// measurementPatience is how long a measurement retries an operation. Even in a healthy cluster, a
// slow sync can outlast a short timeout. The few retries do not change a median.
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
		key := cm.ScratchKey(regions[0])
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

// checkNoMove returns an error if a region has an additional replica. Its snapshot and its entries
// would count as the cost of a write, and one move can span most of the measured writes.
func (cm *CostMeter) checkNoMove() error {
	for _, r := range cm.Cluster.Regions() {
		if len(r.Peers) > cm.Config.Replicas {
			return fmt.Errorf("region %d has %d replicas", r.ID, len(r.Peers))
		}
	}
	return nil
}

// smallOps is the number of puts and gets that are measured.
const smallOps = 21

// MeasureSmallOps records the requests that a put and a get take in a healthy cluster, for a client
// with a warm region cache. No other measurement reveals a cache that is ineffective.
func (cm *CostMeter) MeasureSmallOps() {
	regions := cm.Cluster.Regions()
	var calls []float64
	cm.Do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		kv := cm.Cluster.KV(p, kvclient.Leader)
		// The first pass over the regions warms the cache, and is not measured.
		for i := range len(regions) + smallOps {
			key := cm.ScratchKey(regions[i%len(regions)])
			before, _ := cm.trafficFrom(cluster.SetupNode)
			putAndGet := func() error {
				if err := kv.Put(context.Background(), key, state.UniqueValue(p)); err != nil {
					return err
				}
				_, err := kv.Get(context.Background(), key)
				return err
			}
			if err := state.RetryUntil(p, p.Now().Add(measurementPatience), putAndGet); err != nil {
				cm.CutShort("a write or a read has failed: %v", err)
				return
			}
			after, _ := cm.trafficFrom(cluster.SetupNode)
			if i >= len(regions) {
				calls = append(calls, float64(after-before)/2) // the mean of the put and the get
			}
		}
	})
	if len(calls) == smallOps {
		cm.RecordCost(CostCalls, median(calls), "a client with a warm region cache")
	}
}

// MeasureTimestamps records how often PD commits while serving timestamps a few milliseconds apart.
// It uses the cheaper of two rounds.
func (cm *CostMeter) MeasureTimestamps() {
	const (
		timestamps = 20
		apart      = 5 * time.Millisecond
		rounds     = 2
	)
	var commits []uint64 // the commits of all members in each round
	var saves uint64     // the commits of watermarks, which follow a timer
	event.On(&cm.Observer.Members.KeyWritten, func(e event.KeyWritten) {
		if bytes.Equal(e.Key, engine.WatermarksKey()) {
			saves++
		}
	})
	cm.Do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		cl := cm.Cluster.Client(p)
		for range rounds {
			before := cm.writesOfPD() - saves
			for range timestamps {
				_, _ = cl.Timestamp() // a failure adds no cost
				p.Sleep(apart)
			}
			commits = append(commits, cm.writesOfPD()-saves-before)
		}
	})
	if len(commits) == rounds {
		perMember := float64(slices.Min(commits)) / float64(len(cm.Cluster.PDs()))
		cm.RecordCost(CostTSO, perMember, "one client")
	}
}

// writesOfPD returns the number of commits of PD's members, without the probes of their disks.
func (cm *CostMeter) writesOfPD() uint64 {
	members := cm.Cluster.PDs()
	return cm.commits(members) - cm.Cluster.DiskProbes(members)
}

// median returns the median of the values. Unlike the mean, the median is unaffected by a few
// operations that a snapshot or an election has delayed.
// It sorts values, which must not be empty.
func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
