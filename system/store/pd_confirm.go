package store

import (
	"slices"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
)

// A hibernating leader reports to PD once every HibernateReportTicks, one minute by default. If the
// leader's reports after a split or merge were lost, PD has no region for those keys and cannot
// request a report. Clients then cannot locate the keys until the next periodic report. A leader
// that hibernates with a new version therefore looks its region up in PD, and repeats the report
// until PD has that version.

// confirmationsMax limits concurrent confirmation requests, leaving capacity in MaxPDCalls for
// splits.
const confirmationsMax = MaxPDCalls / 4

// isStaleAtPD reports whether PD is not known to have the current version of p's region.
func (p *peer) isStaleAtPD() bool { return p.versionAtPD < p.region.GetRegionEpoch().GetVersion() }

// confirmLater queues a newly hibernating leader for confirmation.
func (s *pdClient) confirmLater(p *peer) {
	if !p.confirming && p.isStaleAtPD() {
		p.confirming = true
		s.unconfirmed = append(s.unconfirmed, p)
	}
}

// reportAllRegions reports the regions that this store leads to a PD that has lost them.
func (s *pdClient) reportAllRegions() {
	for _, p := range s.sortedPeers {
		p.versionAtPD = 0
		s.heartbeatRegion(p)
		s.confirmLater(p)
	}
}

// confirmRegions looks up the regions that may be missing in PD. Active leaders are skipped because
// they send regular heartbeats.
func (s *pdClient) confirmRegions() {
	s.unconfirmed = slices.DeleteFunc(s.unconfirmed, func(p *peer) bool {
		hibernatingLeader := !p.destroyed && p.hibernation.isHibernating() && p.group.IsLeader()
		p.confirming = hibernatingLeader && p.isStaleAtPD()
		return !p.confirming
	})
	for _, p := range s.unconfirmed[:min(len(s.unconfirmed), confirmationsMax)] {
		req := &pdpb.GetRegionByIDRequest{RegionId: p.region.GetId()}
		s.call(p.region.GetId(), req, func(resp *ordealpb.PDResponse) {
			p.versionAtPD = resp.GetGetRegionById().GetRegion().GetRegionEpoch().GetVersion()
			if !p.destroyed && p.group.IsLeader() && p.isStaleAtPD() {
				s.heartbeatRegion(p)
			}
		}, nil)
	}
}
