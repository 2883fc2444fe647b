package simtest

import (
	"context"
	"fmt"
	"math"
	"slices"

	"ordeal/harness"
	"ordeal/internal/engine"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// The measurement makes measuredWrites writes of measuredBytes bytes each, which is enough to
	// outweigh heartbeats and headers.
	measuredWrites, measuredBytes = 7, 32 << 10
	// diskSlack is the space that a disk may use without any data, for Raft logs and unflushed WAL
	// segments.
	diskSlack = 512 << 10
	// entryOverheadFactor is the space that the WAL needs per byte of the smallest Raft entries.
	entryOverheadFactor = 4
	// reclaimRounds is the number of chances that the stores get to free their space. A round may
	// coincide with a snapshot or a consistency check, whose view keeps old values alive.
	reclaimRounds = 20
)

// measureWrites records the disk usage and the network amplification of a healthy cluster.
func (r *run) measureWrites() {
	regions := r.cluster.Regions()
	if len(regions) == 0 {
		return
	}
	for _, d := range r.cluster.Disks() {
		used, live := d.Usage()
		r.recordCost(costDisk, float64(used)/float64(live+diskSlack), fmt.Sprintf("%d bytes on disk for %d bytes of data", used, live))
	}
	var sent []float64
	r.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		kv, key := r.cluster.KV(p, kvclient.Leader), r.cluster.FirstKey(regions[0])
		nodes := slices.Concat(r.cluster.Stores(), r.cluster.PDs())
		for i := range measuredWrites {
			_, before := r.trafficFrom(nodes...)
			if kv.Put(context.Background(), key, fmt.Sprintf("%*d", measuredBytes, i)) != nil {
				return
			}
			_, after := r.trafficFrom(nodes...)
			sent = append(sent, float64(after-before))
		}
	})
	if len(sent) == measuredWrites {
		of := fmt.Sprintf("writes of %d bytes to region %d", measuredBytes, regions[0].ID)
		r.recordCost(costSent, median(sent)/measuredBytes/float64(r.cfg.Replicas-1), of)
	}
}

// measureIdleDisks deletes the value that measureWrites has overwritten, and records the size of the
// stores' files once they have had the time to free its space. The deletion is repeated in each round,
// so the stores are not entirely idle.
func (r *run) measureIdleDisks() {
	regions := r.cluster.Regions()
	if len(regions) == 0 {
		return
	}
	// The first period may still be busy. The logs are compacted within it, too.
	round := r.knobs.Elections(2) + r.knobs.Ticks(2*r.knobs.Store.ReclaimTicks)
	least, of := math.Inf(1), ""
	for i := 0; i < reclaimRounds && least > costIdleDisk.bound; i++ {
		r.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
			// If the value stays, it counts as data.
			_ = r.cluster.KV(p, kvclient.Leader).Delete(context.Background(), r.cluster.FirstKey(regions[0]))
		})
		r.advance(round)
		if ratio, disk := r.largestIdleDisk(); ratio < least {
			least, of = ratio, disk
		}
	}
	r.recordCost(costIdleDisk, least, of)
}

// largestIdleDisk returns the highest value of costIdleDisk among the stores, and a description.
func (r *run) largestIdleDisk() (ratio float64, of string) {
	logs := uint64(len(r.cluster.Regions())) * r.knobs.Store.LogIdleBytes * entryOverheadFactor
	for _, d := range r.cluster.Disks() {
		files, pairs := d.Footprint()
		if one := float64(files) / float64(pairs+logs+engine.SimIdleBytes); one > ratio {
			ratio = one
			of = fmt.Sprintf("%d bytes in files for %d bytes of data", files, pairs)
		}
	}
	return ratio, of
}
