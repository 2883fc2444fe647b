package health

import (
	"cmp"
	"slices"
	"sort"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Timeline divides all time into periods. The last one has only the effects that are still active.
type Timeline struct {
	nodes     []Node
	groups    []Group
	tolerance Tolerance
	periods   []Period
	// ofClients holds the effects on each client, which do not divide periods.
	ofClients map[int][]*Effect
}

// newTimeline returns the timeline of some effects of a model.
func newTimeline(m *Model, effects []*Effect) *Timeline {
	tl := &Timeline{nodes: m.Nodes, groups: m.Groups, tolerance: m.tolerance, ofClients: map[int][]*Effect{}}
	var upcoming []*Effect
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
	slices.SortStableFunc(upcoming, func(a, b *Effect) int { return cmp.Compare(a.from, b.from) })

	isService := func(n Node) bool { return n.Service }
	p := Period{
		negligible: m.tolerance.Negligible,
		services:   xslices.Select(m.Nodes, isService, func(n Node) world.NodeID { return n.ID }),
	}
	for _, now := range xslices.Without(xslices.SortedSet(times), checker.Never) {
		p.From = now
		p.WasImpaired = p.WasImpaired || now >= clientHealed
		for ; len(upcoming) > 0 && upcoming[0].from <= now; upcoming = upcoming[1:] {
			p.effects = append(p.effects, upcoming[0])
			p.WasImpaired = p.WasImpaired || upcoming[0].isInjected
		}
		p.effects = xslices.Filter(p.effects, func(e *Effect) bool { return now < e.recovered })
		p.IsImpaired = slices.ContainsFunc(p.effects, func(e *Effect) bool { return e.isInjected && now < e.healed })
		tl.periods = append(tl.periods, p)
	}
	return tl
}

// IndexAt returns the index of the period that includes a time.
func (tl *Timeline) IndexAt(at world.Time) int {
	return max(0, sort.Search(len(tl.periods), func(i int) bool { return tl.periods[i].From > at })-1)
}

// EndOf returns the end of the period with an index.
func (tl *Timeline) EndOf(index int) world.Time {
	if index+1 == len(tl.periods) {
		return checker.Never
	}
	return tl.periods[index+1].From
}

// Len returns the number of periods.
func (tl *Timeline) Len() int { return len(tl.periods) }

// Period returns the period with an index.
func (tl *Timeline) Period(index int) *Period {
	p := &tl.periods[index]
	if p.nodes == nil {
		tl.assess(p)
	}
	return p
}

// At returns the period that includes a time.
func (tl *Timeline) At(at world.Time) *Period { return tl.Period(tl.IndexAt(at)) }

// LastMatch returns the last time within [from, to] whose period matches, or 0 if there is none.
func (tl *Timeline) LastMatch(from, to world.Time, matches func(*Period) bool) world.Time {
	for i, first := tl.IndexAt(to), tl.IndexAt(from); i >= first; i-- {
		if matches(tl.Period(i)) {
			return min(tl.EndOf(i), to)
		}
	}
	return 0
}

// DisturbedUntil returns the last time within [from, to] at which a node was not healthy, or 0.
func (tl *Timeline) DisturbedUntil(n world.NodeID, from, to world.Time) world.Time {
	return tl.LastMatch(from, to, func(p *Period) bool { return !p.IsHealthy(n) })
}

// ClientEffect returns an effect on a client within [from, to], or nil.
func (tl *Timeline) ClientEffect(client int, from, to world.Time) *Effect {
	return xslices.Find(tl.ofClients[client], func(e *Effect) bool { return e.from <= to && from < e.recovered })
}
