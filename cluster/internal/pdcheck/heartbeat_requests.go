package pdcheck

import (
	"fmt"
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/world"
)

// heartbeatRequest is a message with which PD requests a region's heartbeat from a store.
type heartbeatRequest struct{ region, store uint64 }

// heartbeatRequests checks that the member on memberNode requests the heartbeats that it needs, and
// no others. A hibernating region may not report by itself for a minute, and a request wakes it.
type heartbeatRequests struct {
	leaders map[world.NodeID]*leader
	// awaited lists the regions whose operators need a heartbeat at the end of this round.
	awaited []uint64
	// due lists the requests that were due at this round's tick.
	due []heartbeatRequest
}

// watchHeartbeatRequests returns the check for the given records of watchLeaders.
func watchHeartbeatRequests(events *pd.Events, leaders map[world.NodeID]*leader) *heartbeatRequests {
	h := &heartbeatRequests{leaders: leaders}
	event.On(&events.OperatorStarted, func(e pd.OperatorStarted) { h.awaited = append(h.awaited, e.Operator.Region) })
	event.On(&events.Dispatched, func(e pd.Dispatched) {
		h.awaited = xslices.Difference(h.awaited, []uint64{e.Region})
	})
	event.On(&events.Scheduled, func(e pd.Scheduled) { h.onScheduled(leaders[e.Member]) })
	return h
}

// onScheduled records the regions that a tick must ask: those whose operators have seen no recent
// heartbeat, whose leaders are unknown, or whose reports the removal of a store waits for.
func (h *heartbeatRequests) onScheduled(l *leader) {
	for _, o := range l.running {
		if r := l.regions[o.Region]; r != nil && l.now.Sub(r.at) >= l.cfg.ScheduleEvery {
			h.awaited = append(h.awaited, o.Region)
		}
	}
	var offlineSince world.Time
	for i := range l.view {
		if s := l.store(l.view[i].ID()); s.admin == metapb.StoreState_Offline && s.peers == 0 {
			offlineSince = max(offlineSince, s.adminSince)
		}
	}
	for _, r := range l.byStart.Values() {
		if l.lacksLeader(r) || r.at <= offlineSince {
			h.due = append(h.due, l.requestsFor(r)...)
		}
	}
}

// lacksLeader reports whether r has no known leader, or one on a store that has fallen silent.
func (l *leader) lacksLeader(r *regionState) bool {
	s := l.store(r.leaderStore())
	return !s.isRegistered || l.now.Sub(s.silentSince) >= l.cfg.StoreDisconnectAfter
}

// requestsFor returns the requests that reach the leader of r. PD knows the address of a store from
// its heartbeats.
func (l *leader) requestsFor(r *regionState) (requests []heartbeatRequest) {
	for _, store := range r.stores() {
		if l.store(store).stats != nil && (store == r.leaderStore() || l.lacksLeader(r)) {
			requests = append(requests, heartbeatRequest{region: r.GetId(), store: store})
		}
	}
	return requests
}

// compare checks the requests that PD has sent in a round, and begins the next round.
func (h *heartbeatRequests) compare(sent []heartbeatRequest) {
	l := h.leaders[memberNode]
	for _, id := range xslices.SortedSet(h.awaited) {
		if r := l.regions[id]; r != nil {
			h.due = append(h.due, l.requestsFor(r)...)
		}
	}
	for _, req := range slices.Concat(h.due, sent) {
		isSame := func(other heartbeatRequest) bool { return other == req }
		got, want := xslices.Count(sent, isSame), xslices.Count(h.due, isSame)
		if got > want || got == 0 {
			property := Traffic
			if got == 0 {
				property = Work
			}
			l.verify(property, fmt.Sprintf("%d were due", want), "PD sent %s %d requests for a heartbeat of %s",
				phrase.Store(req.store), got, phrase.Region(req.region))
		}
	}
	h.awaited, h.due = nil, nil
}
