package simtest

import (
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/simrpc"
	clustersim "ordeal/cluster/sim"
	"ordeal/harness"
	"ordeal/internal/proto/region"
	"ordeal/nemesis"
	"ordeal/world"
)

const (
	// deadlineMin is the shortest deadline of a call. It expires before the request arrives.
	deadlineMin = 50 * time.Microsecond
	// deadlineDoublings is the number of short deadlines, each of which is twice the previous one.
	deadlineDoublings = 10
	// coldRandStream is the random stream that selects the cold region and its moment.
	coldRandStream = 0xc01d
	// coldSlack is how long after the end of a fault a region may still become cold.
	coldSlack = 20 * time.Millisecond
)

// clients applies the knobs that shape the workload's clients: their protocol, their deadlines, and
// the keys that they avoid. Patient clients that touch every key would repair or hide many mistakes
// of a store.
type clients struct {
	script
	// app is shared by all clients that use TiKV's protocol. It is nil until the first one starts.
	app *simrpc.App
	// cold is the region whose key range the workload no longer uses, or nil.
	cold *nemesis.Region
	// tooManyAttempts is true once a violation of checkAttempts has been reported.
	tooManyAttempts bool
	// keepsAddress is the same for checkAddresses.
	keepsAddress bool
}

// appOf returns the application that client i uses for TiKV's protocol, or nil if the client calls
// stores directly.
func (cs *clients) appOf(i int) *simrpc.App {
	if i < cs.cfg.Clients-cs.knobs.RPCClients {
		return nil
	}
	if cs.app == nil {
		// The application runs on the node of the last client.
		node := cluster.FirstClient + world.NodeID(cs.cfg.Clients-1)
		seed := harness.WorldSeed(cs.cfg.randSeed(), cs.cfg.SecondSeed)
		cs.app = cs.cluster.NewApp(node, seed, cs.knobs.RPCFaults, cs.handle.Stopped)
	}
	return cs.app
}

// habitsOf returns the habits of a client of the workload. They end with the faults.
func (cs *clients) habitsOf(p world.Proc) clustersim.Habits {
	// One in odds calls gets a short deadline. The odds differ between clients.
	odds := 0
	if cs.knobs.Impatience > 0 {
		odds = cs.knobs.Impatience << p.Rand().IntN(4)
	}
	return clustersim.Habits{
		Cold: func(key []byte) bool {
			return cs.cold != nil && !cs.handle.Stopped() && region.InRange(key, cs.cold.Start, cs.cold.End)
		},
		Deadline: func(asked time.Duration) (time.Duration, bool) {
			if odds == 0 || cs.handle.Stopped() || p.Rand().IntN(odds) > 0 {
				return asked, false
			}
			short := deadlineMin << p.Rand().IntN(deadlineDoublings)
			abandon := p.Rand().IntN(2) == 0
			return min(asked, short), abandon
		},
	}
}

// coolRegion makes the key range of a random region cold during a random fault, if the knob is set.
// The workload leaves the range in whatever state it is, until the final reads.
func (cs *clients) coolRegion() {
	if !cs.knobs.Cold || len(cs.plan.Schedule) == 0 {
		return
	}
	rng := cs.cfg.rand(coldRandStream)
	fault := cs.plan.Schedule[rng.IntN(len(cs.plan.Schedule))]
	delay := time.Duration(rng.Int64N(int64(fault.For + coldSlack)))
	cs.w.After(fault.At+delay, func() {
		// At least two regions must stay in use.
		if all := cs.cluster.Regions(); len(all) > 2 {
			cs.cold = &all[rng.IntN(len(all))]
		}
	})
}
