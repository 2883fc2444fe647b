package checks

import (
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/simrpc"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness/runs"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// deadlineMin is the shortest deadline of a call. It expires before the request arrives.
	deadlineMin = 50 * time.Microsecond
	// deadlineDoublings is the number of short deadlines, each of which is twice the previous one.
	deadlineDoublings = 10
	// coldRandStream is the random stream that selects the cold region and its time.
	coldRandStream = 0xc01d
	// coldSlack is how long after the end of a fault a region may still become cold.
	coldSlack = 20 * time.Millisecond
)

// Clients applies the knobs that shape the workload's clients: their protocol, their deadlines, and
// the keys that they avoid. Patient clients that touch every key would repair or hide many mistakes
// of a store.
type Clients struct {
	state.Script
	// app is shared by all clients that use TiKV's protocol. It is nil until the first one starts.
	app *simrpc.App
	// Cold is the region whose key range the workload no longer uses, or nil.
	Cold *target.Region
	// tooManyAttempts is true once a violation of checkAttempts has been reported.
	tooManyAttempts bool
	// keepsAddress is true once a violation of checkAddresses has been reported.
	keepsAddress bool
}

// AppOf returns the application that client i uses for TiKV's protocol, or nil if the client calls
// stores directly.
func (cs *Clients) AppOf(i int) *simrpc.App {
	if i < cs.Config.Clients-cs.Knobs.RPCClients {
		return nil
	}
	if cs.app == nil {
		// The application runs on the node of the last client.
		node := cluster.FirstClient + world.NodeID(cs.Config.Clients-1)
		seed := runs.WorldSeed(cs.Config.RandSeed(), cs.Config.SecondSeed)
		cs.app = cs.Cluster.NewApp(node, seed, cs.Knobs.RPCFaults, cs.Handle.Stopped)
	}
	return cs.app
}

// HabitsOf returns the habits of a client of the workload. They end with the faults.
func (cs *Clients) HabitsOf(p world.Proc) clustersim.Habits {
	// One in odds calls gets a short deadline. The odds differ between clients.
	odds := 0
	if cs.Knobs.Impatience > 0 {
		odds = cs.Knobs.Impatience << p.Rand().IntN(4)
	}
	return clustersim.Habits{
		Cold: func(key []byte) bool {
			return cs.Cold != nil && !cs.Handle.FaultsEnded() && region.InRange(key, cs.Cold.Start, cs.Cold.End)
		},
		Deadline: func(asked time.Duration) (time.Duration, bool) {
			if odds == 0 || cs.Handle.Stopped() || p.Rand().IntN(odds) > 0 {
				return asked, false
			}
			short := deadlineMin << p.Rand().IntN(deadlineDoublings)
			abandon := p.Rand().IntN(2) == 0
			return min(asked, short), abandon
		},
	}
}

// CoolRegion makes the key range of a random region cold during a random fault, if the knob is set.
// The workload leaves the range in whatever state it is, until the faults have ended.
func (cs *Clients) CoolRegion() {
	faults := cs.Plan.Schedule.WithoutMessageFaults()
	if !cs.Knobs.Cold || len(faults) == 0 {
		return
	}
	rng := cs.Config.Rand(coldRandStream)
	fault := faults[rng.IntN(len(faults))]
	delay := time.Duration(rng.Int64N(int64(fault.For + coldSlack)))
	cs.World.After(fault.At+delay, func() {
		// At least two regions must stay in use.
		if all := cs.Cluster.Regions(); len(all) > 2 {
			cs.Cold = &all[rng.IntN(len(all))]
		}
	})
}

var checkAddresses = state.NewCheck("client keeps an outdated address",
	"A client whose calls to a store keep failing asks PD for the store's address again.")

// outdatedCallsMax is the number of calls that a client may send to a former address of a store
// without trying to look the store up. It is far more than a client needs to notice.
const outdatedCallsMax = 32

// CheckOutdatedCalls is called after each call of a client to a store's former address. calls
// counts them since the client last tried to look the store up. Only the first violation is
// reported.
func (cs *Clients) CheckOutdatedCalls(store world.NodeID, calls int) {
	cs.CountChecks(checkAddresses, 1)
	if calls <= outdatedCallsMax || cs.keepsAddress {
		return
	}
	cs.keepsAddress = true
	cs.Violate(checkAddresses, "a client has sent %d calls to a former address of %s, "+
		"and has not asked PD for the current one", calls, phrase.Store(store))
}

var checkAttempts = state.NewCheck("client retries without backoff",
	"An operation makes no more attempts than its backoff allows.")

// CheckAttemptCount checks that a client operation made no more attempts than its backoff allows.
// Only the first violation is reported.
func (cs *Clients) CheckAttemptCount(op kvclient.OpStats) {
	cs.CountChecks(checkAttempts, 1)
	limit := cs.Knobs.Client.TriesMax(op.Parts, op.Took)
	if op.Attempts <= limit || cs.tooManyAttempts {
		return
	}
	cs.tooManyAttempts = true
	cs.Violate(checkAttempts, "a client operation made %d attempts in %v for %d regions; its backoff allows %d",
		op.Attempts, op.Took, op.Parts, limit)
}
