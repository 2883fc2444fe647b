package availability

import (
	"slices"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// noFailoverReason is the excuse of a system that declares NoFailover.
const noFailoverReason = "no failover declared"

// groupsOf returns the groups of a record, with those that it implies.
func groupsOf(record *Record) []Group {
	groups := slices.Clone(record.Groups)
	var stores []world.NodeID
	for _, n := range record.Nodes {
		if !n.Service {
			stores = append(stores, n.ID)
		} else if !slices.ContainsFunc(groups, func(g Group) bool { return slices.Contains(g.Voters, n.ID) }) {
			groups = append(groups, Group{Voters: []world.NodeID{n.ID}, Service: true})
		}
	}
	if len(stores) > 0 && !slices.ContainsFunc(groups, func(g Group) bool { return !g.Service }) {
		groups = append(groups, Group{Voters: stores})
	}
	return groups
}

// existsAt reports whether the group is needed at a time.
func (g Group) existsAt(at world.Time) bool { return g.From <= at && (g.To == 0 || at < g.To) }

// requirement determines when the requests of one streak had to succeed.
type requirement struct {
	class
	timeline *timeline
	failover Failover
	// groups lists the groups that the requests have needed at any time.
	groups []Group
}

// requirementOf returns the requirement for a streak, from a time on.
func (j *judge) requirementOf(st *streak, from world.Time) requirement {
	needsAll := st.key == nil || slices.ContainsFunc(st.requests, func(r *request) bool { return r.isCompound })
	groups := xslices.Filter(j.groups, func(g Group) bool {
		return (g.To == 0 || g.To > from) && (needsAll || g.Holds == nil || g.Holds(st.key.name))
	})
	return requirement{class: st.class, timeline: j.timeline, failover: j.promise.Failover, groups: groups}
}

// excuseAt returns the reason why the requests need not succeed at a time, or "" if they must.
func (req requirement) excuseAt(at world.Time) (reason string) {
	p := req.timeline.at(at)
	if p.ofAll != nil {
		return p.ofAll.reason
	}
	if h := p.nodes[req.node]; h.condition != healthy {
		return h.cause.reason
	}
	isHeld := false
	for _, g := range req.groups {
		if !g.existsAt(at) {
			continue
		}
		isHeld = isHeld || !g.Service
		if reason := req.excuseOf(g, p); reason != "" {
			return reason
		}
	}
	if !isHeld && len(p.effects) > 0 {
		return p.effects[0].reason
	}
	return ""
}

// excuseOf returns the reason why a group need not serve the requests in a period, or "".
func (req requirement) excuseOf(g Group, p *period) (reason string) {
	remaining := len(g.Voters)
	for _, n := range g.Voters {
		h := p.nodes[n]
		if h.condition == healthy {
			continue
		}
		remaining--
		// A dispensable node may lead without being reachable for each of the others.
		mayBypassNode := h.condition == dispensable && (req.node != 0 || req.isPartial)
		if h.condition == obstructive || mayBypassNode || 2*remaining <= len(g.Voters) {
			return h.cause.reason
		}
		if req.failover == NoFailover || (req.failover == Undeclared && !p.isImpaired) {
			return noFailoverReason
		}
	}
	return ""
}

// span is a period in which the requests are either excused, or must succeed within one limit.
type span struct {
	from, to world.Time
	// excuse is the reason why the requests need not succeed, or "".
	excuse string
	// loss is the reason why a voter has ceased to be healthy at the start, or "". The others may
	// then need another election, and so get the limit anew.
	loss string
}

// spans divides [from, to) into spans.
func (req requirement) spans(from, to world.Time) (spans []span) {
	times := []world.Time{from}
	for i := req.timeline.indexAt(from); req.timeline.endOf(i) < to; i++ {
		times = append(times, req.timeline.endOf(i))
	}
	for _, g := range req.groups {
		times = append(times, g.From, g.To)
	}
	times = slices.DeleteFunc(times, func(at world.Time) bool { return at < from || at >= to })

	for _, at := range xslices.SortedSet(times) {
		next := span{from: at, to: to, excuse: req.excuseAt(at), loss: req.lossAt(at)}
		if n := len(spans); n > 0 {
			if next.loss == "" && next.excuse == spans[n-1].excuse {
				continue
			}
			spans[n-1].to = at
		}
		spans = append(spans, next)
	}
	return spans
}

// lossAt returns span.loss for a span that begins at a time.
func (req requirement) lossAt(at world.Time) (reason string) {
	before, after := req.timeline.at(at-1), req.timeline.at(at)
	for _, n := range req.timeline.nodes {
		h := after.nodes[n.ID]
		if h.condition != healthy && before.nodes[n.ID].condition == healthy && req.isVoter(n.ID, at) {
			return h.cause.reason
		}
	}
	return ""
}

// isVoter reports whether a node votes in any of the groups at a time.
func (req requirement) isVoter(n world.NodeID, at world.Time) bool {
	return slices.ContainsFunc(req.groups, func(g Group) bool { return g.existsAt(at) && slices.Contains(g.Voters, n) })
}

// candidates returns the stores that may lead at a time.
func (req requirement) candidates(at world.Time) []world.NodeID {
	p := req.timeline.at(at)
	mayLead := func(n Node) bool { return !n.Service && p.nodes[n.ID].condition != absent && req.isVoter(n.ID, at) }
	return xslices.Select(req.timeline.nodes, mayLead, func(n Node) world.NodeID { return n.ID })
}

// excuseFor returns the reason why a request has not reached a node that could serve it, or "".
func (req requirement) excuseFor(r *request) (reason string) {
	if e := req.timeline.clientEffect(r); e != nil {
		return e.reason
	}
	asked := r.asked
	if asked == 0 {
		asked = r.through
	}
	if h := req.timeline.at(r.invoked).nodes[asked]; h.condition >= obstructive {
		return h.cause.reason
	}
	return ""
}
