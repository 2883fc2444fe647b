package simtest

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker/report"
	"ordeal/world"
)

// AddToReport implements harness.Reporter.
func (sys system) AddToReport(d *report.Data) {
	r := sys.r
	d.Ranges, d.Operators, d.OperatorsLost = r.observer.timeline.ranges, r.observer.timeline.operators,
		r.observer.timeline.dropped
	d.Logs = r.log.Since(0)
	for _, n := range r.hibernationSamples {
		d.Hibernating = append(d.Hibernating, fmt.Sprintf("%d of %d peers (%s)", n.Hibernating, n.Peers, n.When))
	}
	d.Leaders = r.leaders()
	for _, g := range r.cluster.Regions() {
		v := report.Region{
			ID: g.ID, Start: g.Start, End: g.End, ConfVer: g.ConfVer, Version: g.Version, Leader: g.Leader,
			Term: g.Term,
		}
		for _, p := range g.Peers {
			v.Peers = append(v.Peers, world.NodeID(p.Store))
		}
		d.Regions = append(d.Regions, v)
	}
}

// leaders returns the leader history of all regions, sorted by region and time.
func (r *run) leaders() []report.Leader {
	all := make([]report.Leader, 0, len(r.observer.leaders))
	for _, l := range r.observer.leaders {
		all = append(all, report.Leader{Region: l.region, Store: l.store, From: l.at, Term: l.term})
	}
	slices.SortStableFunc(all, func(a, b report.Leader) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.From, b.From))
	})
	return all
}
