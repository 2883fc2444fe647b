package generate

import (
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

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
func (g *generator) lateHold(node fault.Selector) (f catalog.HoldConnection, before, after time.Duration) {
	f = catalog.WithRandomConnection(g.Dice, catalog.HoldConnection{From: node, Nodes: fault.EveryStore})
	if !f.Large && xrand.OneIn(g.Rand, lateResponseOdds) {
		f.From, f.Nodes = f.Nodes, f.From
	}
	election := g.Election()
	before = g.LogUniform(election*3/4, election*5/4)
	if xrand.OneIn(g.Rand, longLateOdds) {
		before = g.LogUniform(2*election, lateElectionsMax*election)
	}
	after = xrand.Pick(g.Rand,
		g.LogUniform(election/fault.BelowElection, election/4), // in the same term
		g.LogUniform(election/2, 2*election),                   // during or after the election
	)
	return f, before, after
}

// deposeLate ends the current term with an absence of its leader, which has late connections. It reports whether
// the round may have those faults.
func (r *round) deposeLate(absence fault.Fault) bool {
	hold, before, after := r.lateHold(fault.MatchedStore)
	held := r.inTerm(0, hold)
	restart := r.inTerm(before+after+r.Election()/soonDivisor, r.crash(fault.Selector{Kind: fault.SelectMajority}))
	if !r.can(hold) || !r.deposeBy(absence, before, r.upTo(r.Election()/backlogDivisor)) {
		return false
	}
	r.add(0, before+after, held)
	if xrand.OneIn(r.Rand, lateRestartOdds) {
		r.add(0, faultDurationMin, restart)
	}
	return true
}

// lateConnection generates a round that deposes a leader with late connections.
func (r *round) lateConnection() {
	if !r.deposeLate(r.absence(fault.MatchedStore)) {
		return
	}
	// The leader must last, so the previous round gets time to finish.
	delay := r.Election() / backlogDivisor
	for i := range r.entries {
		r.entries[i].At += delay
	}
	r.length += delay
}

// lateConnections gives late connections to some of the nodes that s takes away, in a run without rounds.
func (g *generator) lateConnections(enabled []fault.Variant, s nemesis.Schedule) (holds nemesis.Schedule) {
	isPossible := nemesis.Includes(enabled, catalog.ConnectionHolds.Name) && !g.hasElections() && !g.Options.Light
	if !isPossible || !xrand.OneIn(g.Rand, lateConnectionOdds) {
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
func lostNode(f fault.Fault) (node fault.Selector, ok bool) {
	switch f := f.(type) {
	case catalog.Kill:
		if !f.Graceful {
			node = f.Nodes
		}
	case catalog.Pause:
		node = f.Nodes
	case catalog.Partition:
		node = f.First
	}
	return node, node.Kind == fault.SelectLeader || node.Kind == fault.SelectStore
}
