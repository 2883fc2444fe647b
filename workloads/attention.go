package workloads

import (
	"fmt"
	"slices"
	"strings"
	"sync" //tidy:sync a real system reports its changes from any goroutine
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/workloads/internal/keyspace"
	"ordeal/world"
)

// Most bugs of a sharded system leave a wrong state for a moment, on one node, in the one region that is
// changing. Requests for random keys at random times rarely meet it. All clients therefore share an
// Attention, which lists the spots where something is happening. A client that is free takes a spot,
// writes one of its keys through one node, and reads it through another. These requests are recorded and
// checked like any others.
//
// Clients must not follow every change of a long step. A balancer reacts to their load with the
// next change, which can make a run ten times as expensive.

// Spot is a part of the keys that deserves requests.
type Spot struct {
	// Keys bounds the keys.
	Keys world.KeyRange
	// Holds, if not nil, selects some of those keys.
	Holds func(key string) bool
	// Nodes lists the nodes that are losing or gaining the keys, the new owner last. It may be empty.
	Nodes []world.NodeID
	// Patient leaves the choice of nodes and timeouts to the clients, so that a failure is the system's.
	Patient bool
}

const (
	// spotsMax bounds the spots that Attract keeps. The oldest are dropped first.
	spotsMax = 16
	// spotGrowth is the factor by which the time since an event grows between two turns at its spot, on
	// average. Each order of magnitude of that time thus gets the same number of requests.
	spotGrowth = 3.0
	// firstTurns is the number of clients that take a spot at the moment of its event.
	firstTurns = 2
	// busyTurnsMax bounds the turns at one spot that are in progress. A region that does not respond must
	// leave clients for the others.
	busyTurnsMax = 3
	// The second turn at a spot follows after Attention.Span divided by spanDivisor.
	spanDivisor = 500
)

// spotRun is what the clients of a run know about the keys at the spots of an Attention.
type spotRun struct {
	// firstNumber is the number of the first key that the clients invent for a spot.
	firstNumber int
	// writes counts the writes of each key at a spot.
	writes map[string]int
	// states holds the last state in which any client has seen each register at a spot.
	states map[string]keyState
}

// spot is a Spot with the state of its requests. Attention.mu guards the fields other than keys,
// needsWrite and needsRead, which only clients use.
type spot struct {
	Spot
	// due is the time of the next turn.
	due world.Time
	// pause is the mean time between the turns of a visit. It is 0 for an event.
	pause time.Duration
	// readOnly is set if the turns must not write.
	readOnly bool
	// needsWrite is set from a change of the owner until a client has written a key.
	needsWrite bool
	// needsRead is set from the announcement of a change until its first turn. That turn only reads, because
	// a write may well have to wait until the change is over.
	needsRead bool
	// isSample is set if the turns only read one key, and end with the first success.
	isSample bool
	// since is the time of the event, or the start of the visit.
	since world.Time
	// turns counts the turns since the event.
	turns int
	// busy counts the turns in progress.
	busy int
	// keys holds the keys on which the turns concentrate. It is empty until the first turn.
	keys []string
}

// Attention directs the clients of one workload to the spots where a system changes. It is safe for
// concurrent use.
type Attention struct {
	// Span is how long an event attracts clients. It must be positive.
	Span time.Duration
	// Sleep, if not nil, replaces Proc.Sleep for a client that has nothing to do. It may return early.
	Sleep func(p world.Proc, d time.Duration)
	// Wake, if not nil, makes the calls of Sleep in progress return.
	Wake func()

	// mu guards the fields below.
	mu sync.Mutex
	// events holds the spots of Attract, the oldest first.
	events []*spot
	// visits holds the spots of Visit.
	visits []*spot
	// calm is the argument of Calm.
	calm time.Duration
	// busy counts the turns in progress at all spots.
	busy int
	// changedAt is the time of the latest call of Attract.
	changedAt world.Time
}

// Attract sends clients to the spot of an event at once, and less and less often until Span has passed.
// If done is set, the keys have just changed their owner. The clients then write even during a read-only
// visit.
func (a *Attention) Attract(now world.Time, s Spot, done bool) {
	a.mu.Lock()
	a.changedAt = now
	next := &spot{Spot: s, due: now, since: now, needsWrite: done, needsRead: !done}
	forbidsWrites := func(visit *spot) bool { return visit.readOnly && visit.Keys.Overlaps(s.Keys) }
	next.readOnly = !done && slices.ContainsFunc(a.visits, forbidsWrites)
	// The next stage of a change replaces the previous one, and inherits its nodes.
	isSame := func(old *spot) bool { return old.Keys == s.Keys && s.Holds == nil }
	if i := slices.IndexFunc(a.events, isSame); i >= 0 {
		if len(s.Nodes) < 2 {
			earlier := a.events[i].Nodes
			next.Nodes = slices.Concat(earlier[:min(len(earlier), 2)], s.Nodes)
		}
		a.events = slices.Delete(a.events, i, i+1)
	}
	a.addEvent(next)
	a.mu.Unlock()
	a.wake()
}

// Sample makes a client read one key of a spot at once, and try again until a read has succeeded
// or Span has passed. It adds much less load than Attract.
func (a *Attention) Sample(now world.Time, s Spot) {
	a.mu.Lock()
	isSame := func(old *spot) bool { return old.isSample && old.Keys == s.Keys && s.Holds == nil }
	a.events = slices.DeleteFunc(a.events, isSame)
	a.addEvent(&spot{Spot: s, due: now, since: now, isSample: true})
	a.mu.Unlock()
	a.wake()
}

// addEvent adds the spot of an event, and drops the oldest if there are too many. a.mu must be
// held.
func (a *Attention) addEvent(s *spot) {
	a.events = append(a.events, s)
	a.events = a.events[max(0, len(a.events)-spotsMax):]
}

// Visit sends a client to a spot at the given mean interval, which must be positive, until leave is called.
func (a *Attention) Visit(now world.Time, s Spot, pause time.Duration, readOnly bool) (leave func()) {
	visit := &spot{Spot: s, due: now, since: now, pause: pause, readOnly: readOnly}
	a.mu.Lock()
	a.visits = append(a.visits, visit)
	a.mu.Unlock()
	a.wake()
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.visits = xslices.Without(a.visits, visit)
	}
}

// Calm makes each client pause for up to pauseMax between its ordinary operations, so that the regions
// without a spot are mostly idle. 0 restores the workload's own pace.
func (a *Attention) Calm(pauseMax time.Duration) {
	a.mu.Lock()
	a.calm = pauseMax
	a.mu.Unlock()
	a.wake()
}

func (a *Attention) wake() {
	if a.Wake != nil {
		a.Wake()
	}
}

// calmPause returns the argument of Calm. a may be nil.
func (a *Attention) calmPause() time.Duration {
	if a == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.calm
}

func (a *Attention) hasNewEvent() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.events, func(s *spot) bool { return s.turns == 0 })
}

// take returns a spot whose turn is due, and schedules its next turn. It prefers the event that has had the
// fewest. If none is due, it returns the time until the next turn, or limit if that is shorter. random
// returns a number in [0, 1). A client in reserve takes only the first turn after an event.
func (a *Attention) take(
	now world.Time, limit time.Duration, inReserve bool, random func() float64,
) (_ *spot, wait time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.events = slices.DeleteFunc(a.events, func(s *spot) bool { return max(now, s.due).Sub(s.since) > a.Span })
	var next *spot
	for _, s := range slices.Backward(a.events) {
		if inReserve && s.turns > 0 {
			continue
		}
		if wait := s.untilDue(now, a.Span); wait > 0 {
			limit = min(limit, wait)
		} else if next == nil || s.turns < next.turns {
			next = s
		}
	}
	if next != nil {
		a.busy++
		next.busy++
		next.turns++
		if next.turns >= firstTurns || next.isSample {
			age := max(now.Sub(next.since), a.Span/spanDivisor)
			next.due = now.Add(time.Duration(2 * random() * (spotGrowth - 1) * float64(age)))
		}
		return next, 0
	}
	if inReserve {
		return nil, limit
	}
	for _, s := range a.visits {
		if wait := s.untilDue(now, a.Span); wait > 0 {
			limit = min(limit, wait)
			continue
		}
		a.busy++
		s.busy++
		s.due = now.Add(time.Duration(2 * random() * float64(s.pause)))
		return s, 0
	}
	return nil, limit
}

// untilDue returns the time until the spot may have a turn, or busyWait if it has too many in progress. The
// client that ends one of those looks again.
func (s *spot) untilDue(now world.Time, busyWait time.Duration) time.Duration {
	if s.busy >= busyTurnsMax || (s.isSample && s.busy > 0) {
		return busyWait
	}
	return s.due.Sub(now)
}

// release ends a turn that take has begun.
func (a *Attention) release(s *spot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.busy--
	s.busy--
}

// finish ends the turns at the spot of an event.
func (a *Attention) finish(s *spot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.events = xslices.Without(a.events, s)
}

// isUneventful reports whether a visit has lasted for a while, and nothing has changed meanwhile.
func (a *Attention) isUneventful(now world.Time, s *spot) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return now.Sub(max(s.since, a.changedAt)) > uneventfulSpans*a.Span
}

// reserveRatio keeps one in that many clients free for new events. The others may all be waiting for
// regions that do not respond.
const reserveRatio = 4

// isShortOfClients reports whether only the reserve of the given number of clients is left.
func (a *Attention) isShortOfClients(clients int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return clients >= reserveRatio && clients-a.busy <= clients/reserveRatio
}

// attend lets the time d pass, and meanwhile takes the turns that are due at any spot. With a d of 0, it
// takes at most one. It returns early once the client is stopped or suspended or has a probe, or the
// calm has begun or ended.
func (c *Ctx) attend(d time.Duration) {
	if c.hasProbe() {
		return
	}
	a := c.Attention
	if a == nil || c.spotCalls.read == nil {
		if d > 0 {
			c.Proc.Sleep(d)
		}
		return
	}
	calm := a.calmPause()
	for end := c.Proc.Now().Add(d); !c.isSuspended(); {
		inReserve := a.isShortOfClients(c.Clients)
		s, wait := a.take(c.Proc.Now(), end.Sub(c.Proc.Now()), inReserve, c.Rand.Float64)
		switch {
		case s != nil:
			c.takeTurn(s, inReserve)
			a.release(s)
		case wait > 0 && a.Sleep != nil:
			a.Sleep(c.Proc, wait)
		case wait > 0:
			c.Proc.Sleep(min(wait, a.Span/spotPollsPerSpan))
		}
		if c.Proc.Now() >= end || a.calmPause() != calm || c.Hold.holds(c.ID) || c.hasProbe() || c.Stop() {
			return
		}
	}
}

// sleepUntilEvent lets the time d pass. It returns at the next event if the client can be woken.
func (c *Ctx) sleepUntilEvent(d time.Duration) {
	if a := c.Attention; a != nil && a.Sleep != nil {
		a.Sleep(c.Proc, d)
	} else {
		c.Proc.Sleep(d)
	}
}

// spotPollsPerSpan is how often a client that cannot be woken looks for new spots.
const spotPollsPerSpan = 8

const (
	// spotKeys is the number of keys on which the turns at a spot concentrate. They are likely to lie on
	// both sides of a split.
	spotKeys = 3
	// spotWritesMax bounds the writes of one key at spots. Like the retirement of hot keys, that keeps the
	// history of a key, and an object, small.
	spotWritesMax = 60
	// hashedKeysMax is the number of the newest keys among which a spot with Holds gets its own.
	hashedKeysMax = 256
)

// hotKeyOf returns one of the keys on which a spot concentrates, or "" if the workload can have no key
// there.
func (c *Ctx) hotKeyOf(s *spot) string {
	isExhausted := func(key string) bool { return c.Keys.spots.writes[key] >= spotWritesMax }
	s.keys = slices.DeleteFunc(s.keys, isExhausted)
	if len(s.keys) > 0 {
		return xrand.Pick(c.Rand, s.keys...)
	}
	used := c.Keys.within(s.Spot)
	for range min(spotKeys, len(used)) {
		if key := xrand.Pick(c.Rand, used...); !isExhausted(key) {
			s.keys = append(s.keys, key)
		}
	}
	if len(s.keys) == 0 {
		s.keys = c.newKeysIn(s.Spot)
	}
	switch {
	case len(s.keys) > 0:
		return xrand.Pick(c.Rand, s.keys...)
	case len(used) > 0:
		return xrand.Pick(c.Rand, used...) // an exhausted key is better than none
	}
	return ""
}

// newKeysIn returns a key of the spot that no client has used, unless the spot has no room for one.
func (c *Ctx) newKeysIn(s Spot) []string {
	if s.Holds != nil || hasHashTags(c.Client) {
		return nil
	}
	name := fmt.Sprint("f", c.Keys.spots.firstNumber+len(c.Keys.used))
	if key, ok := keyspace.GridFor(c.Knobs.Regions).KeyIn(s.Keys, c.spotCalls.dir+"/"+name+"/0"); ok {
		return []string{key}
	}
	// The range is narrower than a bucket. Other keys than the workloads' may be reserved.
	isUnprintable := func(r rune) bool { return r < ' ' || r > '~' }
	start := s.Keys.Start
	prefixes := []string{start + "+", start + "!"}
	for end := len(start); end > 0; end-- {
		prefixes = append(prefixes, start[:end]+"~")
	}
	for _, prefix := range prefixes {
		key := prefix + name + "/0"
		isOrdinary := keyspace.All().Contains(key) && !strings.ContainsFunc(key, isUnprintable)
		if isOrdinary && s.Keys.Contains(key) && (c.spotCalls.accepts == nil || c.spotCalls.accepts(key)) {
			return []string{key}
		}
	}
	return nil
}

// Route tells a client where to send its next call first.
type Route struct {
	// Key is a key of the call.
	Key string `json:"key,omitempty"`
	// Node, unless it is 0, receives the first request. The client addresses the region in which that node
	// believes the key to be, however outdated that is.
	Node world.NodeID `json:"node,omitempty"`
	// AnyReplica replaces a Node of 0 with one of the nodes that believe that they have the key.
	AnyReplica bool `json:"any_replica,omitempty"`
	// Pick is the index of that node, modulo their number. A script thus repeats the choice.
	Pick uint32 `json:"pick,omitempty"`
	// FollowerRead lets that node serve a read although it does not lead.
	FollowerRead bool `json:"follower_read,omitempty"`
	// Patience, unless it is 0, replaces the time for which the client waits for the whole call.
	Patience time.Duration `json:"patience_ns,omitempty"`
}

// Routable is implemented by a client that can choose the node for a call. Other clients meet old and new
// owners through their caches, or because each is bound to another node.
type Routable interface {
	// Route applies to the calls that follow. The zero Route restores the client's own choices, but the
	// client keeps what it has learned meanwhile. No route may change the meaning of a result.
	Route(Route)
}

// usualRoute returns the route of the client's ordinary operations. Every other client gives those up after
// Attention.Span. All clients would otherwise soon wait for the one region that a fault has stopped.
func (c *Ctx) usualRoute() Route {
	if c.Attention == nil || c.ID%2 != 0 {
		return Route{}
	}
	return Route{Patience: c.Attention.Span}
}

// route passes a route to the client, if that can follow it. A route to a node is passed even if it is the
// current one, because the previous call may have led the client elsewhere.
func (c *Ctx) route(r Route) {
	if routable, ok := c.Client.(Routable); ok && (r != c.currentRoute || r.Node != 0) {
		c.currentRoute = r
		routable.Route(r)
	}
}

// spotCalls holds the calls with which a workload uses a key at a spot. A workload ignores spots if
// it has no read.
type spotCalls struct {
	// write and read make one call that involves the key.
	write, read func(key string)
	// requests is the typical number of consecutive requests in one of those calls. 0 means 1.
	requests int
	// dir is the part of the workload's keys that names it, such as "/r".
	dir string
	// accepts, if not nil, reports whether the workload can use a new key next to a region's start key.
	accepts func(key string) bool
}

// The choices of a turn, in percent.
const (
	// spotWritePct applies to a turn that may write.
	spotWritePct = 55
	// spotColdPct is the share of the further reads that go to any key of the spot. They see the data that
	// a snapshot or a recovery has brought.
	spotColdPct = 50
	// newOwnerWritePct is the share of the first writes after a change that go straight to the new owner.
	// Only once it has acknowledged one can the old owner be wrong.
	newOwnerWritePct = 75
	// cachedWritePct is the share of the other writes that follow the client's own cache.
	cachedWritePct = 50
	// Of the reads, involvedReadPct go to a node that loses or gains the keys, replicaReadPct go to any
	// replica, and the others follow the client's own cache.
	involvedReadPct = 55
	replicaReadPct  = 20
	// followerReadPct is the share of the reads at an involved node that it may serve as a follower.
	followerReadPct = 50
)

const (
	// spotReadsMax bounds the reads of a turn.
	spotReadsMax = 10
	// Once nothing has changed for uneventfulSpans times Attention.Span, a turn has only one read.
	// Further ones would meet the same state.
	uneventfulSpans = 2
	// A turn ends after a read that takes longer than Attention.Span divided by slowReadDivisor.
	slowReadDivisor = 16
	// One client in patientOdds waits for its writes for patientSpans times Attention.Span, so that it
	// receives even a node's latest verdict on them.
	patientOdds  = 3
	patientSpans = 40
	// The read that spans a change waits for patientReadSpans times Attention.Span.
	patientReadSpans = 2
)

// takeTurn usually writes a key of the spot, and then reads it. The read has to see the write, whichever
// node serves it. A client of the reserve only reads once.
func (c *Ctx) takeTurn(s *spot, inReserve bool) {
	began := c.Proc.Now()
	defer c.route(c.usualRoute())
	c.waitForRateLimit()
	key := c.hotKeyOf(s)
	if key == "" {
		return
	}
	if !s.isSample && !inReserve {
		c.writeAndRead(s, key)
	} else if succeeded := c.readPatiently(Route{}, key); succeeded && s.isSample {
		c.Attention.finish(s)
	}
	if c.Proc.Now() == began {
		c.Proc.Sleep(instantPause)
	}
}

// readPatiently reads a key with enough patience to outlast a change, and reports whether that has
// succeeded.
func (c *Ctx) readPatiently(r Route, key string) bool {
	r.Key, r.Patience = key, patientReadSpans*c.Attention.Span
	c.route(r)
	first := c.Rec.Len()
	c.get(key) // a scan or a transaction may need other regions too
	return slices.ContainsFunc(c.Rec.Since(first), func(op *checker.Op) bool { return op.Outcome == checker.Ok })
}

// writeAndRead makes the calls of an ordinary turn, beginning with the given key.
func (c *Ctx) writeAndRead(s *spot, key string) {
	mayWrite := !s.readOnly && !s.needsRead && !c.isReadOnly()
	if s.needsRead {
		s.needsRead = false
		if succeeded := c.readPatiently(c.readRoute(s, key), key); !succeeded || c.Attention.hasNewEvent() {
			return
		}
	}
	if mayWrite && (s.needsWrite || c.percent(spotWritePct)) {
		c.Keys.spots.writes[key]++
		c.route(c.writeRoute(s, key))
		first := c.Rec.Len()
		c.spotCalls.write(key)
		s.needsWrite = s.needsWrite && !slices.ContainsFunc(c.Rec.Since(first), hasChanged)
	}
	for range 1 + c.Rand.IntN(spotReadsMax) {
		c.route(c.readRoute(s, key))
		sent := c.Proc.Now()
		c.spotCalls.read(key)
		if all := c.Keys.within(s.Spot); len(all) > 0 && c.percent(spotColdPct) {
			key = xrand.Pick(c.Rand, all...)
		}
		isSlow := c.Proc.Now().Sub(sent) > c.Attention.Span/slowReadDivisor
		if isSlow || c.Pace != nil || c.Attention.hasNewEvent() || c.Attention.isUneventful(sent, s) {
			break
		}
	}
}

// hasChanged reports whether an operation has certainly changed its key.
func hasChanged(op *checker.Op) bool { return op.Outcome == checker.Ok && mayHaveChanged(op) }

// patienceDivisors divide Attention.Span to give the time for which a call at a spot waits. Most give up
// soon, so that clients stay available while some regions do not respond. Later turns try again.
var patienceDivisors = []time.Duration{1, 4, 12, 12, 12}

func (c *Ctx) patience() time.Duration {
	perRequest := c.Attention.Span / xrand.Pick(c.Rand, patienceDivisors...)
	return perRequest * time.Duration(max(c.spotCalls.requests, 1))
}

func (c *Ctx) writeRoute(s *spot, key string) Route {
	if s.Patient {
		return Route{}
	}
	r := Route{Key: key, Patience: c.patience()}
	switch roll := c.roll(); {
	case len(s.Nodes) == 0:
	case s.needsWrite && roll.selects(newOwnerWritePct):
		r.Node = s.Nodes[len(s.Nodes)-1]
	case !c.percent(cachedWritePct):
		r.Node = xrand.Pick(c.Rand, s.Nodes...)
	}
	if (c.ID+1)%patientOdds == 0 && !c.Keys.isAfterLoss { // those clients must be able to stop soon
		r.Patience = patientSpans * c.Attention.Span
	}
	return r
}

func (c *Ctx) readRoute(s *spot, key string) Route {
	if s.Patient {
		return Route{}
	}
	r := Route{Key: key, Patience: c.patience()}
	switch roll := c.roll(); {
	case roll.selects(involvedReadPct) && len(s.Nodes) > 0:
		r.Node = xrand.Pick(c.Rand, s.Nodes...)
		r.FollowerRead = c.percent(followerReadPct)
	case roll.selects(replicaReadPct):
		r.AnyReplica = true
		r.Pick = c.Rand.Uint32()
		r.FollowerRead = true
	}
	return r
}

// defaultSpotCalls gives a client of registers, lists, sets or counters the usual calls of its model,
// unless it has chosen others or has set spotCalls.dir alone.
func (c *Ctx) defaultSpotCalls() {
	if c.spotCalls.dir != "" {
		return
	}
	if _, hasObjects := updates[c.Model]; hasObjects {
		c.useObjectsAtSpots("/o")
	} else if c.Model == "" {
		c.useRegistersAtSpots("/r")
	}
}

// useRegistersAtSpots makes the client treat the keys at spots as registers under dir.
func (c *Ctx) useRegistersAtSpots(dir string) {
	c.spotCalls = spotCalls{
		dir:  dir,
		read: func(key string) { c.Keys.spots.states[key] = c.get(key) },
		write: func(key string) {
			last := c.Keys.spots.states[key]
			if !c.tryWrite(c.roll(), spotWrites, key, &last) {
				last = c.replace(key, last)
			}
			c.Keys.spots.states[key] = last
		},
	}
}

// spotWrites is the mix of the writes at a spot, apart from puts. The conditional ones have a different
// effect if they are applied twice, or to another state.
var spotWrites = writeMix{cas: 25, compareAndDelete: 15, mismatchPct: 40}
