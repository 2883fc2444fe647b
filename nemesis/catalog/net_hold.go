package catalog

import (
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// ConnectionHolds is the variant of HoldConnection.
var ConnectionHolds = fault.Variant{
	Name:      "net/hold",
	About:     "one connection between two nodes delivers its data late, while others work",
	StoresMin: 2,
	Traits:    fault.OutlastsTimeouts,
	Lasts:     true,
	Needs:     []fault.Requirement{needHeldConnections},
	Generate:  randomConnectionHold,
	Forms: []fault.Form{{
		Text: "hold-connection from {From:nodes} to {Nodes:nodes} [nth({Connection:1..1000})] " +
			"[segment({Segment:1..1000000})] [large]",
		Prototype: HoldConnection{Connection: 1, Segment: 1},
		About: "on each link from the first NODES to the second, holds back the next connection that carries " +
			"data, or the `nth` different one, from its next or a later `segment` on. With `large`, only " +
			"segments count that are clearly larger than an earlier one, unlike heartbeats. The data arrives " +
			"in order when the fault ends, even if its sender has closed the connection or is cut off by then",
		Step: "holds back the data of one connection from {From} to {Nodes}, and then delivers it",
	}},
}

var needHeldConnections = fault.ProcessOnly(fault.Requires[target.ConnectionHolds]("holding single connections"))

// HoldConnection is the counterpart of DelayMessages for a server whose messages are unknown. The sender
// usually times out, and repeats its request on another connection, which overtakes the first.
type HoldConnection struct {
	// From selects the senders, and Nodes the receivers.
	From, Nodes fault.Selector
	// The remaining fields are those of world.Interruption.
	Connection, Segment uint64
	Large               bool
}

// Inject holds one connection of each link on which no other fault does so.
func (f HoldConnection) Inject(s *fault.Scope) (fault.Evidence, error) {
	choice := world.Interruption{Connection: f.Connection, Segment: f.Segment, Large: f.Large}
	links := 0
	fault.ForEachPair(s.SelectUp(f.From), s.Select(f.Nodes), func(from, to world.NodeID) {
		if from != to && holdConnectionOf(s, from, to, choice) {
			links++
		}
	})
	if links == 0 {
		s.Skipf("there is no such link without a held connection")
	}
	return fault.Evidence{}, nil
}

// holdConnectionOf holds a connection of a link until the fault ends. It returns false if the link has a hold.
func holdConnectionOf(s *fault.Scope, from, to world.NodeID, choice world.Interruption) bool {
	release := s.Capability[target.ConnectionHolds]().HoldConnection(from, to, choice)
	if release == nil {
		return false
	}
	s.Enter(fault.Subject{Kind: world.LinksDegraded, Node: from, Peer: to, Aspect: choice}, func() fault.Evidence {
		ports, wasHeld := release()
		if !wasHeld {
			s.Amend(func(i *world.Impairment) { i.Mild = i.Mild || i.Node == from && i.Peers[0] == to })
			return fault.WithoutEffect("no such connection from %s to %s", s.Name(from), s.Name(to))
		}
		return fault.WithEffect("held %s:%d -> %s:%d", s.Name(from), ports.From, s.Name(to), ports.To)
	})
	return true
}

// The bounds of the generated values of HoldConnection.Connection and HoldConnection.Segment.
const (
	heldConnectionMax = 4
	heldSegmentMax    = 4
)

// randomConnectionHold returns a hold of the connections from or to a node, which is most often the leader.
func randomConnectionHold(d *fault.Dice) fault.Fault {
	leader, store := d.Leader(), d.Store()
	follower := fault.Selector{Kind: fault.SelectFollower, N: leader.N}
	if leader.Kind != fault.SelectLeader {
		follower = fault.Selector{Kind: fault.SelectAny, N: leader.N + 1}
	}
	return WithRandomConnection(d, xrand.Pick(d.Rand,
		HoldConnection{From: leader, Nodes: fault.EveryStore},
		HoldConnection{From: leader, Nodes: follower},
		HoldConnection{From: fault.EveryStore, Nodes: leader},
		HoldConnection{From: store, Nodes: fault.EveryStore},
		HoldConnection{From: fault.EveryStore, Nodes: store},
	))
}

// WithRandomConnection returns f with a random choice of its connection and segment.
func WithRandomConnection(d *fault.Dice, f HoldConnection) HoldConnection {
	f.Connection, f.Segment = 1, 1
	fault.Choose(d,
		// Entries or a snapshot. Any other choice mostly catches a heartbeat, which does no harm.
		fault.Weighted(3, func() { f.Large = true }),
		// Any message, perhaps between a handshake and its request.
		fault.Weighted(1, func() { f.Segment = d.Between(1, heldSegmentMax) }),
		// A connection that is new or seldom used, as for a vote.
		fault.Weighted(1, func() { f.Connection = d.Between(2, heldConnectionMax) }),
	)()
	return f
}
