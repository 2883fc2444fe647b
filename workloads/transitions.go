package workloads

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/world"
)

// An Attention chooses keys, and sends any client to any node. A server with a single group has all keys in
// one place, and each of its clients is bound to a node. What a client should do at a change of leader
// then depends on its node:
//
//   - The clients of a leader that is cut off write without waiting, so that its log gains a long tail.
//     Once the successor has acknowledged a write, they read that key.
//   - Some of the others stand by, because a request would keep them waiting beyond the election.
//   - The clients of a new leader at once read the last write of its predecessor.
//   - Or all clients stay silent, because the first entry of a term repairs what the nodes have misunderstood.

// Transitions tells the clients of a server about its changes of leader. Its users must take turns, as procs
// do.
type Transitions struct {
	// Election is the server's election time.
	Election time.Duration
	// NodeOf returns the node to which a client is bound.
	NodeOf func(client int) world.NodeID
	// Sleep is like Proc.Sleep, but returns early if Wake is called.
	Sleep func(p world.Proc, d time.Duration)
	// Wake makes the calls of Sleep in progress return.
	Wake func()
	// Sparse makes the clients nearly idle, except in a surge. It replaces Ctx.Burst.
	Sparse bool
	// Planned holds the times of the faults, around which one in plannedOdds sparse clients is busy.
	Planned Burst

	// leader is the latest leader, which was elected at electedAt.
	leader    world.NodeID
	electedAt world.Time
	// predecessor is the leader before that one, or 0.
	predecessor world.NodeID
	// isCutOff is set from a call of CutOff until the next election.
	isCutOff bool
	// isSilent is set from a call of Silence until the next event.
	isSilent bool
	// events counts the calls of Elected and CutOff. The latest was at eventAt.
	events  int
	eventAt world.Time
	// surgeLeft is the number of operations that remain of the current surge, which ends at surgeEnd.
	surgeLeft int
	surgeEnd  world.Time
}

const (
	// A surge ends after an election time divided by surgeDivisor, and so does the reaction to an event.
	surgeDivisor = 2
	// sparsePauseElections bounds the pause of a client outside of a surge, in election times.
	sparsePauseElections = 2
	// plannedOdds leaves most clients free for the requests that follow a fault.
	plannedOdds = 4
	// electionSurge is the number of operations after an election, and faultSurge that after a fault.
	electionSurge = 6
	faultSurge    = 6
	// standbyElections bounds the time for which a client waits for an election, in election times.
	standbyElections = 2
	// One in busyWriterOdds sparse writers does not wait.
	busyWriterOdds = 3
	// tailWritesMax bounds the writes that one client sends to a leader that is cut off.
	tailWritesMax = 24
	// tailWriteTimeout is the timeout of these writes. It suffices to connect and to send a
	// request. Their failures are no evidence of an outage.
	tailWriteTimeout = 30 * time.Millisecond
	// successorPollInterval is the interval at which a client of a deposed leader looks for a new write.
	successorPollInterval = 10 * time.Millisecond
)

// Leader returns the node of the latest call of Elected, or 0.
func (t *Transitions) Leader() world.NodeID { return t.leader }

// Elected reports a new leader. If its predecessor was cut off, the clients make backlog further operations,
// which that node may miss.
func (t *Transitions) Elected(now world.Time, leader world.NodeID, backlog int) {
	if !t.isCutOff {
		backlog = 0
	}
	t.predecessor, t.leader, t.electedAt, t.isCutOff = t.leader, leader, now, false
	t.isSilent = false
	t.events++
	t.eventAt = now
	t.surge(now, electionSurge+backlog)
}

// Silence makes the clients send nothing at the start of the term that has just begun.
func (t *Transitions) Silence() { t.isSilent = true }

// CutOff reports that the leader has lost its quorum.
func (t *Transitions) CutOff(now world.Time) {
	t.isCutOff, t.isSilent = true, false
	t.events++
	t.eventAt = now
	t.surgeLeft = 0
	t.Wake()
}

// Disturbed reports any other start or end of a fault. The clients make backlog further operations.
func (t *Transitions) Disturbed(now world.Time, backlog int) { t.surge(now, faultSurge+backlog) }

// surge makes the clients perform at least n operations without a pause.
func (t *Transitions) surge(now world.Time, n int) {
	if now >= t.surgeEnd {
		t.surgeLeft = 0
	}
	t.surgeLeft = max(t.surgeLeft, n)
	t.surgeEnd = now.Add(t.Election / surgeDivisor)
	t.Wake()
}

// isSparse reports whether the client is nearly idle outside of surges. A Hold needs busy clients.
func (c *Ctx) isSparse() bool {
	return c.Transitions != nil && c.Transitions.Sparse && (c.Hold == nil || c.Hold.isHeld == nil)
}

// sparsePause returns the pause of a sparse client before its next ordinary operation.
func (c *Ctx) sparsePause() time.Duration {
	pause := c.randomDuration(sparsePauseElections * c.Transitions.Election)
	if (c.ID+1)%plannedOdds == 0 {
		return c.Transitions.Planned.untilNext(c.Proc.Now(), pause)
	}
	return pause
}

// followTransitions lets the time d pass, and meanwhile reacts to the changes of leader. If the client is
// sparse, it returns early for an operation of a surge.
func (c *Ctx) followTransitions(d time.Duration) {
	t := c.Transitions
	wasSparse := c.isSparse()
	for end := c.Proc.Now().Add(d); ; {
		for c.seenEvents != t.events && c.mayReact() {
			c.seenEvents = t.events
			c.react()
		}
		left := end.Sub(c.Proc.Now())
		if left <= 0 || c.isSparse() != wasSparse || (wasSparse && c.joinSurge()) {
			return
		}
		t.Sleep(c.Proc, left)
	}
}

// mayReact reports whether the client is free to make requests of its own choice.
func (c *Ctx) mayReact() bool {
	if c.spotCalls.read == nil || c.Pace != nil {
		return false
	}
	return !c.isSuspended() && !c.Hold.holds(c.ID) && !c.hasProbe() && !c.Stop()
}

// joinSurge reports whether the client takes an operation of the current surge. It leaves them to the others
// once one of its own has failed.
func (c *Ctx) joinSurge() bool {
	t := c.Transitions
	began := t.surgeEnd.Add(-t.Election / surgeDivisor)
	hasFailed := c.lastOpIs(func(op *checker.Op) bool { return op.Outcome != checker.Ok && op.Invoke >= began })
	if t.surgeLeft == 0 || c.Proc.Now() >= t.surgeEnd || hasFailed {
		return false
	}
	t.surgeLeft--
	return true
}

// lastOpIs reports whether the client has made an operation, and the latest one satisfies match.
func (c *Ctx) lastOpIs(match func(*checker.Op) bool) bool {
	return slices.ContainsFunc(c.Rec.Since(max(0, c.Rec.Len()-1)), match)
}

// react performs the client's part in the latest event.
func (c *Ctx) react() {
	t := c.Transitions
	node := t.NodeOf(c.ID)
	end := t.eventAt.Add(t.Election / surgeDivisor)
	switch {
	case t.isCutOff && node == t.leader && !c.isReadOnly():
		c.growTail(end)
		if c.isSparse() {
			c.awaitElection()
		}
	case t.isCutOff:
		if c.isReadOnly() || (c.isSparse() && !xrand.OneIn(c.Rand, busyWriterOdds)) {
			c.awaitElection()
		}
	case c.Proc.Now() >= end:
	case t.isSilent:
		c.standBy(end, end.Sub(c.Proc.Now()), t.eventAt)
	case node == t.leader && c.isReadOnly():
		c.readLastWrite()
	case node == t.leader && xrand.OneIn(c.Rand, 2):
		c.writeAnyKey()
	case node == t.predecessor && c.isReadOnly():
		c.standBy(end, successorPollInterval, t.electedAt)
		c.readLastWrite()
	}
}

// awaitElection stands by while the leader is cut off.
func (c *Ctx) awaitElection() {
	t := c.Transitions
	c.standBy(t.eventAt.Add(standbyElections*t.Election), t.Election/surgeDivisor, t.eventAt)
}

// standBy waits for the next event, or for the acknowledgment of a write that was sent after since. It looks
// at the given interval, until end.
func (c *Ctx) standBy(end world.Time, interval time.Duration, since world.Time) {
	for c.seenEvents == c.Transitions.events && c.Keys.records.lastWriteSent < since &&
		c.Proc.Now() < end && c.mayReact() {
		c.Transitions.Sleep(c.Proc, interval)
	}
}

// readLastWrite reads the key of the latest acknowledged write, if there is one.
func (c *Ctx) readLastWrite() {
	if key := c.Keys.records.lastWritten; key != "" {
		c.spotCalls.read(key)
	}
}

func (c *Ctx) writeAnyKey() {
	if key := c.hotKeyOf(new(spot)); key != "" {
		c.Keys.spots.writes[key]++
		c.spotCalls.write(key)
	}
}

// growTail sends writes until end, for as long as the node neither acknowledges nor rejects them. It may
// wait for a last one, which the node must not acknowledge when another entry takes its place in the log.
func (c *Ctx) growTail(end world.Time) {
	usual := c.timeout
	defer func() { c.timeout = usual }()
	c.timeout = tailWriteTimeout
	for range xrand.LogBetween(c.Rand, 1, tailWritesMax) {
		if c.Proc.Now() >= end || !c.Transitions.isCutOff {
			return
		}
		c.writeAnyKey()
		if !c.lastOpIs(func(op *checker.Op) bool { return op.Outcome == checker.Unknown }) {
			return
		}
	}
	if xrand.OneIn(c.Rand, 2) {
		c.timeout = standbyElections * c.Transitions.Election
		c.writeAnyKey()
	}
}
