package simtest

import (
	"context"
	"fmt"
	"slices"

	"ordeal/harness"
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
