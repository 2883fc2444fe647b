package workloads

import (
	"slices"
	"sync" //tidy:sync a real system reports its changes from any goroutine
	"time"

	"ordeal/world"
)

// Most bugs of a sharded system leave a wrong state for a moment, on one node, in the one region that is
// changing. Requests for random keys at random times rarely meet it. All clients therefore share an
// Attention, which lists the spots where something is happening. A client that is free takes a spot,
// writes one of its keys through one node, and reads it through another. These requests are recorded and
// checked like any others.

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
	// since is the time of the event.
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
}

// Attract sends clients to the spot of an event at once, and less and less often until Span has passed.
// If done is set, the keys have just changed their owner. The clients then write even during a read-only
// visit.
func (a *Attention) Attract(now world.Time, s Spot, done bool) {
	a.mu.Lock()
	next := &spot{Spot: s, due: now, since: now, needsWrite: done, needsRead: !done}
	forbidsWrites := func(visit *spot) bool { return visit.readOnly && visit.Keys.Overlaps(s.Keys) }
	next.readOnly = !done && slices.ContainsFunc(a.visits, forbidsWrites)
	// The next stage of a change replaces the previous one, and inherits its nodes.
	isSame := func(old *spot) bool { return old.Keys == s.Keys && s.Holds == nil }
	if i := slices.IndexFunc(a.events, isSame); i >= 0 {
		if len(s.Nodes) < 2 {
			next.Nodes = slices.Concat(a.events[i].Nodes[:min(len(a.events[i].Nodes), 2)], s.Nodes)
		}
		a.events = slices.Delete(a.events, i, i+1)
	}
	a.events = append(a.events[max(0, len(a.events)+1-spotsMax):], next)
	a.mu.Unlock()
	a.wake()
}

// Visit sends a client to a spot at the given mean interval, which must be positive, until leave is called.
func (a *Attention) Visit(now world.Time, s Spot, pause time.Duration, readOnly bool) (leave func()) {
	visit := &spot{Spot: s, due: now, pause: pause, readOnly: readOnly}
	a.mu.Lock()
	a.visits = append(a.visits, visit)
	a.mu.Unlock()
	a.wake()
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.visits = slices.DeleteFunc(a.visits, func(v *spot) bool { return v == visit })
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

// wake calls Wake, if there is one.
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

// hasUntended reports whether an event has had no turn yet.
func (a *Attention) hasUntended() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.events, func(s *spot) bool { return s.turns == 0 })
}

// take returns a spot whose turn is due, and schedules its next turn. It prefers the event that has had the
// fewest. If none is due, it returns the time until the next turn, or limit if that is shorter. random
// returns a number in [0, 1).
func (a *Attention) take(now world.Time, limit time.Duration, random func() float64) (_ *spot, wait time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.events = slices.DeleteFunc(a.events, func(s *spot) bool { return max(now, s.due).Sub(s.since) > a.Span })
	var next *spot
	for _, s := range slices.Backward(a.events) {
		if wait := s.untilDue(now, a.Span); wait > 0 {
			limit = min(limit, wait)
		} else if next == nil || s.turns < next.turns {
			next = s
		}
	}
	if next != nil {
		next.busy++
		if next.turns++; next.turns >= firstTurns {
			age := max(now.Sub(next.since), a.Span/spanDivisor)
			next.due = now.Add(time.Duration(2 * random() * (spotGrowth - 1) * float64(age)))
		}
		return next, 0
	}
	for _, s := range a.visits {
		if wait := s.untilDue(now, a.Span); wait > 0 {
			limit = min(limit, wait)
			continue
		}
		s.busy++
		s.due = now.Add(time.Duration(2 * random() * float64(s.pause)))
		return s, 0
	}
	return nil, limit
}

// untilDue returns the time until the spot may have a turn, or busyWait if it has too many in progress. The
// client that ends one of those looks again.
func (s *spot) untilDue(now world.Time, busyWait time.Duration) time.Duration {
	if s.busy >= busyTurnsMax {
		return busyWait
	}
	return s.due.Sub(now)
}

// release ends a turn that take has begun.
func (a *Attention) release(s *spot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s.busy--
}

// attend lets the time d pass, and meanwhile takes the turns that are due at any spot. With a d of 0, it
// takes at most one. It returns early once the client is stopped, or the calm has begun or ended.
func (c *Ctx) attend(d time.Duration) {
	a := c.Attention
	if a == nil || c.spotCalls.read == nil {
		if d > 0 {
			c.Proc.Sleep(d)
		}
		return
	}
	calm := a.calmPause()
	for end := c.Proc.Now().Add(d); ; {
		s, wait := a.take(c.Proc.Now(), end.Sub(c.Proc.Now()), c.Rand.Float64)
		switch {
		case s != nil:
			c.takeTurn(s)
			a.release(s)
		case wait > 0 && a.Sleep != nil:
			a.Sleep(c.Proc, wait)
		case wait > 0:
			c.Proc.Sleep(min(wait, a.Span/spotPollsPerSpan))
		}
		if c.Proc.Now() >= end || a.calmPause() != calm || c.Hold.holds(c.ID) || c.Stop() {
			return
		}
	}
}

// spotPollsPerSpan is how often a client that cannot be woken looks for new spots.
const spotPollsPerSpan = 8
