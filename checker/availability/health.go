package availability

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// backoffMax bounds the time that a node gets to notice the end of a cut or a pause. It is Linux's
// longest interval between two retransmissions of TCP.
const backoffMax = 2 * time.Minute

// pendingDelays is the number of its longest delays that a node gets to catch up after a slowdown.
const pendingDelays = 2

// effect is an impairment, or an Excuse, with the time that a system gets to recover from it.
type effect struct {
	world.Impairment
	// reason names the effect as an excuse.
	reason string
	// It holds during [from, to), and its aftermath lasts until recovered. The last two are
	// checker.Never while it is active.
	from, to, recovered world.Time
	isTolerated         bool
	// isInjected is set unless the effect is an Excuse.
	isInjected bool
	// healed is to, unless the system has replaced a node that stays impaired. It is then that
	// time.
	healed world.Time
}

// newEffect returns the effect of an impairment of a fault.
func newEffect(f world.FaultRecord, i world.Impairment, groups []Group, promise Promise) *effect {
	e := &effect{Impairment: i, reason: cmp.Or(f.Kind, "fault"), from: i.From(), to: i.To(), isInjected: true}
	e.isTolerated = promise.Tolerates != nil && promise.Tolerates(f, i)
	e.recovered = e.to.Add(aftermath(i, promise))
	if i.Lasting || (f.Active && i.ToS >= f.HealS) {
		e.to, e.recovered = checker.Never, checker.Never
	}
	e.healed = e.to
	if i.Lasting && i.Node != 0 && len(groups) > 0 {
		e.healed = max(f.To(), votesUntil(groups, i.Node))
	}
	return e
}

// votesUntil returns the time from which a node is in none of the groups, or checker.Never.
func votesUntil(groups []Group, n world.NodeID) (until world.Time) {
	for _, g := range groups {
		if slices.Contains(g.Voters, n) {
			until = max(until, cmp.Or(g.To, checker.Never))
		}
	}
	return until
}

// effectsOf returns the effects of a record.
func effectsOf(record *Record, promise Promise) (effects []*effect) {
	for _, f := range record.Faults {
		for _, i := range f.Impairments {
			if e := newEffect(f, i, record.Groups, promise); !e.Mild && (!e.isTolerated || e.Node != 0) {
				effects = append(effects, e)
			}
		}
	}
	for _, x := range record.Excuses {
		to := cmp.Or(x.To, checker.Never)
		disturbance := world.Impairment{Kind: world.NodeDisturbed, Node: x.Node}
		effects = append(effects, &effect{
			Impairment: disturbance,
			reason:     x.Reason,
			from:       x.From,
			to:         to,
			recovered:  to,
		})
	}
	return effects
}

// aftermath returns the time after an impairment until the limit begins.
func aftermath(i world.Impairment, promise Promise) time.Duration {
	// With exponential backoff, in TCP or above it, a retry can follow as late as the fault has
	// lasted.
	backoff := min(i.To().Sub(i.From()), backoffMax)
	switch i.Kind {
	case world.LinksCut, world.LinksDegraded, world.NodePaused, world.ClientImpaired:
		return backoff
	case world.NodeSlowed: // nothing was lost, so only the delays that have begun remain
		return pendingDelays * i.Delay()
	}
	return max(backoff, promise.Recovery-promise.Limit) // the node may have to restart
}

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
	periods []period
	// ofClients holds the effects on each client, which do not divide periods.
	ofClients map[int][]*effect
}

// newTimeline returns the timeline of a record.
func newTimeline(record *Record, promise Promise) *timeline {
	tl := &timeline{nodes: record.Nodes, ofClients: map[int][]*effect{}}
	var upcoming []*effect
	clientHealed := checker.Never // a system must also recover from the faults of its clients
	times := []world.Time{checker.Beginning}
	for _, e := range effectsOf(record, promise) {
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
	cuts := map[link]*effect{}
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
				p.disturb(peer, e)
			}
		case e.Kind == world.LinksCut && len(e.Peers) > 0:
			tl.addCuts(p, cuts, e)
		default:
			p.disturb(e.Node, e)
		}
	}
	if len(cuts) > 0 {
		tl.separate(p, cuts)
	}
}

// addCuts adds the links between nodes that an effect cuts. A cut from the clients disturbs the
// node.
func (tl *timeline) addCuts(p *period, cuts map[link]*effect, e *effect) {
	for _, peer := range e.Peers {
		l := link{from: e.Node, to: peer}
		if tl.node(peer).ID == 0 {
			p.disturb(e.Node, e)
		} else if cuts[l] == nil || cuts[l].to < e.to {
			cuts[l] = e
		}
	}
}

// separate takes nodes from the healthy ones until those are all connected. It is greedy, so it may
// overlook a quorum, which errs in favor of the system.
func (tl *timeline) separate(p *period, cuts map[link]*effect) {
	isHealthy := func(n Node) bool { return p.nodes[n.ID].condition == healthy }
	connected := xslices.Filter(tl.nodes, isHealthy)
	for {
		n, cause := mostCut(connected, cuts)
		if cause == nil {
			break
		}
		p.worsen(n.ID, dispensable, cause)
		connected = xslices.Without(connected, n)
	}

	for _, n := range tl.nodes {
		if isHealthy(n) || len(connected) == 0 {
			continue
		}
		isMute := true
		for _, other := range connected {
			out, in := cuts[link{from: n.ID, to: other.ID}], cuts[link{from: other.ID, to: n.ID}]
			isMute = isMute && out != nil && p.from < out.to
			if cause := cmp.Or(out, in); cause != nil && n.Service != other.Service {
				p.disturb(n.ID, cause) // no election separates a store from a service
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
func (p *period) disturb(n world.NodeID, cause *effect) {
	if cause.isTolerated {
		p.worsen(n, dispensable, cause)
	} else {
		p.worsen(n, obstructive, cause)
	}
}

// property returns the property that an outage in the period violates.
func (p *period) property() *checker.Property {
	if p.wasImpaired && !p.isImpaired {
		return &Recovery
	}
	return &Majority
}
