package steps

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"        //tidy:sync the actions of a real system run in parallel
	"sync/atomic" //tidy:sync the actions of a real system run in parallel
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A balancer and a schedule request one sensible change at a time, so a store rarely has to refuse one.
// In the step contention, admin requests compete for a few adjacent regions, while some of their replicas
// lag and old messages arrive again.
//
// Each action has a number and its own random stream, so a plan can omit any of them without changing
// the choices of the others. The actions that are planned for a time count from 1, in the order of
// their times. The others react to an event, from which they derive their numbers; see reactionNumber.

const (
	// contentionElections is the length of the step, in election times.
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
	// contentionVisitsPerElection is the rate of the clients' requests between the changes.
	contentionVisitsPerElection = 8
	// One step in laggardOdds has one lagging follower instead of changing faults.
	laggardOdds = 3
	// laggardElections is how long that follower lags after the last volley, in election times.
	// Replicas that have lost their leaders time out meanwhile.
	laggardElections = 2
	// One in lagOdds changes that are under way makes a replica lag.
	lagOdds = 3
	// contentionDrainElections bounds the wait for the last requests, in election times.
	contentionDrainElections = 100
	// interruptionElections bounds the time for which the leader of an unfinished change stays down. It
	// exceeds the time in which any system must complete that change without it.
	interruptionElections = 40
)

// A Contender sends the admin requests of the step contention.
type Contender interface {
	// Request sends one request as the administrator's action, preferably for a region with one of the
	// given IDs. Several procs may call it at once.
	Request(a *Administrator, preferred ...uint64)
	// Finish makes one attempt to end what the requests have left unfinished, and reports whether nothing
	// is left.
	Finish(p world.Proc) (done bool)
}

type contention struct {
	*nemesis.Injector
	contender Contender
	// start and end bound the range of the regions. An empty end is the end of the key space.
	start, end []byte
	// began is the start of the step.
	began world.Time
	// length is the time over which its actions are spread.
	length time.Duration
	// hasLaggard is set if the step has a single fault: one follower receives no log. It thus misses
	// several changes in a row, while its neighbors on the same store take part in them.
	hasLaggard bool

	// mu guards the fields below.
	mu sync.Mutex
	// reactionsLeft is the number of events to which a request may still react.
	reactionsLeft int
	// events counts the events so far, by their slot and kind.
	events map[string]int
	// ended is set once the step starts no more requests or faults.
	ended   bool
	pending int
}

// plannedAction is an action that is due at a time from the start of the step.
type plannedAction struct {
	at      time.Duration
	perform func(*Administrator)
	// beginsPeriod marks the entry that only heals the faults so far. It is no action, and has no number.
	beginsPeriod bool
}

// RunContention performs the step contention, and leaves it to the caller to heal its last faults. It
// returns the reason why the cluster is unfit for the step, or "".
//
// newContender returns the contender for a range of boundaries, and rng makes the choices that hold for the
// whole step. If it is nil, the requests are the faults that change a region.
func RunContention(
	p world.Proc, in *nemesis.Injector, newContender func(rng *rand.Rand, start, end []byte) Contender,
) (unfit string) {
	regions := in.Regions()
	if len(regions) == 0 {
		return "no region is known"
	}
	rng := in.Step.Rand(0)
	count := min(contentionRegions, len(regions))
	busy := target.RegionAt(in.Target, rng.Uint64N(uint64(len(regions))))
	first := slices.IndexFunc(regions, func(r target.Region) bool { return r.ID == busy.ID }) - rng.IntN(count)
	regions = regions[max(0, min(first, len(regions)-count)):][:count]
	c := &contention{
		Injector:      in,
		start:         regions[0].Start,
		end:           regions[count-1].End,
		began:         p.Now(),
		length:        contentionElections * in.Election,
		hasLaggard:    xrand.OneIn(rng, laggardOdds),
		reactionsLeft: reactionsMax,
		events:        map[string]int{},
	}
	plan := c.planActions(rng)
	c.contender = &faultContender{start: c.start, end: c.end}
	if newContender != nil {
		c.contender = newContender(rng, c.start, c.end)
	}
	defer in.Visit(target.Visit{Pause: in.Election / contentionVisitsPerElection}, regions...)()
	if feed, ok := target.As[target.ChangeFeed](in.Target); ok {
		defer feed.WatchChanges(func(change target.Change) { c.react(p.Now(), change) })()
	}
	c.finish(p, c.follow(p, plan)+1)
	return ""
}

// planActions returns the actions that do not depend on events, in the order of their times.
func (c *contention) planActions(rng *rand.Rand) (plan []plannedAction) {
	if c.hasLaggard {
		plan = []plannedAction{{at: 0, perform: c.delayFollower}}
	} else {
		plan = c.planPeriods(rng)
	}
	for range contentionVolleys {
		at := c.randomTime(rng)
		for range 1 + rng.IntN(volleyMax) {
			plan = append(plan, plannedAction{at: at, perform: func(a *Administrator) { c.contender.Request(a) }})
		}
	}
	slices.SortStableFunc(plan, func(a, b plannedAction) int { return cmp.Compare(a.at, b.at) })
	return plan
}

func (c *contention) randomTime(rng *rand.Rand) time.Duration {
	return time.Duration(rng.Float64() * float64(c.length))
}

// follow starts each planned action at its time, and returns the number of the last one.
func (c *contention) follow(p world.Proc, plan []plannedAction) (number int) {
	sleepUntil := func(at time.Duration) {
		if left := c.began.Add(at).Sub(p.Now()); left > 0 && !c.Failed() {
			p.Sleep(left)
		}
	}
	for _, planned := range plan {
		sleepUntil(planned.at)
		if planned.beginsPeriod {
			c.HealAll(p)
			continue
		}
		number++
		if c.Step.Performs(number) && !c.Failed() {
			c.startAction(number, c.Step.Rand(number), planned.perform)
		}
	}
	sleepUntil(c.length)
	if c.hasLaggard {
		sleepUntil(c.length + laggardElections*c.Election)
	}
	return number
}

// startAction performs an action in a proc of its own, unless the step has ended.
func (c *contention) startAction(number int, rng *rand.Rand, perform func(*Administrator)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return
	}
	c.pending++
	c.Go(func(p world.Proc) {
		perform(&Administrator{Injector: c.Injector, Proc: p, Action: number, Rand: rng})
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pending--
	})
}

// finish heals the faults, and waits for the requests. interruption is the number of the last action.
func (c *contention) finish(p world.Proc, interruption int) {
	c.mu.Lock()
	c.ended = true
	c.mu.Unlock()
	c.HealAll(p)
	if c.Step.Performs(interruption) {
		c.interruptChange(p, interruption)
	}
	c.Await(p, contentionDrainElections, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.pending == 0
	})
	c.HealAll(p)
	p.Sleep(c.Election / nemesis.PollsPerElection) // a request that has timed out may still take effect
	c.Await(p, contentionDrainElections, func() bool { return c.contender.Finish(p) })
}

// interruptChange crashes the leader of a region that is in the middle of a change, if there is one.
// The store stays down until the others have completed the change.
func (c *contention) interruptChange(p world.Proc, action int) {
	changing := func() []target.Region {
		return xslices.Filter(c.RegionsIn(c.start, c.end), func(r target.Region) bool { return r.Merging || r.Joint })
	}
	led := xslices.Filter(changing(), func(r target.Region) bool { return r.Leader != 0 })
	if len(led) == 0 {
		return
	}
	if loss := c.Inject(p, action, catalog.PowerLoss(c.Target, led[0].Leader)); loss.Accepted() {
		c.Await(p, interruptionElections, func() bool {
			c.contender.Finish(p)
			return len(changing()) == 0
		})
		loss.Heal(p)
	}
}

// reactionNumber returns the number of the action that may follow an event of the given kind, which
// has just occurred. The number stands for a description such as "the second election in the seventh
// interval". Omitting an action therefore affects only the reactions to the same kind of event at
// nearly the same time. Two reactions that get the same number can be omitted only together.
func (c *contention) reactionNumber(now world.Time, kind string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	slot := int(now.Sub(c.began) * reactionSlots / c.length)
	e := fmt.Sprint(kind, " in slot ", slot)
	c.events[e]++
	offset := (xxhash.Sum64String(kind)%slotNumbers + uint64(c.events[e])) % slotNumbers
	return (slot+1)*slotNumbers + int(offset)
}

// react may follow an event with an admin request for one of the regions involved. If a change is under
// way, it may also make one of their replicas miss the rest of it.
func (c *contention) react(now world.Time, change target.Change) {
	if change.Kind != world.Activity && !change.Done {
		return
	}
	regions := []uint64{change.Region, change.Other}
	number := c.reactionNumber(now, string(change.Kind)+change.Detail)
	if rng := c.Step.Rand(number); xrand.OneIn(rng, reactionOdds) && c.Step.Performs(number) && c.takeReaction() {
		c.startAction(number, rng, func(a *Administrator) { c.contender.Request(a, regions...) })
	}
	if change.Detail != Proposal || c.hasLaggard {
		return
	}
	number = c.reactionNumber(now, "lag")
	if rng := c.Step.Rand(number); xrand.OneIn(rng, lagOdds) && c.Step.Performs(number) {
		c.startAction(number, rng, func(a *Administrator) {
			isInvolved := func(r target.Region) bool { return slices.Contains(regions, r.ID) }
			delayLog(a, xslices.Filter(c.RegionsIn(c.start, c.end), isInvolved))
		})
	}
}

// Proposal is the Change.Detail of an Activity with which a leader begins to replicate a change.
const Proposal = "proposal"

// takeReaction counts a reaction, and reports whether it is within reactionsMax.
func (c *contention) takeReaction() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reactionsLeft--
	return c.reactionsLeft >= 0
}

const (
	// contentionPeriodScales is the number of powers of two from which the number of periods with
	// different faults is chosen.
	contentionPeriodScales = 5
	// rareFaultOdds applies to most faults, which occur in one of that many periods.
	rareFaultOdds       = 6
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
		if target.Has[target.Internals](a.Target) { // only a simulated network knows its old messages
			a.Do(catalog.Net{Nodes: fault.Store(n), LinkFault: world.LinkFault{Replay: contentionReplayPercent}})
		}
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, _ world.NodeID) {
		a.Do(catalog.Garble{Pick: a.Rand.Uint64N(fault.OrdinalLimit)})
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, r target.Region, _ world.NodeID) {
		a.Do(catalog.HeldMessages{What: target.HeldSnapshot, Region: r.ID})
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, n world.NodeID) {
		if _, points := target.SplitPoints(target.FailpointsOf(a.Target)); len(points) > 0 {
			a.Do(catalog.ErrorsAt(xrand.Pick(a.Rand, points...), n))
		}
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, n world.NodeID) {
		a.Do(catalog.PowerLoss(a.Target, n)).Heal(a.Proc)
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, n world.NodeID) {
		a.Do(catalog.Isolation(a.Target, n))
	}},
	{odds: rareFaultOdds, inject: func(a *Administrator, _ target.Region, n world.NodeID) {
		a.Do(catalog.DiskFaultOn(n, world.DiskFault{Slow: contentionSyncDelay}))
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
				if r, n := randomReplica(a.Rand, c.RegionsIn(c.start, c.end)); n != 0 {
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
	regions = xslices.Filter(regions, func(r target.Region) bool { return len(r.Peers) > 0 })
	if len(regions) == 0 {
		return target.Region{}, 0
	}
	r := xrand.Pick(rng, regions...)
	return r, xrand.Pick(rng, r.Stores()...)
}

func (c *contention) delayFollower(a *Administrator) {
	if r, _ := randomReplica(a.Rand, c.RegionsIn(c.start, c.end)); len(r.Followers()) > 0 {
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
	case !target.Has[target.Internals](a.Target):
		a.Do(catalog.SlowLinks{From: fault.EveryStore, Nodes: fault.Store(n),
			By: (a.Election / lagDivisor).Truncate(time.Millisecond)})
	case n == r.Leader:
		a.Do(catalog.HeldMessages{What: target.HeldLog, Region: r.ID})
	default:
		a.Do(catalog.HeldMessages{What: target.HeldLog, Region: r.ID, To: uint64(n)})
	}
}

var competingOperations = []Operation{
	TransferOperation, SplitOperation, MergeOutOperation, MergeInOperation,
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
	regions := a.RegionsIn(c.start, c.end)
	isPreferred := func(r target.Region) bool { return slices.Contains(preferred, r.ID) }
	if some := xslices.Filter(regions, isPreferred); len(some) > 0 {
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
