package availability

import (
	"cmp"
	"slices"
	"sort"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// condition is the health of a node.
type condition int

// The conditions of a node. If several apply, the last one counts.
const (
	// healthy nodes are unimpaired, and all connected to each other.
	healthy condition = iota
	// dispensable nodes may still lead, but must not keep the healthy ones from serving. They are
	// recovering, have lost some of their links, or have a tolerated impairment.
	dispensable
	// obstructive nodes may keep their leadership without being able to serve.
	obstructive
	// absent nodes cannot reach any healthy node, or lack their data.
	absent
)

// nodeHealth is the condition of a node, with its cause unless the node is healthy.
type nodeHealth struct {
	condition condition
	cause     *effect
}

// period is a time in which no effect begins or ends.
type period struct {
	from world.Time
	// effects lists the effects that hold, or whose aftermath does.
	effects []*effect
	// isImpaired is set if an injected impairment of any node holds, and wasImpaired once one has
	// begun.
	isImpaired, wasImpaired bool
	// nodes omits the healthy ones. It is nil until timeline.assess has been called.
	nodes map[world.NodeID]nodeHealth
	// ofAll is an effect that excuses everything, or nil. timeline.assess sets it.
	ofAll *effect
}

// timeline divides all time into periods. The last one has only the effects that are still active.
type timeline struct {
	nodes   []Node
	groups  []Group
	promise Promise
	periods []period
	// ofClients holds the effects on each client, which do not divide periods.
	ofClients map[int][]*effect
}

// newTimeline returns the timeline of some effects of a record.
func newTimeline(record *Record, promise Promise, effects []*effect) *timeline {
	tl := &timeline{nodes: record.Nodes, groups: record.Groups, promise: promise, ofClients: map[int][]*effect{}}
	var upcoming []*effect
	clientHealed := checker.Never // a system must also recover from the faults of its clients
	times := []world.Time{checker.Beginning}
	for _, e := range effects {
		if e.Kind == world.ClientImpaired {
			tl.ofClients[e.Client] = append(tl.ofClients[e.Client], e)
			clientHealed = min(clientHealed, e.to)
			continue
		}
		upcoming = append(upcoming, e)
		times = append(times, e.from, e.to, e.recovered, max(e.from, e.healed))
	}
	times = append(times, clientHealed)
	slices.SortStableFunc(upcoming, func(a, b *effect) int { return cmp.Compare(a.from, b.from) })

	var p period
	for _, now := range xslices.Without(xslices.SortedSet(times), checker.Never) {
		p.from = now
		p.wasImpaired = p.wasImpaired || now >= clientHealed
		for ; len(upcoming) > 0 && upcoming[0].from <= now; upcoming = upcoming[1:] {
			p.effects = append(p.effects, upcoming[0])
			p.wasImpaired = p.wasImpaired || upcoming[0].isInjected
		}
		p.effects = xslices.Filter(p.effects, func(e *effect) bool { return now < e.recovered })
		p.isImpaired = slices.ContainsFunc(p.effects, func(e *effect) bool { return e.isInjected && now < e.healed })
		tl.periods = append(tl.periods, p)
	}
	return tl
}

// indexAt returns the index of the period that includes a time.
func (tl *timeline) indexAt(at world.Time) int {
	return max(0, sort.Search(len(tl.periods), func(i int) bool { return tl.periods[i].from > at })-1)
}

// endOf returns the end of the period with an index.
func (tl *timeline) endOf(index int) world.Time {
	if index+1 == len(tl.periods) {
		return checker.Never
	}
	return tl.periods[index+1].from
}

// at returns the period that includes a time, with the health of its nodes.
func (tl *timeline) at(at world.Time) *period {
	p := &tl.periods[tl.indexAt(at)]
	if p.nodes == nil {
		tl.assess(p)
	}
	return p
}

// clientEffect returns an effect on the client of a request during that request, or nil.
func (tl *timeline) clientEffect(r *request) *effect {
	overlaps := func(e *effect) bool { return e.from <= r.returned && r.invoked < e.recovered }
	return xslices.Find(tl.ofClients[r.client], overlaps)
}

// node returns the node with an ID, or the zero Node if the ID is that of a client.
func (tl *timeline) node(id world.NodeID) Node {
	return xslices.Find(tl.nodes, func(n Node) bool { return n.ID == id })
}

// link is a directed link between two nodes.
type link struct{ from, to world.NodeID }

// assess sets the health of the nodes of a period.
func (tl *timeline) assess(p *period) {
	p.nodes = map[world.NodeID]nodeHealth{}
	cuts, degraded := map[link]*effect{}, map[link]*effect{}
	for _, e := range p.effects {
		isStop := e.Kind == world.NodeDown || e.Kind == world.NodePaused || e.Kind == world.DataDamaged
		switch {
		case e.Node == 0 || len(tl.nodes) == 0:
			p.ofAll = e
		case isStop && p.from < e.to:
			p.worsen(e.Node, absent, e)
		case isStop:
			p.worsen(e.Node, dispensable, e)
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
func (tl *timeline) joinsEquals(e *effect) bool {
	differs := func(id world.NodeID) bool {
		peer := tl.node(id)
		return peer.ID == 0 || peer.Service != tl.node(e.Node).Service
	}
	return len(e.Peers) > 0 && !slices.ContainsFunc(e.Peers, differs)
}

// blame disturbs one end of each degraded link, so that the healthy nodes have intact links among
// them. If either end will do, it spares a leader.
func (tl *timeline) blame(p *period, degraded map[link]*effect) {
	leads := func(n Node) bool {
		return slices.ContainsFunc(tl.groups, func(g Group) bool { return g.leaderAt(p.from) == n.ID })
	}
	follows := func(n Node) bool { return !leads(n) }
	nodes := xslices.Filter(tl.nodes, func(n Node) bool { return p.nodes[n.ID].condition < obstructive })
	nodes = slices.Concat(xslices.Filter(nodes, follows), xslices.Filter(nodes, leads))
	for n, cause := mostCut(nodes, degraded); cause != nil; n, cause = mostCut(nodes, degraded) {
		tl.disturb(p, n.ID, cause)
		nodes = xslices.Without(nodes, n)
	}
}

// addCuts adds the links between nodes that an effect cuts. A cut from the clients disturbs the
// node.
func (tl *timeline) addCuts(p *period, cuts map[link]*effect, e *effect) {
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
func (tl *timeline) separate(p *period, cuts map[link]*effect) {
	isHealthy := func(n Node) bool { return p.isHealthy(n.ID) }
	connected := xslices.Filter(tl.nodes, func(n Node) bool { return isHealthy(n) && !n.NonVoter })
	for {
		n, cause := mostCut(connected, cuts)
		if cause == nil {
			break
		}
		p.worsen(n.ID, dispensable, cause)
		connected = xslices.Without(connected, n)
	}
	// The non-voters come last, because their side of a partition may be larger than the quorum.
	for _, n := range xslices.Filter(tl.nodes, func(n Node) bool { return isHealthy(n) && n.NonVoter }) {
		if _, cause := mostCut(append(connected, n), cuts); cause != nil {
			p.worsen(n.ID, dispensable, cause)
		} else {
			connected = append(connected, n)
		}
	}

	for _, n := range tl.nodes {
		if isHealthy(n) || len(connected) == 0 {
			continue
		}
		isMute := true
		handsOver := tl.promise.HandsOver && !n.Service
		for _, other := range connected {
			out, in := cuts[link{from: n.ID, to: other.ID}], cuts[link{from: other.ID, to: n.ID}]
			isMute = isMute && out != nil && p.from < out.to
			if cause := cmp.Or(out, in); cause != nil && n.Service != other.Service && !handsOver {
				tl.disturb(p, n.ID, cause) // no election separates a store from a service
			}
		}
		if isMute {
			p.worsen(n.ID, absent, cuts[link{from: n.ID, to: connected[0].ID}])
		}
	}
}

// mostCut returns the node that is cut from the most others, with one of its cuts. It prefers a
// store to a service. cause is nil if all nodes are connected.
func mostCut(nodes []Node, cuts map[link]*effect) (worst Node, cause *effect) {
	highest := 0
	for _, n := range nodes {
		count := 0
		var example *effect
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
func (p *period) worsen(n world.NodeID, c condition, cause *effect) {
	if old := p.nodes[n]; c > old.condition || (c == old.condition && cause.to > old.cause.to) {
		p.nodes[n] = nodeHealth{condition: c, cause: cause}
	}
}

// disturb notes an effect that leaves a node running.
func (tl *timeline) disturb(p *period, n world.NodeID, cause *effect) {
	if tl.tolerates(n, cause) {
		p.worsen(n, dispensable, cause)
	} else {
		p.worsen(n, obstructive, cause)
	}
}

// tolerates reports whether the system must serve in spite of an effect on a node that may lead.
func (tl *timeline) tolerates(n world.NodeID, e *effect) bool {
	if e.LowSpace {
		return tl.promise.HandsOver && !tl.node(n).Service
	}
	return e.Kind == world.DiskImpaired && e.Bounded && e.Delay() <= tl.promise.SyncDelay
}

// isHealthy reports whether a node is healthy.
func (p *period) isHealthy(n world.NodeID) bool { return p.nodes[n].condition == healthy }

// pace returns the lowest pace of the minor effects, or 1.
func (p *period) pace() float64 {
	pace := 1.0
	for _, e := range p.effects {
		if e.isMinor {
			pace = min(pace, e.pace)
		}
	}
	return pace
}

// property returns the property that an outage in the period violates.
func (p *period) property() *checker.Property {
	if p.wasImpaired && !p.isImpaired {
		return &Recovery
	}
	return &Majority
}
