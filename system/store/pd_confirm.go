package store

import (
	"slices"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
)

// A hibernating leader reports to PD once in HibernateReportTicks, a minute by default. If its reports since a split or a
// merge were lost, PD has no region for its keys, can't ask for a report, and clients don't find them for that long. So a
// leader that hibernates with a new version asks PD for its region, and reports again until PD has it.

// confirmationsMax bounds the regions that a store asks for at a time, so that splits find room among MaxPDCalls.
const confirmationsMax = MaxPDCalls / 4

// confirmLater notes a leader that has begun to hibernate.
func (s *pdClient) confirmLater(p *peer) {
	if !p.confirming && p.versionAtPD < p.region.GetRegionEpoch().GetVersion() {
		p.confirming, s.unconfirmed = true, append(s.unconfirmed, p)
	}
}

// confirmRegions asks PD for the regions that it may lack. A leader that is awake reports by itself.
func (s *pdClient) confirmRegions() {
	s.unconfirmed = slices.DeleteFunc(s.unconfirmed, func(p *peer) bool {
		p.confirming = !p.destroyed && p.hibernation.hibernated() && p.group.IsLeader() &&
			p.versionAtPD < p.region.GetRegionEpoch().GetVersion()
		return !p.confirming
	})
	for _, p := range s.unconfirmed[:min(len(s.unconfirmed), confirmationsMax)] {
		s.call(p.region.GetId(), &ordealpb.PDRequest{
			Body: &ordealpb.PDRequest_GetRegionById{GetRegionById: &pdpb.GetRegionByIDRequest{RegionId: p.region.GetId()}},
		}, func(resp *ordealpb.PDResponse) {
			p.versionAtPD = resp.GetGetRegionById().GetRegion().GetRegionEpoch().GetVersion()
			if !p.destroyed && p.group.IsLeader() && p.versionAtPD < p.region.GetRegionEpoch().GetVersion() {
				s.heartbeatRegion(p)
			}
		}, nil)
	}
}
