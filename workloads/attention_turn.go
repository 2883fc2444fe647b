package workloads

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/world"
)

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

// spotCalls holds the calls with which a workload uses a key at a spot. It is zero for a workload that
// ignores spots.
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
	// A turn ends after a read that takes longer than Attention.Span divided by slowReadDivisor.
	slowReadDivisor = 16
	// One client in patientOdds waits for its writes for patientSpans times Attention.Span, so that it
	// receives even a node's latest verdict on them.
	patientOdds  = 3
	patientSpans = 40
)

// takeTurn usually writes a key of the spot, and then reads it. The read has to see the write, whichever
// node serves it.
func (c *Ctx) takeTurn(s *spot) {
	began := c.Proc.Now()
	defer c.route(c.usualRoute())
	c.waitForRateLimit()
	key := c.hotKeyOf(s)
	if key == "" {
		return
	}
	mayWrite := !s.readOnly && !s.needsRead && !c.isReadOnly()
	s.needsRead = false
	if mayWrite && (s.needsWrite || c.percent(spotWritePct)) {
		c.Keys.spotWrites[key]++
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
		if isSlow || c.Pace != nil || c.Attention.hasUntended() {
			break
		}
	}
	if c.Proc.Now() == began {
		c.Proc.Sleep(instantPause)
	}
}

// hasChanged reports whether an operation has certainly changed its key.
func hasChanged(op *checker.Op) bool { return op.Outcome == checker.Ok && mayHaveChanged(op) }

// patienceDivisors divide Attention.Span to give the time for which a call at a spot waits. Most give up
// soon, so that clients stay available while some regions do not respond. Later turns try again.
var patienceDivisors = []time.Duration{1, 4, 12, 12, 12}

// patience returns a random Route.Patience.
func (c *Ctx) patience() time.Duration {
	perRequest := c.Attention.Span / xrand.Pick(c.Rand, patienceDivisors...)
	return perRequest * time.Duration(max(c.spotCalls.requests, 1))
}

// usualRoute returns the route of the client's ordinary operations. Every other client gives those up after
// Attention.Span. All clients would otherwise soon wait for the one region that a fault has stopped.
func (c *Ctx) usualRoute() Route {
	if c.Attention == nil || c.ID%2 != 0 {
		return Route{}
	}
	return Route{Patience: c.Attention.Span}
}

// writeRoute returns the route of a write at a spot.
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
	if (c.ID+1)%patientOdds == 0 {
		r.Patience = patientSpans * c.Attention.Span
	}
	return r
}

// readRoute returns the route of a read at a spot.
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

// route passes a route to the client, if that can follow it. A route to a node is passed even if it is the
// current one, because the previous call may have led the client elsewhere.
func (c *Ctx) route(r Route) {
	if routable, ok := c.Client.(Routable); ok && (r != c.currentRoute || r.Node != 0) {
		c.currentRoute = r
		routable.Route(r)
	}
}

// useRegistersAtSpots makes the client treat the keys at spots as registers under dir.
func (c *Ctx) useRegistersAtSpots(dir string) {
	c.spotCalls = spotCalls{
		dir:  dir,
		read: func(key string) { c.Keys.spotStates[key] = c.get(key) },
		write: func(key string) {
			last := c.Keys.spotStates[key]
			if !c.tryWrite(c.roll(), spotWrites, key, &last) {
				last = c.put(key, c.value())
			}
			c.Keys.spotStates[key] = last
		},
	}
}

// spotWrites is the mix of the writes at a spot, apart from puts. The conditional ones have a different
// effect if they are applied twice, or to another state.
var spotWrites = writeMix{cas: 25, compareAndDelete: 15, mismatchPct: 40}
