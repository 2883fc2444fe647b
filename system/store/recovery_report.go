package store

import (
	"maps"
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/raft"
)

// report returns one page of the store's replicas, after suspending the store if req names an
// attempt. The replicas are in order of region ID, starting at FirstRegionId. A page ends with the
// replica that exceeds the size limit, and its NextRegionId is 0 if it is the last.
func (s *recovery) report(req *ordealpb.ReportReplicasRequest) (*ordealpb.AdminResponse, error) {
	if attempt := req.GetAttempt(); attempt != 0 {
		if err := s.suspend(attempt); err != nil {
			return nil, err
		}
	}
	// Tombstones are reported too, so the IDs come from both tables.
	live := slices.Sorted(maps.Keys(s.peers))
	destroyed := slices.Sorted(maps.Keys(s.tombstones))
	ids := slices.Concat(live, destroyed)
	slices.Sort(ids)
	ids = slices.Compact(ids)
	first, _ := slices.BinarySearch(ids, req.GetFirstRegionId())

	page := &ordealpb.ReplicaReports{Generation: s.generation()}
	size := uint64(0)
	for _, id := range ids[first:] {
		if size > min(req.GetBytesMax(), packetMax) {
			page.NextRegionId = id
			break
		}
		replica := s.reportReplica(id)
		page.Replicas = append(page.Replicas, replica)
		size += uint64(wire.Size(replica))
	}
	return &ordealpb.AdminResponse{ReplicaReports: page}, nil
}

// reportReplica describes the local replica of a region, or the tombstone that it has left.
func (s *recovery) reportReplica(id uint64) *ordealpb.ReplicaReport {
	r := &ordealpb.ReplicaReport{Region: &metapb.Region{Id: id}, DestroyedPeerId: s.tombstones[id]}
	if o := s.quarantines.find(id); o != nil {
		r.Region = o.region
		r.Quarantined = true
	}
	p := s.peers[id]
	if p == nil {
		return r
	}
	r.Region = p.lastKnownRegion()
	r.PeerId = p.meta.GetId()
	if !p.initialized() {
		return r
	}
	r.Applied = &ordealpb.LogPosition{Index: p.applied.Index, Term: p.applied.Term}
	r.Merging = p.isMerging()

	// Unapplied holds the last position of each term among the unapplied entries.
	future := s.project(p)
	for _, e := range p.unappliedEntries() {
		if n := len(r.Unapplied); n == 0 || r.Unapplied[n-1].GetTerm() != e.GetTerm() {
			r.Unapplied = append(r.Unapplied, &ordealpb.LogPosition{Term: e.GetTerm()})
		}
		r.Unapplied[len(r.Unapplied)-1].Index = e.GetIndex()

		admin := future.advance(e).GetAdmin()
		if admin.GetPrepareMerge() != nil || admin.GetCommitMerge() != nil {
			r.Merging = true
		}
		if raft.IsConfChange(e) {
			r.PendingConfigurations = append(r.PendingConfigurations, future.region)
		}
	}
	return r
}

// unappliedEntries returns the entries after the applied index, whether or not they are committed.
func (p *peer) unappliedEntries() []*raft.Entry {
	entries, _ := p.group.Entries(p.applied.Index, p.group.LastIndex()) // only applied entries are compacted
	return entries
}
