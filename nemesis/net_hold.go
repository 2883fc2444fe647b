package nemesis

import (
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var connectionHolds = Variant{
	Name:      "net/hold",
	About:     "one connection between two nodes delivers its data late, while others work",
	storesMin: 2,
	traits:    outlastsTimeouts,
	lasts:     true,
	needs:     []requirement{needHeldConnections},
	generate:  randomConnectionHold,
	forms: []form{{
		text: "hold-connection from {From:nodes} to {Nodes:nodes} [nth({Connection:1..1000})] " +
			"[segment({Segment:1..1000000})] [large]",
		prototype: holdConnection{Connection: 1, Segment: 1},
		about: "on each link from the first NODES to the second, holds back the next connection that carries " +
			"data, or the `nth` different one, from its next or a later `segment` on. With `large`, only " +
			"segments count that are clearly larger than an earlier one, unlike heartbeats. The data arrives " +
			"in order when the fault ends, even if its sender has closed the connection or is cut off by then",
		step: "holds back the data of one connection from {From} to {Nodes}, and then delivers it",
	}},
}

var needHeldConnections = processOnly(requirementOf[target.ConnectionHolds]("holding single connections"))

// holdConnection is the counterpart of delayMessages for a server whose messages are unknown. The sender
// usually times out, and repeats its request on another connection, which overtakes the first.
type holdConnection struct {
	// From selects the senders, and Nodes the receivers.
	From, Nodes Selector
	// The remaining fields are those of world.Interruption.
	Connection, Segment uint64
	Large               bool
}

// Inject holds one connection of each link on which no other fault does so.
func (f holdConnection) Inject(s *Scope) (Evidence, error) {
	choice := world.Interruption{Connection: f.Connection, Segment: f.Segment, Large: f.Large}
	links := 0
	forEachPair(s.SelectUp(f.From), s.Select(f.Nodes), func(from, to world.NodeID) {
		if from != to && holdConnectionOf(s, from, to, choice) {
			links++
		}
	})
	if links == 0 {
		s.Skipf("there is no such link without a held connection")
	}
	return Evidence{}, nil
}

// holdConnectionOf holds a connection of a link until the fault ends. It returns false if the link has a hold.
func holdConnectionOf(s *Scope, from, to world.NodeID, choice world.Interruption) bool {
	release := s.Capability[target.ConnectionHolds]().HoldConnection(from, to, choice)
	if release == nil {
		return false
	}
	s.Enter(subject{kind: world.LinksDegraded, node: from, peer: to, aspect: choice}, func() Evidence {
		ports, wasHeld := release()
		if !wasHeld {
			s.Amend(func(i *world.Impairment) { i.Mild = i.Mild || i.Node == from && i.Peers[0] == to })
			return withoutEffect("no such connection from %s to %s", s.Name(from), s.Name(to))
		}
		return withEffect("held %s:%d -> %s:%d", s.Name(from), ports.From, s.Name(to), ports.To)
	})
	return true
}

// The bounds of the generated values of holdConnection.Connection and holdConnection.Segment.
const (
	heldConnectionMax = 4
	heldSegmentMax    = 4
)

// randomConnectionHold returns a hold of the connections from or to a node, which is most often the leader.
func randomConnectionHold(d *Dice) Fault {
	leader, store := d.leader(), d.store()
	follower := Selector{Kind: SelectFollower, N: leader.N}
	if leader.Kind != SelectLeader {
		follower = Selector{Kind: SelectAny, N: leader.N + 1}
	}
	return d.withRandomConnection(xrand.Pick(d.rng,
		holdConnection{From: leader, Nodes: everyStore},
		holdConnection{From: leader, Nodes: follower},
		holdConnection{From: everyStore, Nodes: leader},
		holdConnection{From: store, Nodes: everyStore},
		holdConnection{From: everyStore, Nodes: store},
	))
}

func (d *Dice) withRandomConnection(f holdConnection) holdConnection {
	f.Connection, f.Segment = 1, 1
	choose(d,
		// Entries or a snapshot. Any other choice mostly catches a heartbeat, which does no harm.
		weighted(3, func() { f.Large = true }),
		// Any message, perhaps between a handshake and its request.
		weighted(1, func() { f.Segment = d.between(1, heldSegmentMax) }),
		// A connection that is new or seldom used, as for a vote.
		weighted(1, func() { f.Connection = d.between(2, heldConnectionMax) }),
	)()
	return f
}

// As long as a node is present, it soon repairs whatever its stale messages have damaged. A late connection
// is therefore held for long enough to be replaced, and released only after the loss of its node.

const (
	// If the target does not report its elections, one in lateConnectionOdds runs has late connections, and
	// at most lateConnectionsMax of them.
	lateConnectionOdds = 2
	lateConnectionsMax = 16
	// One in longLateOdds late connections is held for up to lateElectionsMax election times before
	// the loss, because the timeout of a transport may be that long. Such a hold takes much of a run.
	longLateOdds     = 8
	lateElectionsMax = 6
	// In one of lateResponseOdds holds of small segments, the data is for the lost node instead of from it.
	lateResponseOdds = 2
	// In one of lateRestartOdds rounds, the followers then restart. Their memory may hide damage to their logs.
	lateRestartOdds = 2
)

// lateHold returns the hold of a node's late connections, with its times before and after the node's loss.
func (g *generator) lateHold(node Selector) (f holdConnection, before, after time.Duration) {
	f = g.withRandomConnection(holdConnection{From: node, Nodes: everyStore})
	if !f.Large && xrand.OneIn(g.rng, lateResponseOdds) {
		f.From, f.Nodes = f.Nodes, f.From
	}
	election := g.election()
	before = g.logUniform(election*3/4, election*5/4)
	if xrand.OneIn(g.rng, longLateOdds) {
		before = g.logUniform(2*election, lateElectionsMax*election)
	}
	after = xrand.Pick(g.rng,
		g.logUniform(election/belowElection, election/4), // in the same term
		g.logUniform(election/2, 2*election),             // during or after the election
	)
	return f, before, after
}

// lateConnection generates a round that deposes a leader with late connections.
func (r *round) lateConnection() {
	hold, before, after := r.lateHold(matchedStore)
	held := r.inTerm(0, hold)
	restart := r.inTerm(before+after+r.election()/soonDivisor, r.crash(Selector{Kind: SelectMajority}))
	if !r.can(hold) || !r.depose(before, r.upTo(r.election()/backlogDivisor)) {
		return
	}
	r.add(0, before+after, held)
	if xrand.OneIn(r.rng, lateRestartOdds) {
		r.add(0, faultDurationMin, restart)
	}
	// The leader must last, so the previous round gets time to finish.
	delay := r.election() / backlogDivisor
	for i := range r.entries {
		r.entries[i].At += delay
	}
	r.length += delay
}

// lateConnections gives late connections to some of the nodes that s takes away, in a run without rounds.
func (g *generator) lateConnections(enabled []Variant, s Schedule) (holds Schedule) {
	isPossible := includes(enabled, connectionHolds.Name) && !g.hasElections() && !g.opts.Light
	if !isPossible || !xrand.OneIn(g.rng, lateConnectionOdds) {
		return nil
	}
	var free time.Duration // the end of the previous hold
	for _, loss := range s {
		node, ok := lostNode(loss.Fault)
		if !ok || len(holds) == lateConnectionsMax {
			continue
		}
		if f, before, after := g.lateHold(node); loss.At-before >= free {
			holds = append(holds, g.plannedEntry(enabled, f, loss.At-before, before+after)...)
			free = loss.At + after
		}
	}
	return holds
}

// lostNode returns the selector of the store that a fault takes away as soon as it is due.
func lostNode(f Fault) (node Selector, ok bool) {
	switch f := f.(type) {
	case Kill:
		if !f.Graceful {
			node = f.Nodes
		}
	case pauseFault:
		node = f.Nodes
	case Partition:
		node = f.First
	}
	return node, node.Kind == SelectLeader || node.Kind == SelectStore
}
