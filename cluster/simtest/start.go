package simtest

import (
	"time"

	"ordeal/cluster/simtest/internal/state"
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
	if r.Knobs.StartLoss == 0 {
		return r.Cluster.Start()
	}

	// The loss ends after startLossMax or with the bootstrap, whichever comes first.
	started := false
	lossy := r.Knobs.Net
	lossy.Loss = max(lossy.Loss, r.Knobs.StartLoss)
	r.World.SetNet(lossy)
	r.World.After(startLossMax, func() {
		if !started {
			r.World.SetNet(r.Knobs.Net)
		}
	})
	err := r.Cluster.Start()
	started = true
	r.World.SetNet(r.Knobs.Net)
	return err
}

// delaySnapshots makes stores generate snapshots in the middle of a step, if the knob is set.
//
// A leader generates a snapshot at the start of a step when a follower needs one. If that attempt
// fails, the leader retries with the next entry. The retry may happen in the middle of a step,
// after the leader has applied entries whose writes have not reached the disk. This function forces
// such a retry.
func (r *run) delaySnapshots() error {
	if !r.Knobs.LateSnapshots {
		return nil
	}
	applied := map[state.PeerKey]world.Time{} // time of the last apply, which identifies the step
	r.Observer.Stores.Applied.On(func(e event.Applied) {
		applied[state.PeerKey{Store: e.Store, Region: e.Region}] = r.World.Now()
	})
	// tries counts the consecutive refusals for each peer.
	tries := map[state.PeerKey]int{}
	return r.Cluster.RefuseSnapshots(func(on world.NodeID, region uint64) bool {
		p := state.PeerKey{Store: on, Region: region}
		if applied[p] == r.World.Now() || tries[p] >= snapshotRefusalsMax {
			tries[p] = 0
			return false
		}
		tries[p]++
		return true
	})
}
