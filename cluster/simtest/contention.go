package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// PD and the nemesis request one sensible change at a time, so a store rarely has to refuse one. In
// the contention phase, generated admin requests compete for a few adjacent regions, while some of
// their replicas lag and old messages arrive again.

var checkStaleAdmin = phaseCheck("stale admin request executed",
	"A split, merge or membership change is rejected if its region has changed since it was requested.")

const (
	// contentionElections is the length of the phase, in election timeouts.
	contentionElections = 5
	// contentionRegions is the number of adjacent regions with which the phase starts.
	contentionRegions = 3
	// contentionVolleys is the number of times that requests are sent without a cause.
	contentionVolleys = 40
	// volleyMax bounds the number of requests that are sent at once.
	volleyMax = 3
	// reactionsMax bounds the number of requests that react to a step of a region.
	reactionsMax = 100
	// contentionWrites is the number of writes, each of which is followed by a read.
	contentionWrites = 40
	// contentionPeriodScales is the number of powers of two from which the number of periods with
	// different faults is chosen.
	contentionPeriodScales = 5
	// Each fault of a store occurs in one of storeFaultOdds periods.
	storeFaultOdds = 6
	// If logs are short, one write in writeBurstOdds is repeated until a lagging replica needs a
	// snapshot.
	writeBurstOdds = 8
	// One phase in stragglerOdds has a straggler instead of changing faults.
	stragglerOdds = 3
	// stragglerElections is how long a straggler lags after the last volley, in election timeouts.
	// Replicas that have lost their leaders time out meanwhile.
	stragglerElections = 2
	// One in lagOdds proposals makes a replica lag.
	lagOdds = 3
	// contentionSyncDelay is the extra latency of a slow disk.
	contentionSyncDelay = 30 * ms
	// contentionReplayPercent is the share of a store's messages that an old message accompanies.
	contentionReplayPercent = 30
	// contentionName names the phase, its procs and its link faults.
	contentionName = "contention"
)

// contention is the state of the contention phase.
type contention struct {
	script
	rng *rand.Rand
	// admin sends the requests.
	admin *apiclient.AdminCaller
	// length is the duration of the phase.
	length time.Duration
	// reactionsLeft is the number of steps to which a request may still react.
	reactionsLeft int
	// hasStraggler is set if the phase has no other fault; see runWithStraggler.
	hasStraggler bool
	// ended is set once the phase starts no more requests or faults.
	ended bool
	// requests counts the requests that were started.
	requests int
	// pending counts the requests that have not ended.
	pending int
}

// adminKinds returns the kinds of admin request that the run's fault families allow.
func (rs *runState) adminKinds() []apiclient.AdminKind {
	return xslices.Filter(apiclient.AdminKinds(), func(k apiclient.AdminKind) bool { return rs.hasFamily(string(k)) })
}

// hasFamily reports whether the run has enabled the named fault family.
func (rs *runState) hasFamily(name string) bool { return slices.Contains(rs.cfg.Nemesis, name) }

// runContention runs the contention phase. The run must allow some kind of admin request.
func runContention(sc script, rng *rand.Rand) {
	regions := sc.cluster.Regions()
	count := min(contentionRegions, len(regions))
	first := rng.IntN(len(regions) - count + 1)
	c := &contention{script: sc, rng: rng, length: sc.knobs.Elections(contentionElections), reactionsLeft: reactionsMax}
	c.admin = &apiclient.AdminCaller{
		Env:   sc.apiEnv(checkStaleAdmin),
		Start: regions[first].Start,
		End:   regions[first+count-1].End,
	}
	// Each run has its own mix. With frequent membership changes, for example, few merges are valid.
	allowed := sc.adminKinds()
	for range allowed {
		c.admin.Kinds = append(c.admin.Kinds, xrand.Pick(rng, allowed...))
	}

	bus := sc.observer.stores
	bus.Proposed.On(c.onProposed)
	bus.Reached.On(func(e event.Reached) { c.react(e.Region, e.Other) })
	bus.Elected.On(func(e event.Elected) { c.react(e.Region) })
	bus.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) { c.react(e.Region) })
	c.repeat(contentionVolleys, c.sendVolley)
	c.repeat(contentionWrites, c.writeAndRead)
	if rng.IntN(stragglerOdds) == 0 {
		c.runWithStraggler()
	} else {
		c.repeat(1<<rng.IntN(contentionPeriodScales), c.changeFaults)
		sc.advance(c.length)
	}
	c.finish()
}

// runWithStraggler runs the phase with a single fault: one follower receives no log. It thus misses
// several changes in a row, while its neighbors on the same store take part in them.
func (c *contention) runWithStraggler() {
	c.hasStraggler = true
	c.delayLog(xslices.Filter(c.admin.Peers(), func(p event.Peer) bool { return !p.Leader }))
	c.advance(c.length + c.knobs.Elections(stragglerElections))
}

// finish heals the faults, and waits until the cluster is quiescent.
func (c *contention) finish() {
	c.ended = true
	c.heal()
	settled := false
	c.w.Go(cluster.ProbeNode, contentionName, func(p world.Proc) {
		for ; !settled; p.Sleep(progressStep) {
			c.admin.LeaveJoints(p)
		}
	})
	c.interruptChange()
	c.WaitWhile(func() bool { return c.pending > 0 }, drainTimeout)
	c.advance(progressStep) // a request that has timed out may still take effect
	c.settle(checkSettles, "after competing admin requests")
	settled = true
}

// interruptChange crashes the leader of a region that is in the middle of a change, if there is one.
// The store stays down until the others have completed the change, or the limits of the liveness
// invariants have passed.
func (c *contention) interruptChange() {
	isChanging := func(p event.Peer) bool { return p.Merging || region.IsJoint(p.Region) }
	leader := xslices.Find(c.admin.Peers(), func(p event.Peer) bool { return p.Leader && isChanging(p) })
	if leader.Store == 0 || !c.hasFamily("kill") {
		return
	}
	restart := c.crash(leader.Store)
	c.poll(c.knobs.Elections(outageElections), progressStep, func() bool {
		return !slices.ContainsFunc(c.admin.Peers(), isChanging)
	})
	restart()
}

// repeat schedules n calls of f at random times of the phase.
func (c *contention) repeat(n int, f func()) {
	for range n {
		c.w.After(time.Duration(c.rng.Int64N(int64(c.length))), f)
	}
}

// start makes a request in a proc of its own. It may be called during a store's step.
func (c *contention) start(request func(world.Proc)) {
	c.requests++
	c.pending++
	name := fmt.Sprint(contentionName, c.requests)
	c.w.RunAfterStep(func() {
		c.w.Go(cluster.ProbeNode, name, func(p world.Proc) {
			request(p)
			c.pending--
		})
	})
}

// sendVolley sends a few admin requests at once.
func (c *contention) sendVolley() {
	for range 1 + c.rng.IntN(volleyMax) {
		c.start(func(p world.Proc) { c.admin.Call(p) })
	}
}

// react follows half of the steps of regions with an admin request for one of the regions involved.
func (c *contention) react(regions ...uint64) {
	if !c.ended && c.reactionsLeft > 0 && c.rng.IntN(2) == 0 {
		c.reactionsLeft--
		c.start(func(p world.Proc) { c.admin.Call(p, regions...) })
	}
}

// writeAndRead uses a key of one of the regions. The requests may fail, and the invariants know
// when they must not.
func (c *contention) writeAndRead() {
	peers := c.admin.Peers()
	if len(peers) == 0 {
		return
	}
	r := xrand.Pick(c.rng, peers...).Region
	key := c.cluster.FirstKey(nemesis.Region{Start: r.GetStartKey(), End: r.GetEndKey()})
	writes := uint64(1)
	if entries := c.knobs.Store.LogEntriesMax; entries <= shortLogEntries && c.rng.IntN(writeBurstOdds) == 0 {
		writes = entries
	}
	c.start(func(p world.Proc) {
		kv := c.cluster.KV(p, kvclient.Leader)
		for range writes {
			value := fmt.Sprint(uniqueValue(p), " ", p.Rand().Uint64()) // several procs may write at once
			if err := kv.Put(context.Background(), key, value); err != nil || c.ended {
				break
			}
		}
		_, _ = kv.Get(context.Background(), key)
	})
}

// onProposed reacts to a proposal. It may make a replica of the region, or of a merge's target,
// miss the rest of the operation.
func (c *contention) onProposed(e event.Proposed) {
	regions := []uint64{e.Region.GetId(), e.Command.GetPrepareMerge().GetTarget().GetId()}
	c.react(regions...)
	if c.ended || c.hasStraggler || c.rng.IntN(lagOdds) > 0 {
		return
	}
	involved := func(p event.Peer) bool { return slices.Contains(regions, p.Region.GetId()) }
	c.w.RunAfterStep(func() { c.delayLog(xslices.Filter(c.admin.Peers(), involved)) })
}

// delayLog holds back the log from one of peers. For a leader, it holds back the log from all
// followers, so that proposals accumulate.
func (c *contention) delayLog(peers []event.Peer) {
	if c.ended || len(peers) == 0 || !c.hasFamily("delay-messages") {
		return
	}
	laggard := xrand.Pick(c.rng, peers...)
	held := nemesis.MessageSelector{Kind: nemesis.HeldLog, Region: laggard.Region.GetId()}
	if !laggard.Leader {
		held.Store = laggard.Store
	}
	c.cluster.HoldMessages(held)
}

// changeFaults replaces the faults with new ones, as far as the run's families allow.
func (c *contention) changeFaults() {
	c.heal()
	peers := c.admin.Peers()
	if c.ended || len(peers) == 0 {
		return
	}
	c.delayLog(peers)

	victim := func() world.NodeID { return xrand.Pick(c.rng, peers...).Store }
	occurs := func(family string) bool { return c.hasFamily(family) && c.rng.IntN(storeFaultOdds) == 0 }
	if c.hasFamily("net") {
		err := c.cluster.DegradeLinks(contentionName, victim(), nemesis.LinkFault{Replay: contentionReplayPercent})
		c.must(err, "replay messages")
	}
	if occurs("net") {
		c.cluster.GarbleMessages(c.rng)
	}
	if occurs("delay-messages") {
		id := xrand.Pick(c.rng, peers...).Region.GetId()
		c.cluster.HoldMessages(nemesis.MessageSelector{Kind: nemesis.HeldSnapshot, Region: id})
	}
	if occurs("crash-at") {
		point := xrand.Pick(c.rng, c.FaultOptions.ErrorPoints...)
		c.must(c.cluster.Arm(point, victim(), nemesis.Act{Kind: nemesis.ActError}), "arm %s", point)
	}
	if occurs("restart") {
		c.powerCycle(victim())
	}
	if occurs("partition") {
		c.partition(victim(), c.cluster.Stores()...)
	}
	if occurs("disk") {
		c.breakDisks(nemesis.DiskFault{Slow: contentionSyncDelay}, victim())
	}
}

// heal ends all faults, and delivers the held messages.
func (c *contention) heal() {
	c.cluster.HealNetwork()
	c.cluster.HealDisks()
	c.cluster.Disarm()
	c.cluster.ReleaseMessages()
	c.cluster.RestoreLinks(contentionName)
}
