package invariants

import (
	"fmt"

	"ordeal/internal/event"
	"ordeal/world"
)

// The other preconditions forbid a decision that comes too early. This file demands one that is due. A
// periodic heartbeat would make up for a missing report within a second, and so hide it from all other
// checks, although clients follow stale routes and PD's operators wait meanwhile.

var checkReportIsPrompt = newCheck("change not reported at once",
	"A leader reports to PD in the turn in which it is elected, or in which its region changes.")

// watchDueReports checks, at the end of each turn, the leaders that the turn has elected or changed.
func (pc *preconditions) watchDueReports() {
	changed := map[world.NodeID][]*replica{}
	note := func(store world.NodeID, id uint64) {
		if r := pc.replica(store, id); r != nil {
			changed[store] = append(changed[store], r)
		}
	}
	event.On(&pc.Elected, func(e event.Elected) { note(e.Store, e.Region) })
	event.On(&pc.RegionChanged, func(e event.RegionChanged) { note(e.Store, e.Region.GetId()) })
	event.On(&pc.Load, func(e event.Load) {
		for _, r := range changed[e.Store] {
			// The replica may have been destroyed since, or have been lost in a crash during the turn.
			if pc.replica(e.Store, r.region.GetId()) == r && pc.isActingLeader(r) {
				pc.verify(checkReportIsPrompt, r, "ended its turn", r.objectToLastReport())
			}
		}
		delete(changed, e.Store)
	})
}

// objectToLastReport returns a field in which the leader r's latest heartbeat is out of date, or "".
func (r *replica) objectToLastReport() string {
	hb := r.reporting.last
	reported, epoch := epochOf(hb.GetRegion()), epochOf(r.region)
	switch {
	case hb.GetTerm() != r.leaderTerm:
		return fmt.Sprintf("it has not reported its election in term %d to PD", r.leaderTerm)
	case reported.Version != epoch.Version:
		return fmt.Sprintf("its last report to PD has version %d, want %d", reported.Version, epoch.Version)
	case reported.ConfVer != epoch.ConfVer:
		return fmt.Sprintf("its last report to PD has conf_ver %d, want %d", reported.ConfVer, epoch.ConfVer)
	}
	return ""
}
