package pdcheck

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/world"
)

// regionState is the state of a region according to a heartbeat.
type regionState struct {
	*metapb.Region
	// heartbeat is nil for a region that was loaded from disk.
	heartbeat *pdpb.RegionHeartbeatRequest
	// traffic is the last heartbeat that measured the traffic of this range, or nil.
	traffic *pdpb.RegionHeartbeatRequest
	// snapshotBytes holds, by peer ID, the most bytes of a snapshot that any heartbeat has reported.
	snapshotBytes map[uint64]uint64
	// advancedSnapshots lists the peers for which this heartbeat has raised that number.
	advancedSnapshots []uint64
	// at is the arrival time of the heartbeat.
	at world.Time
	// splitAt is the latest time at which the region may have been split.
	splitAt world.Time
	// size is the last size that was reported for this range, in bytes, or 0.
	size uint64
	// keys is the number of keys that was reported with size.
	keys uint64
}

// String formats the region, its leader and the peers that lag.
func (r *regionState) String() string {
	lagging := xslices.Select(r.GetPeers(), r.lags, (*metapb.Peer).GetStoreId)
	return fmt.Sprintf("%s leader=%d term=%d lagging=%v",
		region.Format(r.Region), r.leaderStore(), r.heartbeat.GetTerm(), lagging)
}

// Mention implements phrase.Mentioner.
func (r *regionState) Mention() phrase.Text { return names.RegionAs(r.String(), r.Region) }

func (r *regionState) version() uint64 { return r.GetRegionEpoch().GetVersion() }

func (r *regionState) confVer() uint64 { return r.GetRegionEpoch().GetConfVer() }

// leaderStore returns the store of the leader, or 0 if no leader has reported the region.
func (r *regionState) leaderStore() uint64 { return r.heartbeat.GetLeader().GetStoreId() }

// peer returns the peer with the given ID, or nil.
func (r *regionState) peer(id uint64) *metapb.Peer { return region.FindPeerByID(r.Region, id) }

// peerOn returns the peer on a store, or nil.
func (r *regionState) peerOn(store uint64) *metapb.Peer { return region.FindPeer(r.Region, store) }

// lags reports whether the leader has reported p as pending or down.
func (r *regionState) lags(p *metapb.Peer) bool {
	isPeer := func(q *metapb.Peer) bool { return q.GetId() == p.GetId() }
	return slices.ContainsFunc(r.heartbeat.GetPendingPeers(), isPeer) || r.isDown(p)
}

// isDown reports whether the leader has reported p as down.
func (r *regionState) isDown(p *metapb.Peer) bool {
	isPeer := func(s *pdpb.PeerStats) bool { return s.GetPeer().GetId() == p.GetId() }
	return slices.ContainsFunc(r.heartbeat.GetDownPeers(), isPeer)
}

// covers reports whether r has all keys of other.
func (r *regionState) covers(other *regionState) bool {
	return region.Contains(r.Region, other.GetStartKey()) && region.EndsIn(r.Region, other.GetEndKey())
}

// precedes reports whether other starts where r ends.
func (r *regionState) precedes(other *regionState) bool {
	return len(r.GetEndKey()) > 0 && bytes.Equal(r.GetEndKey(), other.GetStartKey())
}

// onRegionHandled checks that PD rejects a heartbeat as stale if and only if it is, and records an
// accepted one. The model of PD's API checks the rejection of malformed heartbeats.
func (l *leader) onRegionHandled(e pd.RegionHandled) {
	r := &regionState{
		Region:    e.Heartbeat.GetRegion(),
		heartbeat: e.Heartbeat,
		traffic:   e.Heartbeat,
		at:        e.Now,
		splitAt:   e.Now,
		size:      e.Heartbeat.GetApproximateSize(),
		keys:      e.Heartbeat.GetApproximateKeys(),
	}
	switch {
	case e.Err == nil:
		l.verify(View, l.staleReason(r), "PD accepted %s", r)
		l.recordProgress(r, e.Progress)
		l.accept(r)
		l.verify(View, l.viewProblem(r, e.Cluster), "PD accepted %s", r)
	case errors.Is(e.Err, core.ErrStale) && l.staleReason(r) == "" && !l.mayBeSuperseded(r):
		l.verify(View, "it knows of no newer state", "PD rejected %s", r)
	}
}

// recordProgress records the reports that accompany the heartbeat r, before r is accepted.
func (l *leader) recordProgress(r *regionState, reports []*ordealpb.PeerProgress) {
	r.snapshotBytes = cmp.Or(l.regions[r.GetId()], r).snapshotBytes
	for _, p := range r.GetPeers() {
		id := p.GetId()
		report := xslices.Find(reports, func(report *ordealpb.PeerProgress) bool { return report.GetPeerId() == id })
		if report.GetPhase() == ordealpb.PeerProgress_LOG || report.GetSnapshotBytes() <= r.snapshotBytes[id] {
			continue
		}
		if r.snapshotBytes == nil {
			r.snapshotBytes = map[uint64]uint64{}
		}
		r.snapshotBytes[id] = report.GetSnapshotBytes()
		r.advancedSnapshots = append(r.advancedSnapshots, id)
	}
}

// perSecond converts a count in r.traffic to a rate. It returns 0 if there is no interval.
func (r *regionState) perSecond(count uint64) uint64 {
	interval := r.traffic.GetInterval()
	if interval.GetEndTimestamp() <= interval.GetStartTimestamp() {
		return 0
	}
	return count / (interval.GetEndTimestamp() - interval.GetStartTimestamp())
}

// staleReason describes the newer state that contradicts r, or returns "".
func (l *leader) staleReason(r *regionState) string {
	if old := l.regions[r.GetId()]; old != nil {
		if r.version() < old.version() || r.confVer() < old.confVer() {
			return fmt.Sprintf("it knows the higher epoch of %s", old)
		}
		if r.heartbeat.GetTerm() < old.heartbeat.GetTerm() {
			return fmt.Sprintf("it knows the higher term of %s", old)
		}
	}
	for _, other := range l.overlapping(r) {
		if other.version() > r.version() {
			return fmt.Sprintf("it overlaps the newer %s", other)
		}
	}
	last, found := l.superseded[r.GetId()]
	if found && r.version() <= last && len(l.superseded) <= core.EvictionsMax {
		return fmt.Sprintf("the region was superseded at version %d", last)
	}
	return ""
}

// mayBeSuperseded reports whether PD may remember that r was superseded. That may also have
// happened while it loaded its regions.
func (l *leader) mayBeSuperseded(r *regionState) bool {
	return l.regions[r.GetId()] == nil && r.version() <= max(l.loadedVersion, l.superseded[r.GetId()])
}

// overlapping returns the other regions that share a key with r.
func (l *leader) overlapping(r *regionState) (others []*regionState) {
	from := string(r.GetStartKey())
	l.byStart.Descend(from, func(start string, left *regionState) bool {
		if region.Contains(left.Region, r.GetStartKey()) {
			from = start
		}
		return false
	})
	l.byStart.Ascend(from, func(_ string, other *regionState) bool {
		overlaps := region.Overlaps(r.GetStartKey(), r.GetEndKey(), other.GetStartKey(), other.GetEndKey())
		if overlaps && other.GetId() != r.GetId() {
			others = append(others, other)
		}
		return overlaps
	})
	return others
}

// accept records r in place of its earlier state and of the regions that it overlaps.
func (l *leader) accept(r *regionState) {
	for _, other := range l.overlapping(r) {
		l.superseded[other.GetId()] = other.version()
		l.remove(other)
	}
	if old := l.regions[r.GetId()]; old != nil {
		if old.leaderStore() != 0 && r.covers(old) {
			r.splitAt = old.splitAt
		}
		if r.size == 0 && r.covers(old) && old.covers(r) {
			r.size = old.size
			r.keys = old.keys
		}
		if r.heartbeat.GetInterval() == nil && r.covers(old) && old.covers(r) {
			r.traffic = old.traffic
		}
		l.remove(old)
	}
	l.insert(r)
}

func (l *leader) insert(r *regionState) {
	l.regions[r.GetId()] = r
	l.byStart.Set(string(r.GetStartKey()), r)
	l.countPeers(r, 1)
}

func (l *leader) remove(r *regionState) {
	delete(l.regions, r.GetId())
	l.byStart.Delete(string(r.GetStartKey()))
	l.countPeers(r, -1)
}

// countPeers adds r to the totals of its stores if sign is 1, and subtracts it if sign is -1.
func (l *leader) countPeers(r *regionState, sign int64) {
	for _, p := range r.GetPeers() {
		s := l.store(p.GetStoreId())
		s.peers.add(r, sign)
		if p.GetStoreId() == r.leaderStore() {
			s.leaders.add(r, sign)
		}
	}
}

// viewProblem describes how PD's view fails to reflect the accepted state r, or returns "".
func (l *leader) viewProblem(r *regionState, view *core.Cluster) string {
	if view.RegionCount() != len(l.regions) {
		return fmt.Sprintf("its view has %d regions instead of %d", view.RegionCount(), len(l.regions))
	}
	got := view.Region(r.GetId())
	if got == nil {
		return "its view lacks the region"
	}
	sameEpoch := region.SameEpoch(got.Region.GetRegionEpoch(), r.GetRegionEpoch())
	sameLeader := got.LeaderStore() == r.leaderStore() && got.Term == r.heartbeat.GetTerm()
	sameSize := got.ApproximateSize == r.size && got.ApproximateKeys == r.keys
	sameHealth := !slices.ContainsFunc(r.GetPeers(), func(p *metapb.Peer) bool {
		return r.lags(p) != (got.IsPending(p.GetId()) || got.IsDown(p.GetId()))
	})
	if !sameEpoch || !sameLeader || !sameSize || !sameHealth {
		return fmt.Sprintf("its view shows %s", got)
	}
	if r.leaderStore() == 0 {
		return ""
	}
	return cmp.Or(
		difference("unmeasured", got.Unmeasured, r.traffic.GetInterval() == nil),
		difference("the time of the last split", got.LastSplit, r.splitAt),
	)
}
