package availability

import (
	"cmp"
	"slices"

	"ordeal/checker/health"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// noFailoverReason is the excuse of a system that declares NoFailover.
const noFailoverReason = "no failover declared"

// hasHealthyLeader reports whether a node that is healthy in a period is known to lead the group at
// a time. Its impaired voters are then followers, which matter only for the quorum.
func hasHealthyLeader(g health.Group, p *health.Period, at world.Time) bool {
	leader := g.LeaderAt(at)
	return leader != 0 && p.IsHealthy(leader)
}

// isNeeded reports whether requests need the group at a time of a period.
func isNeeded(g health.Group, p *health.Period, at world.Time) bool {
	if !g.ExistsAt(at) || g.Child == nil {
		return g.ExistsAt(at)
	}
	canVote := func(n world.NodeID) bool { return p.IsHealthy(n) && !slices.Contains(g.Child.Waiting, n) }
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
	all, major *health.Timeline
	failover   Failover
	nodes      []health.Node
	// groups lists the groups that the requests have needed at any time.
	groups []health.Group
	// ignoresMinority demands more than a system promises: an untouched quorum must serve, whatever
	// happens to the other nodes.
	ignoresMinority bool
	// exceptLeaders limits ignoresMinority to the nodes that were not seen to lead.
	exceptLeaders bool
}

// ignores reports whether the impairment of a node excuses nothing at a time, as long as a quorum is
// untouched.
func (req requirement) ignores(n world.NodeID, at world.Time) bool {
	hasLed := func(g health.Group) bool { return g.ExistsAt(at) && g.LastLeaderAt(at) == n }
	return req.ignoresMinority && (!req.exceptLeaders || !slices.ContainsFunc(req.groups, hasLed))
}

// requirementOf returns the requirement for a streak, from a time on.
func (j *judge) requirementOf(st *streak, from world.Time) requirement {
	needsAll := st.key == nil || slices.ContainsFunc(st.requests, func(r *request) bool { return r.isCompound })
	groups := xslices.Filter(j.model.Groups, func(g health.Group) bool {
		return (g.To == 0 || g.To > from) && (needsAll || g.Holds == nil || g.Holds(st.key.name))
	})
	return j.newRequirement(st.class, groups)
}

// newRequirement returns the requirement for a class whose requests need some groups.
func (j *judge) newRequirement(c class, groups []health.Group) requirement {
	return requirement{
		class:    c,
		all:      j.timeline,
		major:    j.major,
		failover: j.promise.Failover,
		nodes:    j.record.Nodes,
		groups:   groups,
	}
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
	d := req.demandIn(req.major.At(at), at)
	if d != fullDemand {
		return d
	}
	p := req.all.At(at)
	if d = req.demandIn(p, at); d == fullDemand || p.Pace() == 1 {
		return fullDemand
	}
	if req.isPartial { // most requests to a slow system may time out
		return demand{excuse: d.excuse}
	}
	return demand{excuse: d.excuse, pace: p.Pace()}
}

// demandIn returns the demand at a time of a period, as if all of its effects were major.
func (req requirement) demandIn(p *health.Period, at world.Time) demand {
	if p.OfAll != nil {
		return demand{excuse: p.OfAll.Reason, isVoid: true}
	}
	if h := p.StateOf(req.node); h.Condition != health.Healthy {
		return demand{excuse: h.Cause.Reason, isVoid: true}
	}
	weakest, isHeld := fullDemand, false
	for _, g := range req.groups {
		if !isNeeded(g, p, at) {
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
	if !isHeld && p.AnyEffect() != nil {
		return demand{excuse: p.AnyEffect().Reason, isVoid: true}
	}
	return weakest
}

// demandOn returns the demand on one group at a time of a period.
func (req requirement) demandOn(g health.Group, p *health.Period, at world.Time) demand {
	impaired := xslices.Filter(g.Voters, func(n world.NodeID) bool { return !p.IsHealthy(n) })
	switch {
	case len(impaired) == 0:
		return fullDemand
	case !isMajority(g.Voters, p.IsHealthy):
		decisive := impaired[(len(g.Voters)-1)/2] // the group can spare those before it
		return demand{excuse: p.StateOf(decisive).Cause.Reason, isVoid: true}
	case (req.failover == NoFailover && !req.ignoresMinority) || (req.failover == Undeclared && !p.IsImpaired):
		return demand{excuse: noFailoverReason, isVoid: true}
	case hasHealthyLeader(g, p, at):
		return fullDemand
	}
	for _, n := range impaired {
		h := p.StateOf(n)
		// A dispensable node may lead without being reachable for each of the others.
		mayBypassNode := h.Condition == health.Dispensable && (req.node != 0 || req.isPartial)
		if (h.Condition == health.Obstructive || mayBypassNode) && !req.ignores(n, at) {
			return demand{excuse: h.Cause.Reason}
		}
	}
	return fullDemand
}

// impairedVoters returns the voters that have a major effect at a time, except the followers of
// healthy leaders.
func (req requirement) impairedVoters(at world.Time) (nodes []world.NodeID) {
	p := req.major.At(at)
	for _, g := range req.groups {
		for _, n := range g.Voters {
			if g.ExistsAt(at) && !p.IsHealthy(n) && !slices.Contains(nodes, n) && !hasHealthyLeader(g, p, at) {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}

// isVoter reports whether a node votes in any of the groups at a time.
func (req requirement) isVoter(n world.NodeID, at world.Time) bool {
	return slices.ContainsFunc(req.groups, func(g health.Group) bool { return g.ExistsAt(at) && slices.Contains(g.Voters, n) })
}

// candidates returns the stores that may lead at a time.
func (req requirement) candidates(at world.Time) []world.NodeID {
	p, impaired := req.major.At(at), req.impairedVoters(at)
	mayLead := func(n health.Node) bool {
		if p.IsHealthy(n.ID) {
			return req.isVoter(n.ID, at)
		}
		return !req.ignores(n.ID, at) && p.StateOf(n.ID).Condition != health.Absent && slices.Contains(impaired, n.ID)
	}
	stores := xslices.Filter(req.nodes, func(n health.Node) bool { return !n.Service })
	return xslices.Select(stores, mayLead, func(n health.Node) world.NodeID { return n.ID })
}

// excuseFor returns the reason why a request has not reached a node that could serve it, or "".
func (req requirement) excuseFor(r *request) (reason string) {
	if e := req.major.ClientEffect(r.client, r.invoked, r.returned); e != nil {
		return e.Reason
	}
	asked := cmp.Or(r.asked, r.through)
	if h := req.major.At(r.invoked).StateOf(asked); h.Condition >= health.Obstructive {
		return h.Cause.Reason
	}
	return ""
}
