package availability

import (
	"cmp"
	"slices"
	"time"

	"ordeal/checker/health"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// span is a period in which the demand on the requests does not change.
type span struct {
	from, to world.Time
	demand
	// renewal is the reason why the limit begins anew at the start, or "".
	renewal string
}

// spans divides [from, to) into spans.
func (req requirement) spans(from, to world.Time) (spans []span) {
	touched := touchedVoters{requirement: req}
	for _, at := range req.changes(from, to) {
		next := span{from: at, to: to, demand: req.demandAt(at)}
		if n := len(spans); n == 0 || spans[n-1].isVoid {
			touched.reset(at)
		} else if !next.isVoid {
			next.renewal = touched.addLosses(at)
		}
		if n := len(spans); n > 0 {
			if next.renewal == "" && next.demand == spans[n-1].demand {
				continue
			}
			spans[n-1].to = at
		}
		spans = append(spans, next)
	}
	return spans
}

// changes returns from, and the later times before to at which the demand may change, in order.
func (req requirement) changes(from, to world.Time) []world.Time {
	times := []world.Time{from}
	for i := req.all.IndexAt(from); req.all.EndOf(i) < to; i++ {
		times = append(times, req.all.EndOf(i))
	}
	for _, g := range req.groups {
		times = append(times, g.From, g.To)
		for _, l := range g.Leaders {
			times = append(times, l.From, l.To)
		}
	}
	return xslices.SortedSet(slices.DeleteFunc(times, func(at world.Time) bool { return at < from || at >= to }))
}

// touchedVoters holds the voters that have been impaired during an outage. The loss of a voter may
// cost another election, and so renews the limit. But as long as a quorum stays untouched, each of
// the others renews it only once.
type touchedVoters struct {
	requirement
	nodes []world.NodeID
}

// reset forgets all voters but those that are impaired at a time.
func (t *touchedVoters) reset(at world.Time) { t.nodes = t.impairedVoters(at) }

// addLosses adds the voters that cease to be healthy at a time. It returns span.renewal.
func (t *touchedVoters) addLosses(at world.Time) (reason string) {
	before, after := t.major.At(at-1), t.major.At(at)
	isIgnored := true
	for _, n := range t.impairedVoters(at) {
		if before.IsHealthy(n) && !slices.Contains(t.nodes, n) {
			t.nodes = append(t.nodes, n)
			reason = after.StateOf(n).Cause.Reason
			isIgnored = isIgnored && t.ignores(n, at)
		}
	}
	switch {
	case reason == "":
	case !t.leaveQuorums(at):
		t.reset(at)
	case isIgnored && t.node == 0: // t.nodes lacks the earlier impairments of t.node
		return ""
	}
	return reason
}

// leaveQuorums reports whether each group has a majority of untouched voters at a time.
func (t *touchedVoters) leaveQuorums(at world.Time) bool {
	isUntouched := func(n world.NodeID) bool { return !slices.Contains(t.nodes, n) }
	lacksQuorum := func(g health.Group) bool { return g.ExistsAt(at) && !isMajority(g.Voters, isUntouched) }
	return !slices.ContainsFunc(t.groups, lacksQuorum)
}

// stretch is a part of a streak whose requests had to succeed within one limit.
type stretch struct {
	// requests omits those that are no evidence.
	requests []*request
	// slowed lists the spans whose time does not count in full, in order.
	slowed []span
	// candidates returns the nodes that may lead at a time. It may be nil.
	candidates func(world.Time) []world.NodeID
}

// stretches divides the requests of a streak. excuse is the first reason why a request or some time
// does not count, or why the limit has begun anew.
func (req requirement) stretches(requests []*request) (all []*stretch, excuse string) {
	var current *stretch
	for _, sp := range req.spans(requests[0].invoked, requests[len(requests)-1].invoked+1) {
		excuse = cmp.Or(excuse, sp.excuse, sp.renewal)
		if current == nil || sp.isVoid || sp.renewal != "" {
			current = &stretch{candidates: req.candidates}
			all = append(all, current)
		}
		if sp.pace < 1 {
			current.slowed = append(current.slowed, sp)
		}
		for ; len(requests) > 0 && requests[0].invoked < sp.to; requests = requests[1:] {
			reason := req.excuseFor(requests[0])
			if reason == "" && sp.pace > 0 {
				current.requests = append(current.requests, requests[0])
			}
			excuse = cmp.Or(excuse, reason)
		}
	}
	return all, excuse
}

// exceeds reports whether the time that counts in [from, to) is longer than a limit.
func (s *stretch) exceeds(limit time.Duration, from, to world.Time) bool {
	counted := to.Sub(from)
	for _, sp := range s.slowed {
		if counted <= limit || sp.from >= to {
			break
		}
		if overlap := min(sp.to, to).Sub(max(sp.from, from)); overlap > 0 {
			counted -= time.Duration(float64(overlap) * (1 - sp.pace))
		}
	}
	return counted > limit
}
