package nemesis

import (
	"math/rand/v2"
	"slices"
	"sync/atomic" //tidy:sync the actions of a real system run in parallel
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

const (
	// contentionPeriodScales is the number of powers of two from which the number of periods with
	// different faults is chosen.
	contentionPeriodScales = 5
	// rareFaultOdds applies to most faults, which occur in one of that many periods.
	rareFaultOdds = 6
	// contentionSyncDelay is the extra latency of a slow disk.
	contentionSyncDelay = 30 * time.Millisecond
	// contentionReplayPercent is the share of a store's messages that an old message accompanies.
	contentionReplayPercent = 30
)

// periodFaults lists the faults of a period. Each occurs in one of odds periods, and affects the replica
// of the region r on the store n.
var periodFaults = []struct {
	odds   int
	inject func(a *Administrator, r target.Region, n world.NodeID)
}{
	{odds: 1, inject: delayLogTo},
	{odds: 1, inject: func(a *Administrator, _ target.Region, n world.NodeID) {
		if has[target.Messages](a.target) { // only a simulated network knows its old messages
			a.Do(netFault{Nodes: Store(n), LinkFault: world.LinkFault{Replay: contentionReplayPercent}})
		}
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, _ world.NodeID) {
		a.Do(garbleFault{Pick: a.Rand.Uint64N(ordinalLimit)})
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, r target.Region, _ world.NodeID) {
		a.Do(heldMessages{What: target.HeldSnapshot, Region: r.ID})
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, n world.NodeID) {
		if _, points := SplitPoints(failpointsOf(a.target)); len(points) > 0 {
			a.Do(ErrorsAt(xrand.Pick(a.Rand, points...), n))
		}
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, n world.NodeID) {
		a.Do(PowerLoss(a.target, n)).Heal(a.Proc)
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, n world.NodeID) { a.Do(Isolation(a.target, n)) }},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, n world.NodeID) {
		a.Do(DiskFaultOn(n, world.DiskFault{Slow: contentionSyncDelay}))
	}},
}

// planPeriods returns the faults of a random number of periods. Each period ends the faults of the
// previous one, even if the step omits its own.
func (c *contention) planPeriods(rng *rand.Rand) (plan []plannedAction) {
	for range 1 << rng.IntN(contentionPeriodScales) {
		at := c.randomTime(rng)
		plan = append(plan, plannedAction{at: at, beginsPeriod: true})
		for _, f := range periodFaults {
			if !xrand.OneIn(rng, f.odds) {
				continue
			}
			plan = append(plan, plannedAction{at: at, perform: func(a *Administrator) {
				if r, n := randomReplica(a.Rand, c.regionsIn(c.start, c.end)); n != 0 {
					f.inject(a, r, n)
				}
			}})
		}
	}
	return plan
}

// randomReplica returns one of the regions, and the store of one of its replicas. The store is 0 if there
// is none.
func randomReplica(rng *rand.Rand, regions []target.Region) (target.Region, world.NodeID) {
	regions = filter(regions, func(r target.Region) bool { return len(r.Peers) > 0 })
	if len(regions) == 0 {
		return target.Region{}, 0
	}
	r := xrand.Pick(rng, regions...)
	return r, xrand.Pick(rng, r.Stores()...)
}

// delayFollower makes a random follower of the step's regions lag.
func (c *contention) delayFollower(a *Administrator) {
	if r, _ := randomReplica(a.Rand, c.regionsIn(c.start, c.end)); len(r.Followers()) > 0 {
		delayLogTo(a, r, xrand.Pick(a.Rand, r.Followers()...))
	}
}

// delayLog calls delayLogTo for a random replica of the regions, if there is one.
func delayLog(a *Administrator, regions []target.Region) {
	if r, n := randomReplica(a.Rand, regions); n != 0 {
		delayLogTo(a, r, n)
	}
}

// lagDivisor divides an election time to give the delay of a store that lags as a whole.
const lagDivisor = 3

// delayLogTo holds back the log of a region from a store. For the leader's store, it holds back the log from
// all followers, so that proposals accumulate. If the target cannot hold single messages, all messages to
// the store arrive late instead.
func delayLogTo(a *Administrator, r target.Region, n world.NodeID) {
	switch {
	case !has[target.Messages](a.target):
		a.Do(slowLinks{From: everyStore, Nodes: Store(n), By: (a.Election / lagDivisor).Truncate(time.Millisecond)})
	case n == r.Leader:
		a.Do(heldMessages{What: target.HeldLog, Region: r.ID})
	default:
		a.Do(heldMessages{What: target.HeldLog, Region: r.ID, To: uint64(n)})
	}
}

// competingOperations lists the requests of a faultContender.
var competingOperations = []Operation{
	TransferOperation, TransferOperation, SplitOperation, MergeOutOperation, MergeInOperation,
	addLearnerOperation, RemoveOperation, replaceOperation, DemoteOperation,
}

// competingRequestsMax bounds the requests of a faultContender that are in progress. Each may start a
// process, and waits for the list of shards.
const competingRequestsMax = 4

// faultContender is the Contender for any target. It requests only valid changes.
type faultContender struct {
	// start and end bound the range of the regions.
	start, end []byte
	// requests counts the requests in progress.
	requests atomic.Int32
}

// Request implements Contender.
func (c *faultContender) Request(a *Administrator, preferred ...uint64) {
	defer c.requests.Add(-1)
	if c.requests.Add(1) > competingRequestsMax {
		return
	}
	regions := a.regionsIn(c.start, c.end)
	if some := filter(regions, func(r target.Region) bool { return slices.Contains(preferred, r.ID) }); len(some) > 0 {
		regions = some
	}
	r, victim := randomReplica(a.Rand, regions)
	if victim == 0 {
		return
	}
	a.Victim = victim
	for _, i := range a.Rand.Perm(len(competingOperations)) {
		if a.Perform(competingOperations[i], r.Start).Skipped == "" {
			return
		}
	}
}

// Finish implements Contender. Healing ends whatever the faults have begun.
func (*faultContender) Finish(world.Proc) (done bool) { return true }
