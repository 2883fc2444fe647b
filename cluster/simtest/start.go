package simtest

import (
	"time"

	"ordeal/internal/event"
	"ordeal/world"
)

// This file implements the knobs that take effect when the cluster starts.

const (
	// startLossMax is how long the network may be lossy during the bootstrap.
	startLossMax = 2 * time.Second
	// snapshotRefusalsMax is the number of consecutive snapshot attempts that may fail for a
	// region. An idle region makes one attempt per heartbeat.
	snapshotRefusalsMax = 12
)

// start bootstraps the cluster, on a lossy network if the knob is set.
func (r *run) start() error {
	if r.knobs.StartLoss == 0 {
		return r.cluster.Start()
	}

	// The loss ends after startLossMax or with the bootstrap, whichever comes first.
	started := false
	lossy := r.knobs.Net
	lossy.Loss = max(lossy.Loss, r.knobs.StartLoss)
	r.w.SetNet(lossy)
	r.w.After(startLossMax, func() {
		if !started {
			r.w.SetNet(r.knobs.Net)
		}
	})
	err := r.cluster.Start()
	started = true
	r.w.SetNet(r.knobs.Net)
	return err
}

// peerKey identifies a peer by its store and region.
type peerKey struct {
	store  world.NodeID
	region uint64
}

// delaySnapshots makes stores generate snapshots in the middle of a step, if the knob is set.
//
// A leader generates a snapshot at the start of a step when a follower needs one. If that attempt
// fails, the leader retries with the next entry. The retry may happen in the middle of a step,
// after the leader has applied entries whose writes have not reached the disk. This function forces
// such a retry.
func (r *run) delaySnapshots() error {
	if !r.knobs.LateSnapshots {
		return nil
	}
	applied := map[peerKey]world.Time{} // time of the last apply, which identifies the step
	r.observer.stores.Applied.On(func(e event.Applied) {
		applied[peerKey{store: e.Store, region: e.Region}] = r.w.Now()
	})
	// tries counts the consecutive refusals for each peer.
	tries := map[peerKey]int{}
	return r.cluster.RefuseSnapshots(func(on world.NodeID, region uint64) bool {
		p := peerKey{store: on, region: region}
		if applied[p] == r.w.Now() || tries[p] >= snapshotRefusalsMax {
			tries[p] = 0
			return false
		}
		tries[p]++
		return true
	})
}
