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
		if n.NonVoter {
			continue
		}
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

// leaderAt returns the node that is known to lead the group at a time, or 0.
func (g Group) leaderAt(at world.Time) world.NodeID {
	if !g.existsAt(at) {
		return 0
	}
	return xslices.Find(g.Leaders, func(l Leadership) bool { return l.From <= at && (l.To == 0 || at < l.To) }).Node
}

// hasHealthyLeader reports whether a node that is healthy in a period is known to lead the group at
// a time. Its impaired voters are then followers, which matter only for the quorum.
func (g Group) hasHealthyLeader(p *period, at world.Time) bool {
	leader := g.leaderAt(at)
	return leader != 0 && p.isHealthy(leader)
}

// isNeeded reports whether requests need the group at a time of a period.
func (g Group) isNeeded(p *period, at world.Time) bool {
	if !g.existsAt(at) || g.Child == nil {
		return g.existsAt(at)
	}
	canVote := func(n world.NodeID) bool { return p.isHealthy(n) && !slices.Contains(g.Child.Waiting, n) }
	return !isMajority(g.Child.Voters, canVote)
}

// isMajority reports whether most of the voters match.
func isMajority(voters []world.NodeID, match func(world.NodeID) bool) bool {
	return 2*xslices.Count(voters, match) > len(voters)
}

// requirement determines when the requests of one streak had to succeed.
type requirement struct {
	class
	// all is the timeline of all effects, and major omits the minor ones.
	all, major *timeline
	failover   Failover
	// groups lists the groups that the requests have needed at any time.
	groups []Group
	// ignoresMinority demands more than a system promises: an untouched quorum must serve, whatever
	// happens to the other nodes.
	ignoresMinority bool
}

// requirementOf returns the requirement for a streak, from a time on.
func (j *judge) requirementOf(st *streak, from world.Time) requirement {
	needsAll := st.key == nil || slices.ContainsFunc(st.requests, func(r *request) bool { return r.isCompound })
	groups := xslices.Filter(j.groups, func(g Group) bool {
		return (g.To == 0 || g.To > from) && (needsAll || g.Holds == nil || g.Holds(st.key.name))
	})
	return j.newRequirement(st.class, groups)
}

// newRequirement returns the requirement for a class whose requests need some groups.
func (j *judge) newRequirement(c class, groups []Group) requirement {
	return requirement{class: c, all: j.timeline, major: j.major, failover: j.promise.Failover, groups: groups}
}

// demand describes whether requests must succeed at some time.
type demand struct {
	// pace is the rate at which time counts toward the limit, between 0 and 1.
	pace float64
	// excuse is the reason why pace is below 1, or "".
	excuse string
	// isVoid is set if the limit begins anew after the excuse. That of a minority only suspends it.
	isVoid bool
}

// fullDemand is the demand without any excuse.
var fullDemand = demand{pace: 1}

// demandAt returns the demand at a time.
func (req requirement) demandAt(at world.Time) demand {
	d := req.demandIn(req.major.at(at), at)
	if d != fullDemand || req.all == req.major {
		return d
	}
	p := req.all.at(at)
	if d = req.demandIn(p, at); d == fullDemand || p.pace() == 1 {
		return fullDemand
	}
	if req.isPartial { // most requests to a slow system may time out
		return demand{excuse: d.excuse}
	}
	return demand{excuse: d.excuse, pace: p.pace()}
}

// demandIn returns the demand at a time of a period, as if all of its effects were major.
func (req requirement) demandIn(p *period, at world.Time) demand {
	if p.ofAll != nil {
		return demand{excuse: p.ofAll.reason, isVoid: true}
	}
	if h := p.nodes[req.node]; h.condition != healthy {
		return demand{excuse: h.cause.reason, isVoid: true}
	}
	weakest, isHeld := fullDemand, false
	for _, g := range req.groups {
		if !g.isNeeded(p, at) {
			continue
		}
		isHeld = isHeld || !g.Service
		d := req.demandOn(g, p, at)
		if d.isVoid {
			return d
		}
		if weakest == fullDemand {
			weakest = d
		}
	}
	if !isHeld && len(p.effects) > 0 {
		return demand{excuse: p.effects[0].reason, isVoid: true}
	}
	return weakest
}

// demandOn returns the demand on one group at a time of a period.
func (req requirement) demandOn(g Group, p *period, at world.Time) demand {
	impaired := xslices.Filter(g.Voters, func(n world.NodeID) bool { return !p.isHealthy(n) })
	switch {
	case len(impaired) == 0:
		return fullDemand
	case !isMajority(g.Voters, p.isHealthy):
		decisive := impaired[(len(g.Voters)-1)/2] // the group can spare those before it
		return demand{excuse: p.nodes[decisive].cause.reason, isVoid: true}
	case (req.failover == NoFailover && !req.ignoresMinority) || (req.failover == Undeclared && !p.isImpaired):
		return demand{excuse: noFailoverReason, isVoid: true}
	case req.ignoresMinority || g.hasHealthyLeader(p, at):
		return fullDemand
	}
	for _, n := range impaired {
		h := p.nodes[n]
		// A dispensable node may lead without being reachable for each of the others.
		mayBypassNode := h.condition == dispensable && (req.node != 0 || req.isPartial)
		if h.condition == obstructive || mayBypassNode {
			return demand{excuse: h.cause.reason}
		}
	}
	return fullDemand
}

// impairedVoters returns the voters that have a major effect at a time, except the followers of
// healthy leaders.
func (req requirement) impairedVoters(at world.Time) (nodes []world.NodeID) {
	p := req.major.at(at)
	for _, g := range req.groups {
		for _, n := range g.Voters {
			if g.existsAt(at) && !p.isHealthy(n) && !slices.Contains(nodes, n) && !g.hasHealthyLeader(p, at) {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}

// isVoter reports whether a node votes in any of the groups at a time.
func (req requirement) isVoter(n world.NodeID, at world.Time) bool {
	return slices.ContainsFunc(req.groups, func(g Group) bool { return g.existsAt(at) && slices.Contains(g.Voters, n) })
}

// candidates returns the stores that may lead at a time.
func (req requirement) candidates(at world.Time) []world.NodeID {
	p, impaired := req.major.at(at), req.impairedVoters(at)
	mayLead := func(n Node) bool {
		if p.isHealthy(n.ID) {
			return req.isVoter(n.ID, at)
		}
		return !req.ignoresMinority && p.nodes[n.ID].condition != absent && slices.Contains(impaired, n.ID)
	}
	stores := xslices.Filter(req.major.nodes, func(n Node) bool { return !n.Service })
	return xslices.Select(stores, mayLead, func(n Node) world.NodeID { return n.ID })
}

// excuseFor returns the reason why a request has not reached a node that could serve it, or "".
func (req requirement) excuseFor(r *request) (reason string) {
	if e := req.major.clientEffect(r); e != nil {
		return e.reason
	}
	asked := r.asked
	if asked == 0 {
		asked = r.through
	}
	if h := req.major.at(r.invoked).nodes[asked]; h.condition >= obstructive {
		return h.cause.reason
	}
	return ""
}
