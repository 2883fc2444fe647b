package checks

import (
	"time"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// PD decides from what the stores report, so a wrong report would excuse a wrong decision. While a
// cluster changes, reports lag and estimates err by amounts that only the store's heuristics
// determine. This file therefore compares them with the truth once the cluster is quiescent.

var checkReports = state.NewCheck("wrong report to PD",
	"The heartbeats of a quiescent cluster agree with its replicas, data and disks, and report its traffic.")

// truth compares one field of a report with the range that any correct store may report.
type truth struct {
	field                 string
	reported, least, most uint64
}

// Reports compares the stores' heartbeats with what the simulator knows.
type Reports struct {
	state.Script
	// regions and stores hold the latest heartbeats by the ID of their subject.
	regions map[uint64]*pdpb.RegionHeartbeatRequest
	stores  map[world.NodeID]*pdpb.StoreStats
	// writes and writtenBytes sum up the writes and deletions of all replicas.
	writes, writtenBytes uint64
	traffic              trafficTotals
}

// Watch starts to record the heartbeats. It must precede the start of the cluster.
func (r *Reports) Watch() {
	r.regions = map[uint64]*pdpb.RegionHeartbeatRequest{}
	r.stores = map[world.NodeID]*pdpb.StoreStats{}
	bus := r.Observer.Stores
	event.On(&bus.RegionHeartbeatBuilt, func(e event.RegionHeartbeatBuilt) {
		// A deposed leader may report after its successor.
		if id := e.Heartbeat.GetRegion().GetId(); e.Heartbeat.GetTerm() >= r.regions[id].GetTerm() {
			r.regions[id] = e.Heartbeat
		}
	})
	event.On(&bus.StoreHeartbeatBuilt, func(e event.StoreHeartbeatBuilt) { r.stores[e.Store] = e.Stats })
	countWrite := func(bytes int) {
		r.writes++
		r.writtenBytes += uint64(bytes)
	}
	event.On(&bus.Wrote, func(e event.Wrote) { countWrite(len(e.Key) + len(e.Value)) })
	event.On(&bus.Deleted, func(e event.Deleted) { countWrite(len(e.Start) + len(e.End)) })
	r.traffic.watch(bus)
}

// AwaitTrue waits until the latest heartbeats of a quiescent cluster agree with the truth.
func (r *Reports) AwaitTrue() {
	if r.Config.Regions > knobs.ManyRegions {
		return // their sizes may not have been measured yet
	}
	s := &r.Knobs.Store
	interval := r.Knobs.Ticks(max(s.HibernateReportTicks, s.RegionHeartbeatTicks, s.StoreHeartbeatTicks))
	limit := func() time.Duration { return state.SettleTimeout + knobs.ReportsMax*interval }
	r.CountChecks(checkReports, 1)
	r.AwaitResolved(checkReports, limit, r.findWrongReport)
	if field, operations := r.traffic.findUnreported(); field != "" {
		r.Violate(checkReports, "%s is 0 in every heartbeat, although their intervals cover %d such operations",
			field, operations)
	}
}

// findWrongReport describes a field of a latest heartbeat that is wrong, or returns "".
func (r *Reports) findWrongReport() phrase.Text {
	peers := r.Cluster.Peers(nil)
	for _, p := range peers {
		if !p.Leader {
			continue
		}
		if wrong := describeWrong(phrase.Region(p.Region.GetId()), r.truthsOfRegion(p)); !wrong.IsEmpty() {
			return wrong
		}
	}
	for _, n := range xslices.Filter(r.Cluster.Stores(), r.World.Up) {
		replicas := xslices.Count(peers, func(p event.Peer) bool { return p.Store == n })
		if replicas == 0 {
			continue // it may have been removed, and have stopped reporting
		}
		if wrong := describeWrong(phrase.Store(n), r.truthsOfStore(n, uint64(replicas))); !wrong.IsEmpty() {
			return wrong
		}
	}
	return phrase.Text{}
}

// truthsOfRegion returns the fields of the latest heartbeat of a leader's region, with their bounds.
func (r *Reports) truthsOfRegion(leader event.Peer) []truth {
	hb := r.regions[leader.Region.GetId()]
	truths := []truth{
		{"term", hb.GetTerm(), leader.Term, leader.Term},
		{"the number of down_peers", uint64(len(hb.GetDownPeers())), 0, 0},
		{"the number of pending_peers", uint64(len(hb.GetPendingPeers())), 0, 0},
	}
	bytes, keys, isKnown := r.Observer.Invariants.DataOf(leader.Region, leader.Applied, r.Workload.Transactions)
	if !isKnown || !r.Knobs.Store.MeasureSizes {
		return truths
	}
	// An estimate may count overwritten data for as long as the store likes. A size of 0 means
	// "unknown", so an empty region reports 1.
	return append(truths,
		truth{"approximate_size", hb.GetApproximateSize(), max(1, bytes/2), 1 + 2*bytes + r.writtenBytes},
		truth{"approximate_keys", hb.GetApproximateKeys(), keys / 2, 2*keys + r.writes})
}

// truthsOfStore returns the fields of the latest heartbeat of a store, with their bounds.
func (r *Reports) truthsOfStore(n world.NodeID, replicas uint64) []truth {
	stats := r.stores[n]
	used, free := r.Cluster.DiskUsage(n)
	var busy uint64
	if stats.GetIsBusy() {
		busy = 1
	}
	return []truth{
		{"region_count", uint64(stats.GetRegionCount()), replicas, replicas},
		{"is_busy", busy, 0, 0},
		{"used_size", stats.GetUsedSize(), used / 2, 2 * used},
		{"available", stats.GetAvailable(), 0, free + used},
	}
}

// describeWrong describes the first field of a subject's heartbeat that is out of bounds, or returns "".
func describeWrong(subject phrase.Text, truths []truth) phrase.Text {
	for _, t := range truths {
		switch {
		case t.reported < t.least:
			return phrase.Format("in the last heartbeat of %s, %s is %d, want at least %d",
				subject, t.field, t.reported, t.least)
		case t.reported > t.most:
			return phrase.Format("in the last heartbeat of %s, %s is %d, want at most %d",
				subject, t.field, t.reported, t.most)
		}
	}
	return phrase.Text{}
}
