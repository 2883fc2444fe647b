package simtest

import (
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/event"
	"ordeal/world"
)

// This file implements the knobs that take effect when the cluster starts.

// snapshotRefusalsMax is the number of consecutive snapshot attempts that may fail for a region. An idle
// region makes one attempt per heartbeat.
const snapshotRefusalsMax = 12

// start bootstraps the cluster, under the faults of the plan's start.
func (r *run) start() error {
	defer r.Handle.EndStartFaults()
	return r.Cluster.Start()
}

// conditions returns harness.Summary.Conditions.
func (r *run) conditions() (all []string) {
	k := &r.Knobs
	add := func(applies bool, condition string) {
		if applies {
			all = append(all, condition)
		}
	}
	add(k.Disk.Stall > 0, "syncs that stall at times")
	add(k.Store.ClockDrift > 0, "drifting clocks")
	add(k.RPCFaults.BreakEvery > 0, "streams of clients that break or stall")
	add(k.Impatience > 0, "calls with short deadlines")
	add(k.LateSnapshots, "snapshots that fail at first")
	return all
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
