package steps

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/region"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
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

// contentionFault injects a fault into one of the peers or its store. peers is not empty.
type contentionFault func(c *contention, sc state.Script, rng *rand.Rand, peers []event.Peer)

// periodFaults lists the faults of a period. Each occurs in one of odds periods.
var periodFaults = []struct {
	odds   int
	inject contentionFault
}{
	{odds: 1, inject: (*contention).delayLog},
	{odds: 1, inject: (*contention).replayMessages},
	{odds: rareFaultOdds, inject: (*contention).garbleMessages},
	{odds: rareFaultOdds, inject: (*contention).delaySnapshot},
	{odds: rareFaultOdds, inject: (*contention).failAtFailpoint},
	{odds: rareFaultOdds, inject: onStore(state.Script.PowerCycle)},
	{odds: rareFaultOdds, inject: onStore(func(sc state.Script, n world.NodeID) { sc.Partition(n, sc.Cluster.Stores()...) })},
	{odds: rareFaultOdds, inject: onStore(func(sc state.Script, n world.NodeID) { sc.SlowDisk(n, contentionSyncDelay) })},
}

// onStore returns the fault that applies a primitive to the store of a random peer.
func onStore(inject func(state.Script, world.NodeID)) contentionFault {
	return func(_ *contention, sc state.Script, rng *rand.Rand, peers []event.Peer) {
		inject(sc, xrand.Pick(rng, peers...).Store)
	}
}

// planPeriods returns the faults of a random number of periods. Each period ends the faults of the
// previous one, even if the step omits its own.
func (c *contention) planPeriods(rng *rand.Rand) (plan []plannedAction) {
	for range 1 << rng.IntN(contentionPeriodScales) {
		at := c.randomTime(rng)
		c.World.After(at, c.heal)
		for _, f := range periodFaults {
			if xrand.OneIn(rng, f.odds) {
				plan = append(plan, plannedAction{at: at, perform: c.onPeers(f.inject, anyPeer)})
			}
		}
	}
	return plan
}

// anyPeer matches every peer.
func anyPeer(event.Peer) bool { return true }

// onPeers returns the action that injects a fault into the peers that match at its time, if there are
// any.
func (c *contention) onPeers(inject contentionFault, matches func(event.Peer) bool) contentionAction {
	return func(sc state.Script, rng *rand.Rand) {
		if peers := xslices.Filter(c.admin.Peers(), matches); len(peers) > 0 && !c.ended {
			inject(c, sc, rng, peers)
		}
	}
}

// delayLog holds back the log from one of peers. For a leader, it holds back the log from all
// followers, so that proposals accumulate.
func (c *contention) delayLog(sc state.Script, rng *rand.Rand, peers []event.Peer) {
	laggard := xrand.Pick(rng, peers...)
	held := nemesis.MessageSelector{Kind: nemesis.HeldLog, Region: laggard.Region.GetId()}
	receivers := phrase.Format("all followers")
	if !laggard.Leader {
		held.Store = laggard.Store
		receivers = phrase.Store(laggard.Store)
	}
	if sc.Act("delay-messages", "holds back the log of %s from %s", phrase.Region(held.Region), receivers) {
		c.hasFaults = true
		c.Cluster.HoldMessages(held)
	}
}

// delaySnapshot holds back the next snapshot of a region.
func (c *contention) delaySnapshot(sc state.Script, rng *rand.Rand, peers []event.Peer) {
	id := xrand.Pick(rng, peers...).Region.GetId()
	if sc.Act("delay-messages", "holds back the next snapshot of %s", phrase.Region(id)) {
		c.hasFaults = true
		c.Cluster.HoldMessages(nemesis.MessageSelector{Kind: nemesis.HeldSnapshot, Region: id})
	}
}

// replayMessages makes old messages of a store arrive again.
func (c *contention) replayMessages(sc state.Script, rng *rand.Rand, peers []event.Peer) {
	store := xrand.Pick(rng, peers...).Store
	if sc.Act("net", "replays old messages on the links of %s", phrase.Store(store)) {
		c.hasFaults = true
		err := c.Cluster.DegradeLinks(ContentionName, store, nemesis.LinkFault{Replay: contentionReplayPercent})
		c.Must(err, "replay messages")
	}
}

// garbleMessages damages and misdirects some messages between all stores.
func (c *contention) garbleMessages(sc state.Script, rng *rand.Rand, _ []event.Peer) {
	if sc.Act("net", "corrupts snapshot chunks, and sends copies of messages to wrong stores") {
		c.hasFaults = true
		c.Cluster.GarbleMessages(rng)
	}
}

// failAtFailpoint makes an operation of a store return errors.
func (c *contention) failAtFailpoint(sc state.Script, rng *rand.Rand, peers []event.Peer) {
	point := xrand.Pick(rng, c.FaultOptions.ErrorPoints...)
	store := xrand.Pick(rng, peers...).Store
	if sc.Act("crash-at", "makes the failpoint %s return errors on %s", point, phrase.Store(store)) {
		c.hasFaults = true
		c.Must(c.Cluster.Arm(point, store, nemesis.Act{Kind: nemesis.ActError}), "arm %s", point)
	}
}

// heal ends all faults, and delivers the held messages.
func (c *contention) heal() {
	c.HealNetwork()
	c.HealDisks()
	if c.hasFaults {
		c.hasFaults = false
		c.Note("delivers the held messages, and ends the faults of links and failpoints")
		c.Cluster.Disarm()
		c.Cluster.ReleaseMessages()
		c.Cluster.RestoreLinks(ContentionName)
	}
}

// interruptChange crashes the leader of a region that is in the middle of a change, if there is one.
// The store stays down until the others have completed the change, or the limits of the liveness
// invariants have passed.
func (c *contention) interruptChange(sc state.Script, _ *rand.Rand) {
	isChanging := func(p event.Peer) bool { return p.Merging || region.IsJoint(p.Region) }
	leader := xslices.Find(c.admin.Peers(), func(p event.Peer) bool { return p.Leader && isChanging(p) })
	if leader.Store == 0 || !sc.Allows("kill") {
		return
	}
	restart := sc.Crash(leader.Store)
	c.Poll(c.Knobs.Elections(outageElections), state.ProgressStep, func() bool {
		return !slices.ContainsFunc(c.admin.Peers(), isChanging)
	})
	restart()
}
