package steps

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness/calls"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// PD and the nemesis request one sensible change at a time, so a store rarely has to refuse one. In
// the step contention, generated admin requests compete for a few adjacent regions, while some of
// their replicas lag and old messages arrive again.
//
// Each action has a number and its own random stream, so a plan can omit any of them without changing
// the choices of the others. The actions that are planned for a time count from 1, in the order of
// their times. The others react to an event, from which they derive their numbers; see reactionNumber.

var checkStaleAdmin = state.PhaseCheck("stale admin request executed",
	"A split, merge or membership change is rejected if its region has changed since it was requested.")

const (
	// contentionElections is the length of the step, in election timeouts.
	contentionElections = 5
	// contentionRegions is the number of adjacent regions with which the step starts.
	contentionRegions = 3
	// contentionVolleys is the number of times that requests are sent without a cause.
	contentionVolleys = 40
	// volleyMax bounds the number of requests that are sent at once.
	volleyMax = 3
	// reactionsMax bounds the number of requests that react to an event of a region.
	reactionsMax = 100
	// One in reactionOdds events is followed by a request.
	reactionOdds = 2
	// reactionSlots is the number of intervals of the step in which events are counted separately.
	reactionSlots = 40
	// slotNumbers is the number of action numbers for each of them. It exceeds the number of planned
	// actions.
	slotNumbers = 1000
	// contentionWrites is the number of writes, each of which is followed by a read.
	contentionWrites = 40
	// If logs are short, one write in writeBurstOdds is repeated until a lagging replica needs a
	// snapshot.
	writeBurstOdds = 8
	// One step in stragglerOdds has a straggler instead of changing faults.
	stragglerOdds = 3
	// stragglerElections is how long a straggler lags after the last volley, in election timeouts.
	// Replicas that have lost their leaders time out meanwhile.
	stragglerElections = 2
	// One in lagOdds proposals makes a replica lag.
	lagOdds = 3
	// ContentionName names the step, its procs and its link faults.
	ContentionName = "contention"
)

// contention is the state of one such step.
type contention struct {
	state.Script
	// admin generates the admin requests.
	admin *apiclient.AdminCaller
	// runner performs them.
	runner *calls.Runner
	// began is the start of the step.
	began world.Time
	// length is the time over which its actions are spread.
	length time.Duration
	// reactionsLeft is the number of events to which a request may still react.
	reactionsLeft int
	// events counts the events so far, by their slot and kind.
	events map[slotEvent]int
	// hasStraggler is set if the step has a single fault: one follower receives no log. It thus misses
	// several changes in a row, while its neighbors on the same store take part in them.
	hasStraggler bool
	// hasFaults is set while messages are held or damaged, or a failpoint is armed.
	hasFaults bool
	// ended is set once the step starts no more requests or faults.
	ended bool
	// pending counts the requests that have not ended.
	pending int
}

// contentionAction performs an action with a script that has its number, and with its random stream.
type contentionAction func(sc state.Script, rng *rand.Rand)

// plannedAction is an action that is due at a time from the start of the step.
type plannedAction struct {
	at      time.Duration
	perform contentionAction
}

// runContention runs the step, which must allow some kind of admin request.
func runContention(sc state.Script) {
	rng := sc.Step.Rand(0)
	c := &contention{
		Script:        sc,
		runner:        newRunner(sc.Run, sc.Step.StepRun),
		began:         sc.World.Now(),
		length:        sc.Knobs.Elections(contentionElections),
		reactionsLeft: reactionsMax,
		events:        map[slotEvent]int{},
		hasStraggler:  xrand.OneIn(rng, stragglerOdds),
	}
	plan := c.planActions(rng)
	for i, a := range plan {
		if number := i + 1; c.Step.Performs(number) {
			c.World.After(a.at, func() { c.performAction(number, a.perform) })
		}
	}
	c.admin = c.newAdmin(rng)

	bus := sc.Observer.Stores
	bus.Proposed.On(c.onProposed)
	bus.Reached.On(func(e event.Reached) { c.react(e.State, e.Region, e.Other) })
	bus.Elected.On(func(e event.Elected) { c.react("election", e.Region) })
	bus.LeaderTransferStarted.On(func(e event.LeaderTransferStarted) { c.react("transfer", e.Region) })
	sc.Advance(c.length)
	if c.hasStraggler {
		sc.Advance(c.Knobs.Elections(stragglerElections))
	}
	c.finish(len(plan) + 1)
}

// newAdmin returns a caller for a few adjacent regions.
func (c *contention) newAdmin(rng *rand.Rand) *apiclient.AdminCaller {
	admin := &apiclient.AdminCaller{Env: apiEnv(c.Run, checkStaleAdmin)}
	// Each step has its own mix. With frequent membership changes, for example, few merges are valid.
	allowed := xslices.Filter(apiclient.AdminKinds(), func(k apiclient.AdminKind) bool { return c.Allows(string(k)) })
	for range allowed {
		admin.Kinds = append(admin.Kinds, xrand.Pick(rng, allowed...))
	}

	regions := c.Cluster.Regions()
	count := min(contentionRegions, len(regions))
	first := rng.IntN(len(regions) - count + 1)
	admin.Start = regions[first].Start
	admin.End = regions[first+count-1].End
	return admin
}

// planActions returns the actions that do not depend on events, in the order of their times.
func (c *contention) planActions(rng *rand.Rand) (plan []plannedAction) {
	if c.hasStraggler {
		isFollower := func(p event.Peer) bool { return !p.Leader }
		plan = []plannedAction{{at: 0, perform: c.onPeers((*contention).delayLog, isFollower)}}
	} else {
		plan = c.planPeriods(rng)
	}
	for range contentionVolleys {
		at := c.randomTime(rng)
		for range 1 + rng.IntN(volleyMax) {
			plan = append(plan, plannedAction{at: at, perform: c.adminRequest()})
		}
	}
	for range contentionWrites {
		plan = append(plan, plannedAction{at: c.randomTime(rng), perform: c.writeAndRead})
	}
	slices.SortStableFunc(plan, func(a, b plannedAction) int { return cmp.Compare(a.at, b.at) })
	return plan
}

// randomTime returns a time from the start of the step.
func (c *contention) randomTime(rng *rand.Rand) time.Duration {
	return time.Duration(rng.Float64() * float64(c.length))
}

// performAction performs the action with a number.
func (c *contention) performAction(number int, perform contentionAction) {
	perform(c.Numbered(number), c.Step.Rand(number))
}

// finish heals the faults, and waits until the cluster is quiescent. interruption is the number of the
// last action.
func (c *contention) finish(interruption int) {
	c.ended = true
	c.heal()
	settled := false
	c.World.Go(cluster.ProbeNode, ContentionName, func(p world.Proc) {
		for ; !settled; p.Sleep(state.ProgressStep) {
			c.leaveJoints(p)
		}
	})
	if c.Step.Performs(interruption) {
		c.performAction(interruption, c.interruptChange)
	}
	c.Handle.WaitWhile(func() bool { return c.pending > 0 }, state.DrainTimeout)
	c.Advance(state.ProgressStep) // a request that has timed out may still take effect
	c.Settle(checks.Settles, "after competing admin requests")
	settled = true
}

// start makes a request in a proc of its own, whose random numbers come from rng. It may be called
// during a store's step.
func (c *contention) start(rng *rand.Rand, request func(world.Proc)) {
	c.pending++
	c.World.RunAfterStep(func() {
		c.World.Go(cluster.ProbeNode, ContentionName, func(p world.Proc) {
			request(state.SeededProc{Proc: p, Rng: rng})
			c.pending--
		})
	})
}

// adminRequest returns the action that sends one admin request, preferably for one of the regions.
func (c *contention) adminRequest(preferred ...uint64) contentionAction {
	return func(sc state.Script, rng *rand.Rand) {
		turn := calls.Turn{Step: sc.Step.Step, Number: sc.Action, Rand: rng}
		c.start(rng, func(p world.Proc) {
			// Any outcome is acceptable, apart from a violation.
			_ = c.runner.Take(turn, func(t calls.Turn) (calls.Call, error) { return c.admin.Next(p, t, preferred...) })
		})
	}
}

// leaveJoints makes one attempt to end each joint configuration that may not end by itself.
func (c *contention) leaveJoints(p world.Proc) {
	for _, id := range c.admin.StuckJoints() {
		what := phrase.Format("ends the joint configuration of %s", phrase.Region(id))
		// After an error, the region may stay joint until the next attempt.
		_ = c.Request(state.NoFamily, what, func() error { return c.Cluster.LeaveJoint(p, id) })
	}
}

// slotEvent is a kind of event within one interval of the step.
type slotEvent struct {
	slot int
	kind string
}

// reactionNumber returns the number of the action that may follow an event of the given kind, which
// has just occurred. The number stands for a description such as "the second election in the seventh
// interval". Omitting an action therefore affects only the reactions to the same kind of event at
// nearly the same time. Two reactions that get the same number can be omitted only together.
func (c *contention) reactionNumber(kind string) int {
	e := slotEvent{slot: int(c.World.Now().Sub(c.began) * reactionSlots / c.length), kind: kind}
	c.events[e]++
	offset := (xxhash.Sum64String(kind)%slotNumbers + uint64(c.events[e])) % slotNumbers
	return (e.slot+1)*slotNumbers + int(offset)
}

// maybeReact performs an action after one in odds events of a kind, and reports whether it has.
func (c *contention) maybeReact(kind string, odds int, perform contentionAction) bool {
	sc, rng, occurs := c.Choose(c.reactionNumber(kind), odds)
	if occurs {
		perform(sc, rng)
	}
	return occurs
}

// react may follow an event with an admin request for one of the regions involved.
func (c *contention) react(kind string, regions ...uint64) {
	if !c.ended && c.reactionsLeft > 0 && c.maybeReact(kind, reactionOdds, c.adminRequest(regions...)) {
		c.reactionsLeft--
	}
}

// onProposed reacts to a proposal. It may make a replica of the region, or of a merge's target,
// miss the rest of the operation.
func (c *contention) onProposed(e event.Proposed) {
	regions := []uint64{e.Region.GetId(), e.Command.GetPrepareMerge().GetTarget().GetId()}
	c.react("proposal", regions...)
	if c.ended || c.hasStraggler {
		return
	}
	involved := func(p event.Peer) bool { return slices.Contains(regions, p.Region.GetId()) }
	lag := c.onPeers((*contention).delayLog, involved)
	c.maybeReact("lag", lagOdds, func(sc state.Script, rng *rand.Rand) { c.World.RunAfterStep(func() { lag(sc, rng) }) })
}

// writeAndRead uses a key of one of the regions. The requests may fail, and the invariants know
// when they must not.
func (c *contention) writeAndRead(sc state.Script, rng *rand.Rand) {
	writes := uint64(1)
	if entries := c.Knobs.Store.LogEntriesMax; entries <= shortLogEntries && xrand.OneIn(rng, writeBurstOdds) {
		writes = entries
	}
	peers := c.admin.Peers()
	if len(peers) == 0 {
		return
	}
	r := xrand.Pick(rng, peers...).Region
	key := c.Cluster.FirstKey(nemesis.Region{Start: r.GetStartKey(), End: r.GetEndKey()})
	what := phrase.Format("makes %s and a read of the key %q in %s",
		nemesis.Plural(writes, "write"), phrase.Key(key), phrase.Region(r.GetId()))
	c.start(rng, func(p world.Proc) {
		kv := c.Cluster.KV(p, kvclient.Leader)
		_ = sc.Request(state.NoFamily, what, func() error {
			var writeErr error
			for range writes {
				value := fmt.Sprint(state.UniqueValue(p), " ", p.Rand().Uint64()) // several procs may write at once
				writeErr = kv.Put(context.Background(), key, value)
				if writeErr != nil || c.ended {
					break
				}
			}
			// The read follows even a write that has failed.
			_, readErr := kv.Get(context.Background(), key)
			return cmp.Or(writeErr, readErr)
		})
	})
}
