package report

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// failurePath holds the nodes, the keys and the times through which something can have reached a violation.
// Its methods look up whether a fault or a change has touched them.
type failurePath struct {
	*stepList
	focus Focus
	// nodes lists those that have received a request of the counterexample, or that the violation names.
	nodes []world.NodeID
	// responder has given the wrong response, or is 0.
	responder world.NodeID
	// replicas lists the nodes that held the failed keys in period. It is empty if they are unknown.
	replicas []world.NodeID
	// period extends from the last write that the wrong response had to reflect, to that response. For another
	// violation, it is its onset.
	period timeRange
	// times holds period with the context before it, and the times of the other steps.
	times []timeRange
}

// A contact is the way in which something has touched a failurePath. The zero value is none.
type contact struct {
	// reason states it, as in "hit s2, which gave the wrong response".
	reason string
	// isDirect is set unless it has only touched another replica, or was mild.
	isDirect bool
	// isEarlier is set if it was over before the times of the path.
	isEarlier bool
	// precursor is "" unless it has reached the responder within the period.
	precursor Precursor
}

// newFailurePath returns the path for a list that has only the steps of the counterexample.
func newFailurePath(l *stepList) *failurePath {
	p := &failurePath{stepList: l, focus: NewFocus(l.v, l.d.Ranges), period: onset(l.v)}
	p.nodes = slices.Clone(p.focus.Failed.Nodes)
	for _, s := range l.steps {
		p.nodes = slices.Concat(p.nodes, s.nodes, s.receivers)
		if s.to == Open {
			s.to = s.from
		}
		if s.from != 0 && s.from <= p.period.to {
			p.times = append(p.times, s.timeRange)
		}
	}
	if wrong := xslices.Find(l.steps, func(s reportStep) bool { return s.Wrong }); len(wrong.ops) > 0 {
		p.responder = wrong.node
		p.period.from = max(p.period.from, itemAt(l.steps, l.lastWrite(l.steps)).from)
	}
	p.times = append(p.times, timeRange{from: p.period.from.Add(-contextWindow), to: p.period.to})
	if c := l.d.Cause; c != nil {
		p.nodes = append(p.nodes, c.Objects().Nodes...)
		p.times = append(p.times, timeRange{from: c.At.Add(-contextWindow), to: c.At})
	}
	for _, held := range l.d.Ranges {
		if p.focus.covers(held) && held.From <= l.end && (held.To >= p.period.from || len(l.v.Ops) == 0) {
			p.replicas = append(p.replicas, held.Stores...)
		}
	}
	return p
}

// hasNode reports whether a node is on the path.
func (p *failurePath) hasNode(n world.NodeID) bool { return slices.Contains(p.nodes, n) }

// isTimely reports whether an interval overlaps the times of the path.
func (p *failurePath) isTimely(during timeRange) bool {
	overlaps := func(t timeRange) bool { return t.distance(during) == 0 }
	return !isTimed(p.v) || slices.ContainsFunc(p.times, overlaps)
}

// dated completes a contact that has lasted for an interval.
func (p *failurePath) dated(c contact, during timeRange) contact {
	c.isEarlier = !p.isTimely(during)
	wasHealed := p.stage.Kind == AfterStage && during.to < p.stage.From // that step began on a healthy system
	mayHaveLasted := !wasHealed || (c.isDirect && len(p.nodes) > 0)
	if c.reason == "" || (c.isEarlier && (during.from > p.period.to || !mayHaveLasted)) {
		return contact{}
	}
	if len(p.v.Ops) == 0 || p.v.Wrong == 0 || p.period.distance(during) > 0 {
		c.precursor = ""
	}
	if c.isEarlier {
		c.reason = "earlier, " + c.reason
	}
	return c
}

// contactOfNodes returns the closest contact of something that has hit some nodes. kind counts only if one
// of them is the responder.
func (p *failurePath) contactOfNodes(nodes []world.NodeID, kind Precursor) contact {
	isReplica := func(n world.NodeID) bool { return slices.Contains(p.replicas, n) }
	hit := func(n world.NodeID, relation string) string { return "hit " + p.d.nodeName(n) + relation }
	onPath, replica := xslices.Find(nodes, p.hasNode), xslices.Find(nodes, isReplica)
	switch {
	case p.responder != 0 && slices.Contains(nodes, p.responder):
		return contact{isDirect: true, precursor: kind, reason: hit(p.responder, ", which gave the wrong response")}
	case onPath != 0 && len(p.v.Ops) > 0:
		return contact{isDirect: true, reason: hit(onPath, ", on the path of the requests")}
	case onPath != 0:
		return contact{isDirect: true, reason: hit(onPath, ", which the failure concerns")}
	case replica != 0:
		return contact{isDirect: len(p.nodes) == 0, reason: hit(replica, ", a replica")}
	case len(p.replicas) == 0 && len(nodes) > 0:
		return contact{isDirect: len(p.nodes) == 0, reason: hit(nodes[0], ", a member of the cluster")}
	}
	return contact{}
}

// contactOfChange returns the contact of a change. One of other keys has none, even on the same nodes.
func (p *failurePath) contactOfChange(c Change, during timeRange) contact {
	failed := p.focus.Failed
	kind := changePrecursors[c.Kind]
	// The keys of a merge are those of its source, so the ranges show whether the target has a failed key.
	hasFailedKey := func(r Range) bool {
		return slices.Contains(c.Others, r.Region) && r.From <= c.At && c.At <= r.To && failed.HasKeyIn(r.keys())
	}
	var touches bool
	switch {
	case len(failed.Keys) > 0 && len(xslices.Difference(failed.Keys, c.Except)) == 0:
	case !p.d.hasSeveralRegions():
		touches = true
	case len(failed.Keys) > 0:
		touches = slices.ContainsFunc(failed.Keys, c.Affects) || slices.ContainsFunc(p.d.Ranges, hasFailedKey)
	case len(p.focus.Lineage)+len(failed.Regions) > 0:
		touches = p.focus.Rate(c.Objects(), during.from, during.to) == Direct
	default:
		return p.dated(p.contactOfNodes(xslices.Filter(c.Nodes, p.hasNode), ""), during)
	}
	switch {
	case !touches:
		return contact{}
	case c.Unfinished:
		return p.contactOfAttempt(during)
	case c.Kind == world.SnapshotInstall || c.Kind == world.MembershipChange: // these concern single replicas
		return p.dated(cmp.Or(p.contactOfNodes(c.Nodes, kind), contact{reason: "changed the replicas"}), during)
	}
	return p.dated(contact{isDirect: true, precursor: kind, reason: onKeysReason}, during)
}

// onKeysReason is the reason of something that has concerned the failed keys, or their region.
const onKeysReason = "concerned the keys of the failure"

// contactOfAttempt returns the contact of a change of the failed objects that did not happen. That explains
// an outage more often than a wrong response.
func (p *failurePath) contactOfAttempt(during timeRange) contact {
	c := contact{isDirect: len(p.v.Ops) == 0, reason: "was attempted, but did not complete"}
	if p.v.Since != 0 && during.to >= p.v.Since {
		return c
	}
	return p.dated(c, during)
}

// contactOfRecord returns the closest contact of a fault or an action.
func (p *failurePath) contactOfRecord(f world.FaultRecord) contact {
	during := intervalOf(f)
	data := f.Objects()
	data.Nodes = nil
	onData := p.focus.Rate(data, during.from, during.to)
	switch {
	case p.reveals(f):
		return contact{isDirect: true, reason: "its result revealed the failure"}
	case len(f.Impairments) > 0:
		return p.contactOfImpairments(f, onData)
	case f.Inert() && (f.Active || (f.HasSource() && f.Evidence != "" && f.To() >= p.end)):
		return p.dated(contact{isDirect: onData == Direct, reason: "was in progress"}, during)
	case f.Inert() && onData == Direct && p.v.ConcernsProgress():
		return p.contactOfAttempt(during)
	case f.Inert():
		return contact{}
	case !f.IsFault() && f.Step != 0 && len(p.v.Ops) > 0 && !p.focus.Failed.SharesKeys(data):
		return contact{} // what such a call has done to the keys is a change of its own
	case onData == Direct:
		return p.dated(contact{isDirect: true, reason: onKeysReason}, during)
	case len(f.Nodes) > 0:
		c := p.contactOfNodes(f.Nodes, "")
		c.isDirect = c.isDirect && (f.IsFault() || len(p.nodes) > 0)
		return p.dated(c, during)
	case onData == Unrelated || (!f.IsFault() && (len(p.v.Ops) > 0 || f.Step != p.stage.Step)):
		return contact{}
	}
	return p.dated(contact{isDirect: f.IsFault() && len(p.nodes) == 0, reason: "may have hit any node"}, during)
}

// contactOfImpairments returns the closest contact of the impairments of a fault. onData is the relevance of
// its keys and regions.
func (p *failurePath) contactOfImpairments(f world.FaultRecord, onData Relevance) contact {
	var all []cause
	for _, i := range visibleImpairments(f.Impairments) {
		// A link matters only if its other end does. Clients have no lane, so they count as servers' peers.
		isBystander := func(n world.NodeID) bool {
			return p.d.hasNode(n) && p.contactOfNodes([]world.NodeID{n}, "") == contact{}
		}
		isElsewhere := len(i.Peers) > 0 && xslices.Count(i.Peers, isBystander) == len(i.Peers)
		isOfOtherRegion := i.Kind == world.LinksDegraded && onData == Unrelated
		wasOnlyArmed := i.Kind == world.NodeDisturbed && f.Inert()
		if isElsewhere || isOfOtherRegion || wasOnlyArmed || i.From() > p.end {
			continue
		}
		c := p.contactOfNodes([]world.NodeID{i.Node}, impairmentPrecursors[i.Kind])
		during := timeRange{from: i.From(), to: i.To()}
		if i.Mild || i.Kind == world.NodeSlowed || (i.Kind == world.ClockChanged && !p.isTimely(instant(during.from))) {
			c.isDirect, c.precursor = false, ""
		}
		all = append(all, cause{contact: p.dated(c, during)})
	}
	for _, i := range f.Impairments {
		isOwn := func(o checker.Op) bool { return o.Client == i.Client }
		during := timeRange{from: i.From(), to: i.To()}
		switch {
		case i.Kind == world.ClientImpaired && slices.ContainsFunc(slices.Concat(p.v.Ops, p.v.Witnesses), isOwn):
			all = append(all, cause{contact: p.dated(contact{isDirect: true, reason: "hit one of these clients"}, during)})
		case i.Kind != world.ClientImpaired && i.Node == 0 && onData != Unrelated && !f.Inert():
			all = append(all, cause{contact: p.dated(contact{isDirect: onData == Direct || len(p.nodes) == 0, reason: "may have hit any node"}, during)})
		}
	}
	if all = xslices.Filter(all, func(c cause) bool { return c.reason != "" }); len(all) == 0 {
		return contact{}
	}
	return slices.MinFunc(all, func(a, b cause) int {
		return cmp.Or(a.rank()-b.rank(), slices.Index(AllPrecursors, a.precursor)-slices.Index(AllPrecursors, b.precursor))
	}).contact
}
