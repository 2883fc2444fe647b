package report

import (
	"fmt"
	"slices"

	"ordeal/checker/internal/figure"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// nodeLanesMax bounds the nodes in the picture of a failure.
const nodeLanesMax = 5

// restOfCluster stands for the node of the lane that has the causes without another lane.
const restOfCluster world.NodeID = 0

// addLanes chooses the nodes of the picture, and adds their lanes.
func (il *illustrator) addLanes() {
	roles := il.roles()
	il.nodes = il.chooseNodes(roles)
	if slices.ContainsFunc(il.steps, func(s reportStep) bool { return !isEvidence(s) && len(il.lanesOf(s)) == 0 }) {
		il.nodes = append(il.nodes, restOfCluster)
	}
	for _, node := range il.nodes {
		lane := figure.Lane{Name: "cluster"}
		if node != restOfCluster {
			lane.Name = "node " + il.d.nodeName(node)
			lane.Roles = il.roleSpans(xslices.Filter(roles, func(r Role) bool { return r.Node == node }))
		}
		il.figure.Lanes = append(il.figure.Lanes, lane)
	}
	for _, s := range il.steps {
		il.addImpairments(s)
	}
}

// roles returns the roles during the steps, for the failed key or else for the failed region. The
// members of PD have the roles of their own group.
func (il *illustrator) roles() []Role {
	inRegion := func(id uint64) []Role {
		return xslices.Filter(il.d.Roles, func(r Role) bool { return r.Region == id })
	}
	var roles []Role
	failed := il.v.Objects()
	if len(failed.Keys) > 0 {
		roles = il.d.rolesOfKeys(failed.Keys)
	}
	switch {
	case len(roles) > 0:
	case !il.d.hasSeveralRegions():
		roles = xslices.Filter(il.d.Roles, func(r Role) bool { return r.Region != CoordinatorGroup })
	case len(failed.Regions) > 0:
		roles = inRegion(failed.Regions[0])
	}

	shown := instant(itemAt(il.steps, 0).from)
	for _, s := range il.steps {
		shown.to = max(shown.to, s.from)
		if isEvidence(s) && s.to != Open {
			shown.to = max(shown.to, s.to)
		}
	}
	roles = append(roles, inRegion(CoordinatorGroup)...)
	return xslices.Filter(roles, func(r Role) bool { return r.From <= shown.to && shown.from <= r.To })
}

// rolesOfKeys returns the roles for some keys, sorted by their start. If the keys differ in them, it omits the
// followers, because a lane would call a node a follower while it serves another key.
func (d *Data) rolesOfKeys(keys []string) []Role {
	each := xslices.Map(head(keys, stepsMax), d.RolesOfKey)
	differs := func(roles []Role) bool {
		return !slices.EqualFunc(roles, each[0], func(a, b Role) bool { return a.Region == b.Region })
	}
	if !slices.ContainsFunc(each, differs) {
		return each[0]
	}
	leaders := xslices.Filter(slices.Concat(each...), func(r Role) bool { return r.Kind == Leading || r.Kind == Deposed })
	sortRoles(leaders)
	return leaders
}

// chooseNodes returns the nodes that matter most, in the order of their IDs.
func (il *illustrator) chooseNodes(roles []Role) []world.NodeID {
	var failed, serving, leaders, targets, replicas []world.NodeID
	for _, s := range slices.Backward(il.steps) {
		switch {
		case s.Wrong || s.Kind == stepFailure:
			failed = append(failed, s.nodes...)
		case isEvidence(s):
			serving = append(serving, s.nodes...)
		}
	}
	for _, r := range slices.Backward(roles) {
		switch {
		case r.Region == CoordinatorGroup:
		case r.Kind == Leading:
			leaders = append(leaders, r.Node)
		default:
			replicas = append(replicas, r.Node)
		}
	}

	// A fault of many nodes needs no lanes for those that have nothing else to do with the failure.
	involved := slices.Concat(failed, serving, leaders, replicas)
	isInvolved := func(n world.NodeID) bool { return slices.Contains(involved, n) }
	for _, s := range slices.Backward(il.steps) {
		nodes := targetsOf(s)
		if near := xslices.Filter(nodes, isInvolved); len(near) > 0 {
			nodes = near
		}
		targets = append(targets, nodes...)
	}
	ranked := xslices.Filter(slices.Concat(failed, serving, leaders, targets, replicas), il.isServer)
	ranked = distinct(ranked, func(n *world.NodeID) world.NodeID { return *n })
	return xslices.SortedSet(head(ranked, nodeLanesMax))
}

// isServer reports whether a node belongs to the system, unlike the machine of the clients.
func (il *illustrator) isServer(id world.NodeID) bool {
	return id != restOfCluster && (il.d.hasNode(id) || len(il.d.Nodes) == 0)
}

// visibleImpairments returns those impairments of a fault that the lanes show. A link counts for both
// of its ends. A partition cuts links of all nodes, so only those remain that have lost the most.
func visibleImpairments(impairments []world.Impairment) []world.Impairment {
	var all []world.Impairment
	for _, i := range impairments {
		all = append(all, i)
		for _, peer := range i.Peers {
			reverse := i
			reverse.Node, reverse.Peers = peer, []world.NodeID{i.Node}
			all = append(all, reverse)
		}
	}

	peers := map[world.NodeID][]world.NodeID{}
	most := 0
	for _, i := range all {
		peers[i.Node] = xslices.SortedSet(append(peers[i.Node], i.Peers...))
		most = max(most, len(peers[i.Node]))
	}
	return xslices.Filter(all, func(i world.Impairment) bool {
		return i.Node != 0 && (len(i.Peers) == 0 || len(peers[i.Node]) == most)
	})
}

// targetsOf returns the nodes on whose lanes a step belongs.
func targetsOf(s reportStep) []world.NodeID {
	if impairments := visibleImpairments(s.impairments); len(impairments) > 0 {
		return xslices.Map(impairments, func(i world.Impairment) world.NodeID { return i.Node })
	}
	return s.nodes
}

// lanesOf returns the indexes of the lanes of a step.
func (il *illustrator) lanesOf(s reportStep) (lanes []int) {
	targets := targetsOf(s)
	for i, node := range il.nodes {
		belongs := slices.Contains(targets, node)
		if node == restOfCluster { // it is the last lane
			belongs = len(lanes) == 0 && !isEvidence(s)
		}
		if belongs {
			lanes = append(lanes, i)
		}
	}
	return lanes
}

// roleClasses holds the CSS class of each role.
var roleClasses = map[RoleKind]string{Leading: "leader", Deposed: "deposed", Following: "follower", Learning: "learner"}

// roleSpans returns the spans of the roles of one node, which are sorted by their start. It joins
// neighbors that would look alike. If two replicas on the node claim the key, the later one is
// shown.
func (il *illustrator) roleSpans(roles []Role) (spans []figure.Span) {
	sharded := il.d.hasSeveralRegions()
	for _, r := range roles {
		span := figure.Span{From: r.From, To: r.To, Class: roleClasses[r.Kind], Labels: []string{string(r.Kind)}}
		span.Serves = r.Kind == Leading || r.Kind == Deposed
		if sharded && r.Region != CoordinatorGroup {
			span.Labels = slices.Insert(span.Labels, 0, fmt.Sprintf("%s of region %d", r.Kind, r.Region))
		}
		if r.Term != 0 {
			span.Labels = slices.Insert(span.Labels, 0, fmt.Sprintf("%s, term %d", span.Labels[0], r.Term))
		}
		if r.Kind == Deposed {
			span.Labels = append(span.Labels, "deposed")
		}
		spans = appendSpan(spans, span)
	}
	return spans
}

// appendSpan adds a span, which either extends the last one or ends it.
func appendSpan(spans []figure.Span, next figure.Span) []figure.Span {
	if len(spans) == 0 {
		return []figure.Span{next}
	}
	last := &spans[len(spans)-1]
	if last.To >= next.From && last.Labels[0] == next.Labels[0] {
		last.To = max(last.To, next.To)
		return spans
	}
	last.To = min(last.To, next.From)
	return append(spans, next)
}

// impairmentLabels describes a node with each kind of impairment. During the other kinds, such as
// an armed failpoint, a node may well have worked normally, so its lane only calls the fault
// active.
var impairmentLabels = map[world.ImpairmentKind]string{
	world.NodeDown:      "down",
	world.NodePaused:    "paused",
	world.NodeSlowed:    "slow",
	world.LinksCut:      "cut off",
	world.LinksDegraded: "bad network",
	world.DiskImpaired:  "bad disk",
	world.DataDamaged:   "data damaged",
	world.ClockChanged:  "wrong clock",
}

// addImpairments shows on the lanes how long a step has lasted. A lane gets one span for each kind
// of impairment, so that a flapping fault cannot fill the picture.
func (il *illustrator) addImpairments(s reportStep) {
	for position, index := range il.lanesOf(s) {
		lane := &il.figure.Lanes[index]
		own := xslices.Filter(visibleImpairments(s.impairments), func(i world.Impairment) bool { return i.Node == il.nodes[index] })
		own = xslices.Filter(own, func(i world.Impairment) bool { return impairmentLabels[i.Kind] != "" })
		if (position == 0 || s.Kind == stepFault) && len(own) == 0 && il.overlapsEvidence(s) {
			labels := []string{s.Label + " in progress", s.Label}
			if s.Kind == stepFault {
				labels = []string{fmt.Sprintf("fault %d is active", s.Number), "active"}
			}
			lane.Faults = append(lane.Faults, figure.Span{From: s.from, To: s.to, Class: s.Kind, Labels: labels})
		}
		for _, kind := range distinct(own, func(i *world.Impairment) world.ImpairmentKind { return i.Kind }) {
			ofKind := xslices.Filter(own, func(i world.Impairment) bool { return i.Kind == kind })
			lane.Faults = append(lane.Faults, il.impairmentSpan(ofKind))
		}
	}
}

// overlapsEvidence reports whether s is a fault or a change during which a step of the evidence
// began.
func (il *illustrator) overlapsEvidence(s reportStep) bool {
	isDuring := func(e reportStep) bool { return isEvidence(e) && s.from <= e.from && e.from <= s.to }
	lasts := (s.Kind == stepFault || s.Kind == stepChange) && s.from < s.to
	return lasts && slices.ContainsFunc(il.steps, isDuring)
}

// impairmentSpan returns the span that covers impairments of one kind and one node.
func (il *illustrator) impairmentSpan(all []world.Impairment) figure.Span {
	first := all[0]
	label := impairmentLabels[first.Kind]
	span := figure.Span{From: first.From(), To: first.To(), Class: stepFault, Labels: []string{label}}
	var peers []world.NodeID
	hasBreaks := false
	for _, i := range all {
		hasBreaks = hasBreaks || i.From() > span.To
		peers = append(peers, xslices.Filter(i.Peers, il.isServer)...)
		span.From = min(span.From, i.From())
		span.To = max(span.To, i.To())
	}
	if hasBreaks {
		span.Labels = []string{label + " at times"}
	} else if first.Kind == world.LinksCut && len(peers) > 0 {
		span.Labels = []string{"cut off from " + xslices.Join(xslices.SortedSet(peers), ", ", il.d.nodeName), label}
	}
	return span
}
