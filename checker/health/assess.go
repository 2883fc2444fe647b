package health

import (
	"cmp"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// node returns the node with an ID, or the zero Node if the ID is that of a client.
func (tl *Timeline) node(id world.NodeID) Node {
	return xslices.Find(tl.nodes, func(n Node) bool { return n.ID == id })
}

// link is a directed link between two nodes.
type link struct{ from, to world.NodeID }

// assess sets the health of the nodes of a period.
func (tl *Timeline) assess(p *Period) {
	p.nodes = map[world.NodeID]State{}
	cuts, degraded := map[link]*Effect{}, map[link]*Effect{}
	for _, e := range p.effects {
		isStop := e.isStop() || (e.isStalledDisk() && tl.handsOver(e.Node))
		switch {
		case e.Node == 0 || len(tl.nodes) == 0:
			p.OfAll = e
		case isStop && p.From < e.to:
			p.worsen(e.Node, Absent, e)
		case isStop:
			p.worsen(e.Node, Dispensable, e)
		case tl.node(e.Node).ID == 0: // the links from a client
			for _, peer := range e.Peers {
				tl.disturb(p, peer, e)
			}
		case e.Kind == world.LinksCut && len(e.Peers) > 0:
			tl.addCuts(p, cuts, e)
		case e.Kind == world.LinksDegraded && tl.joinsEquals(e):
			for _, peer := range e.Peers {
				degraded[link{from: e.Node, to: peer}] = e
			}
		default:
			tl.disturb(p, e.Node, e)
		}
	}
	if len(degraded) > 0 {
		tl.blame(p, degraded)
	}
	if len(cuts) > 0 {
		tl.separate(p, cuts)
	}
}

// joinsEquals reports whether an effect names its links, and those join only stores or only
// services.
func (tl *Timeline) joinsEquals(e *Effect) bool {
	differs := func(id world.NodeID) bool {
		peer := tl.node(id)
		return peer.ID == 0 || peer.Service != tl.node(e.Node).Service
	}
	return len(e.Peers) > 0 && !slices.ContainsFunc(e.Peers, differs)
}

// blame disturbs one end of each degraded link, so that the healthy nodes have intact links among
// them. If either end will do, it spares a leader.
func (tl *Timeline) blame(p *Period, degraded map[link]*Effect) {
	leads := func(n Node) bool {
		return slices.ContainsFunc(tl.groups, func(g Group) bool { return g.LeaderAt(p.From) == n.ID })
	}
	follows := func(n Node) bool { return !leads(n) }
	nodes := xslices.Filter(tl.nodes, func(n Node) bool { return p.nodes[n.ID].Condition < Obstructive })
	nodes = slices.Concat(xslices.Filter(nodes, follows), xslices.Filter(nodes, leads))
	for n, cause := mostCut(nodes, degraded); cause != nil; n, cause = mostCut(nodes, degraded) {
		tl.disturb(p, n.ID, cause)
		nodes = xslices.Without(nodes, n)
	}
}

// addCuts adds the links between nodes that an effect cuts. A cut from the clients disturbs the
// node.
func (tl *Timeline) addCuts(p *Period, cuts map[link]*Effect, e *Effect) {
	for _, peer := range e.Peers {
		l := link{from: e.Node, to: peer}
		if tl.node(peer).ID == 0 {
			tl.disturb(p, e.Node, e)
		} else if cuts[l] == nil || cuts[l].to < e.to {
			cuts[l] = e
		}
	}
}

// separate takes nodes from the healthy ones until those are all connected. It is greedy, so it may
// overlook a quorum, which errs in favor of the system.
func (tl *Timeline) separate(p *Period, cuts map[link]*Effect) {
	isHealthy := func(n Node) bool { return p.IsHealthy(n.ID) }
	connected := xslices.Filter(tl.nodes, func(n Node) bool { return isHealthy(n) && !n.NonVoter })
	for {
		n, cause := mostCut(connected, cuts)
		if cause == nil {
			break
		}
		p.worsen(n.ID, Dispensable, cause)
		connected = xslices.Without(connected, n)
	}
	// The non-voters come last, because their side of a partition may be larger than the quorum.
	for _, n := range xslices.Filter(tl.nodes, func(n Node) bool { return isHealthy(n) && n.NonVoter }) {
		if _, cause := mostCut(append(connected, n), cuts); cause != nil {
			p.worsen(n.ID, Dispensable, cause)
		} else {
			connected = append(connected, n)
		}
	}

	for _, n := range tl.nodes {
		if isHealthy(n) || len(connected) == 0 {
			continue
		}
		isMute := true
		handsOver := tl.handsOver(n.ID)
		for _, other := range connected {
			out, in := cuts[link{from: n.ID, to: other.ID}], cuts[link{from: other.ID, to: n.ID}]
			isMute = isMute && out != nil && p.From < out.to
			if cause := cmp.Or(out, in); cause != nil && n.Service != other.Service && !handsOver {
				tl.disturb(p, n.ID, cause) // no election separates a store from a service
			}
		}
		if isMute {
			p.worsen(n.ID, Absent, cuts[link{from: n.ID, to: connected[0].ID}])
		}
	}
}

// mostCut returns the node that is cut from the most others, with one of its cuts. It prefers a
// store to a service. cause is nil if all nodes are connected.
func mostCut(nodes []Node, cuts map[link]*Effect) (worst Node, cause *Effect) {
	highest := 0
	for _, n := range nodes {
		count := 0
		var example *Effect
		for _, other := range nodes {
			if e := cmp.Or(cuts[link{from: n.ID, to: other.ID}], cuts[link{from: other.ID, to: n.ID}]); e != nil {
				count++
				example = e
			}
		}
		if count > highest || (count == highest && worst.Service) {
			worst, cause, highest = n, example, count
		}
	}
	return worst, cause
}

// worsen gives a node a condition, unless it has one that takes precedence.
func (p *Period) worsen(n world.NodeID, c Condition, cause *Effect) {
	if old := p.nodes[n]; c > old.Condition || (c == old.Condition && cause.to > old.Cause.to) {
		p.nodes[n] = State{Condition: c, Cause: cause}
	}
}

// disturb notes an effect that leaves a node running.
func (tl *Timeline) disturb(p *Period, n world.NodeID, cause *Effect) {
	if tl.tolerates(n, cause) {
		p.worsen(n, Dispensable, cause)
	} else {
		p.worsen(n, Obstructive, cause)
	}
}

// tolerates reports whether the system must serve in spite of an effect on a node that may lead.
func (tl *Timeline) tolerates(n world.NodeID, e *Effect) bool {
	if e.LowSpace {
		return tl.handsOver(n)
	}
	return e.Kind == world.DiskImpaired && e.Bounded && e.Delay() <= tl.tolerance.SyncDelay
}

// handsOver reports whether Tolerance.HandsOver applies to a node.
func (tl *Timeline) handsOver(n world.NodeID) bool {
	return tl.tolerance.HandsOver && !tl.node(n).Service
}
