package simtest

import (
	"time"

	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simrpc"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

// This file implements the knobs that are not settings of the cluster or the simulator.

const (
	// startLossMax is how long the network may be lossy during the bootstrap.
	startLossMax = 2 * time.Second
	// deadlineMin is the shortest deadline of a call. It expires before the request arrives.
	deadlineMin = 50 * time.Microsecond
	// snapshotRefusalsMax is the number of consecutive snapshot attempts that may fail for a region. An idle
	// region makes one attempt per heartbeat.
	snapshotRefusalsMax = 12
)

// start bootstraps the cluster, on a lossy network if the knob is set.
func (r *run) start() error {
	if r.knobs.StartLoss == 0 {
		return r.cluster.Start()
	}
	lossy, started := r.knobs.Net, false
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

// appOf returns the application that client i uses for TiKV's protocol, or nil if the client calls
// stores directly.
func (r *run) appOf(i int) *simrpc.App {
	if i < r.cfg.Clients-r.knobs.RPCClients {
		return nil
	}
	if r.app == nil {
		r.app = r.cluster.NewApp(cluster.FirstClient+world.NodeID(r.cfg.Clients-1),
			harness.WorldSeed(r.cfg.randSeed(), r.cfg.SecondSeed), r.knobs.RPCFaults, r.Stopped)
	}
	return r.app
}

// habitsOf returns the habits of a client of the workload. They end with the faults.
func (r *run) habitsOf(p world.Proc) clustersim.Habits {
	odds := 0
	if r.knobs.Impatience > 0 {
		odds = r.knobs.Impatience << p.Rand().IntN(4)
	}
	return clustersim.Habits{
		Cold: func(key []byte) bool {
			return r.cold != nil && !r.Stopped() && region.InRange(key, r.cold.Start, r.cold.End)
		},
		Deadline: func(asked time.Duration) (time.Duration, bool) {
			if odds == 0 || r.Stopped() || p.Rand().IntN(odds) > 0 {
				return asked, false
			}
			return min(asked, deadlineMin<<p.Rand().IntN(10)), p.Rand().IntN(2) == 0
		},
	}
}

// coolRegion makes the key range of a random region cold during a random fault, if the knob is set.
// The workload leaves the range in whatever state it is, until the final reads.
func (r *run) coolRegion() {
	if !r.knobs.Cold || len(r.Schedule) == 0 {
		return
	}
	rng := r.cfg.rand(0xc01d)
	fault := r.Schedule[rng.IntN(len(r.Schedule))]
	r.w.After(fault.At+time.Duration(rng.Int64N(int64(fault.For+20*ms))), func() {
		if all := r.cluster.Regions(); len(all) > 2 {
			r.cold = &all[rng.IntN(len(all))]
		}
	})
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
	r.observer.stores.Applied.On(func(e event.Applied) { applied[peerKey{e.Store, e.Region}] = r.w.Now() })
	tries := map[peerKey]int{}
	return r.cluster.RefuseSnapshots(func(on world.NodeID, region uint64) bool {
		p := peerKey{on, region}
		if applied[p] == r.w.Now() || tries[p] >= snapshotRefusalsMax {
			tries[p] = 0
			return false
		}
		tries[p]++
		return true
	})
}
