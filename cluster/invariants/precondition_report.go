package invariants

import (
	"cmp"
	"fmt"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

// PD's decisions are checked against the heartbeats that PD has received, so a wrong heartbeat would
// excuse a wrong decision. This file compares each heartbeat with the model, field by field. Where a
// field is an estimate, or depends on what a leader can know, the model gives its bounds.

var checkReport = newCheck("heartbeat differs from the truth",
	"A store reports the members, lagging and silent followers, size and traffic of its regions to PD "+
		"as they are.")

// A region's final size may be reported as up to sizeErrorFactor times the truth, plus sizeErrorBytes. A
// leader scans again once the writes equal the scanned size, or a few kilobytes, or once short values may
// have replaced the large ones. A value counts as short below an eighth of those.
const (
	sizeErrorFactor = 16
	sizeErrorBytes  = 16 << 10
)

// reporting is the state of a leader that its heartbeats must reflect.
type reporting struct {
	// last is the latest heartbeat, or nil.
	last *pdpb.RegionHeartbeatRequest
	// isCounting is true if traffic covers the whole interval since the end of last.Interval.
	isCounting bool
	// traffic counts the operations since then.
	traffic operationCounts
}

// operationCounts counts the operations of a replica.
type operationCounts struct {
	// writes counts the written pairs and the deletions, and writtenBytes the keys and values of the
	// former.
	writes, writtenBytes uint64
	// reads counts the executed reads, and gets is at most the number of raw gets that have succeeded.
	reads, gets uint64
}

// recordRead counts a read that is being executed.
func (c *operationCounts) recordRead(req *ordealpb.Request) {
	c.reads++
	if req.GetGet() != nil {
		c.gets++
	}
}

// watchReports checks the heartbeats of regions and stores.
func (pc *preconditions) watchReports() {
	pc.trackTraffic()
	event.On(&pc.MessageAccepted, func(e event.PeerMessage) {
		r := pc.replica(e.Store, e.Envelope.GetRegionId())
		if m, _ := e.Raft.(*raft.Message); r != nil && raft.IsAppendAck(m) {
			getOrCreate(r.contacts, m.GetFrom()).acknowledged = logPosition{index: m.GetIndex(), term: m.GetTerm()}
		}
	})
	event.On(&pc.RegionHeartbeatBuilt, func(e event.RegionHeartbeatBuilt) {
		if r := pc.replica(e.Store, e.Heartbeat.GetRegion().GetId()); r != nil {
			pc.verify(checkReport, r, "sent PD a heartbeat", pc.objectToHeartbeat(r, e.Heartbeat))
			r.reporting.record(e.Heartbeat)
		}
	})
	event.On(&pc.Hibernated, func(e event.Hibernation) {
		if r := pc.replica(e.Store, e.Region); r != nil && e.Leader {
			pc.verify(checkReport, r, "hibernated", pc.objectToFinalSize(r))
		}
	})

	// A quarantine outlasts restarts, and no event reports its end.
	quarantines := map[world.NodeID]int{}
	event.On(&pc.Quarantined, func(e event.Quarantined) { quarantines[e.Store]++ })
	event.On(&pc.StoreHeartbeatBuilt, func(e event.StoreHeartbeatBuilt) {
		s := pc.stores[e.Store]
		pc.countCheck(checkReport)
		if objection := s.objectToStats(e.Stats, quarantines[e.Store]); objection != "" {
			pc.fail(checkReport,
				untimedEvent("%s had %s", phrase.Store(e.Store), phrase.Plural(len(s.replicas), "replica")),
				pc.eventNow("%s sent PD a heartbeat whose %s", phrase.Store(e.Store), objection))
		}
	})
}

// trackTraffic counts the operations of each replica.
func (pc *preconditions) trackTraffic() {
	var ignored operationCounts
	countsOf := func(store world.NodeID, id uint64) *operationCounts {
		if r := pc.replica(store, id); r != nil {
			return &r.reporting.traffic
		}
		return &ignored
	}
	event.On(&pc.Wrote, func(e event.Wrote) {
		counts := countsOf(e.Store, e.Region)
		counts.writes++
		counts.writtenBytes += uint64(len(e.Key) + len(e.Value))
	})
	event.On(&pc.Deleted, func(e event.Deleted) { countsOf(e.Store, e.Region).writes++ })
	event.On(&pc.ReadExecuted, func(e event.ReadExecuted) { countsOf(e.Store, e.Region).recordRead(e.Request) })
	// A get that meets a corrupt block fails after its execution has begun.
	event.On(&pc.RequestFailed, func(e event.RequestFailed) {
		if get := e.Request.GetGet(); get != nil {
			counts := countsOf(e.Store, get.GetContext().GetRegionId())
			counts.gets -= min(counts.gets, 1)
		}
	})
}

// isNewInterval reports whether hb has the traffic of another interval than the previous heartbeat.
func (rp *reporting) isNewInterval(hb *pdpb.RegionHeartbeatRequest) bool {
	return hb.GetInterval().GetEndTimestamp() != rp.last.GetInterval().GetEndTimestamp()
}

// record notes a heartbeat. An interval that ends at 1 may stand for a region without traffic, and then
// does not tell when the next one has begun. After a heartbeat without an interval, that is unknown too.
func (rp *reporting) record(hb *pdpb.RegionHeartbeatRequest) {
	if rp.isNewInterval(hb) {
		rp.isCounting = hb.GetInterval().GetEndTimestamp() > 1
		rp.traffic = operationCounts{}
	}
	rp.last = hb
}

// objectToHeartbeat returns a field of a heartbeat of r that is wrong, or "".
func (pc *preconditions) objectToHeartbeat(r *replica, hb *pdpb.RegionHeartbeatRequest) string {
	if hb.GetRegion() != r.region {
		if difference := wire.Difference(hb.GetRegion(), r.region); difference != "" {
			return "its region is wrong: " + difference
		}
	}
	switch {
	case hb.GetLeader().GetId() != r.self().GetId():
		return fmt.Sprintf("its leader is peer %d, want %d", hb.GetLeader().GetId(), r.self().GetId())
	case hb.GetTerm() != r.leaderTerm:
		return fmt.Sprintf("its term is %d, want %d", hb.GetTerm(), r.leaderTerm)
	}
	for _, m := range r.region.GetPeers() {
		if objection := cmp.Or(r.objectToDownPeer(hb, m), pc.objectToPendingPeer(r, hb, m)); objection != "" {
			return objection
		}
	}
	return r.objectToTraffic(hb)
}

// objectToDownPeer returns the reason that hb must or must not list the member m as down, or "". A
// hibernating leader judges its followers by their stores, which is not modeled.
func (r *replica) objectToDownPeer(hb *pdpb.RegionHeartbeatRequest, m *metapb.Peer) string {
	if r.hibernating || r.store.hasResumed {
		return ""
	}
	down := xslices.Find(hb.GetDownPeers(), func(s *pdpb.PeerStats) bool { return s.GetPeer().GetId() == m.GetId() })
	// The leader has certainly received nothing for silenceMin ticks, and has accepted a message
	// silenceMax ticks ago. The second bound is void unless that was during its current activity.
	silenceMin := r.silence(m)
	silenceMax := r.store.ticks
	if accepted := getOrCreate(r.contacts, m.GetId()).raftTick; accepted > r.activeSince {
		silenceMax -= accepted
	}
	switch limit := r.store.DownPeerTicks; {
	case down == nil && silenceMin > limit:
		return fmt.Sprintf("down_peers lacks peer %d, which has been silent for %d ticks; the limit is %d",
			m.GetId(), silenceMin, limit)
	case down == nil:
		return ""
	case m.GetId() == r.self().GetId():
		return "down_peers includes the leader"
	case silenceMax < limit:
		return fmt.Sprintf("down_peers includes peer %d, which responded %d ticks ago; the limit is %d",
			m.GetId(), silenceMax, limit)
	}
	// The store computes the seconds in floating point, which may round them down by one.
	least, most := r.store.seconds(silenceMin), r.store.seconds(silenceMax)
	if got := down.GetDownSeconds(); got+1 < least || got > most {
		return fmt.Sprintf("down_seconds of peer %d is %d, want %d to %d", m.GetId(), got, least, most)
	}
	return ""
}

// seconds converts a number of the store's ticks to whole seconds.
func (s *storeModel) seconds(ticks uint64) uint64 {
	return uint64(time.Duration(ticks) * s.TickInterval / time.Second)
}

// objectToPendingPeer returns the reason that hb must or must not list the member m as pending, or "".
// Between needing a snapshot and having the whole log, a follower may be either.
func (pc *preconditions) objectToPendingPeer(r *replica, hb *pdpb.RegionHeartbeatRequest, m *metapb.Peer) string {
	isListed := xslices.Find(hb.GetPendingPeers(), func(p *metapb.Peer) bool { return p.GetId() == m.GetId() }) != nil
	if m.GetId() == r.self().GetId() {
		if isListed {
			return "pending_peers includes the leader"
		}
		return ""
	}
	// A new leader assumes for an election timeout that its voters are up to date.
	isKnown := !region.IsVoter(m) || r.store.ticks-r.activeSince > r.store.ElectionTicks
	if last := pc.extentOf(r.region.GetId(), m).last; !isListed && isKnown && last < r.truncated {
		return fmt.Sprintf("pending_peers lacks peer %d, whose log ends at index %d; the leader's starts after %d",
			m.GetId(), last, r.truncated)
	}
	hasWholeLog := getOrCreate(r.contacts, m.GetId()).acknowledged == logPosition{index: r.last, term: r.leaderTerm}
	if isListed && hasWholeLog {
		return fmt.Sprintf("pending_peers includes peer %d, which has acknowledged the last entry, %d", m.GetId(), r.last)
	}
	return ""
}

// objectToTraffic returns a field of hb about the region's traffic that is wrong, or "".
func (r *replica) objectToTraffic(hb *pdpb.RegionHeartbeatRequest) string {
	rp := &r.reporting
	from, to := hb.GetInterval().GetStartTimestamp(), hb.GetInterval().GetEndTimestamp()
	if !rp.isCounting || !rp.isNewInterval(hb) || to <= 1 || r.store.hasResumed {
		return ""
	}
	switch want := rp.traffic; {
	case from != rp.last.GetInterval().GetEndTimestamp() || to != r.store.seconds(r.store.ticks):
		return fmt.Sprintf("its interval is %d s to %d s, want %d s to %d s",
			from, to, rp.last.GetInterval().GetEndTimestamp(), r.store.seconds(r.store.ticks))
	case hb.GetKeysWritten() != want.writes:
		return fmt.Sprintf("keys_written is %d, want %d", hb.GetKeysWritten(), want.writes)
	case hb.GetBytesWritten() < want.writtenBytes:
		return fmt.Sprintf("bytes_written is %d, want at least %d", hb.GetBytesWritten(), want.writtenBytes)
	case want.writes == 0 && hb.GetBytesWritten() > 0:
		return fmt.Sprintf("bytes_written is %d, want 0", hb.GetBytesWritten())
	case want.reads == 0 && hb.GetKeysRead()+hb.GetBytesRead() > 0:
		return fmt.Sprintf("keys_read is %d and bytes_read is %d, want 0", hb.GetKeysRead(), hb.GetBytesRead())
	case hb.GetKeysRead() < want.gets:
		return fmt.Sprintf("keys_read is %d, want at least %d", hb.GetKeysRead(), want.gets)
	}
	return ""
}

// objectToFinalSize returns the reason that the leader r must not leave PD with its latest report of the
// region's size, or "". While a region is awake, its size may be a guess until the next scan. Afterward it
// is the result of a scan plus all later writes, and so an upper bound.
func (pc *preconditions) objectToFinalSize(r *replica) string {
	hb := r.reporting.last
	if hb.GetApproximateSize() == 0 || !r.store.MeasuresSizes || !pc.tracksDataAt(r.region, r.applied.index) {
		return ""
	}
	keys, _ := pc.pairsIn(keysOf(r.region))
	size := xslices.Sum(keys, func(key string) uint64 {
		p, _ := pc.pairs.Get(key)
		return uint64(p.size)
	})
	if hb.GetApproximateSize() < size {
		return fmt.Sprintf("its last approximate_size is %d, want at least %d", hb.GetApproximateSize(), size)
	}
	if most := sizeErrorFactor*size + sizeErrorBytes; hb.GetApproximateSize() > most {
		return fmt.Sprintf("its last approximate_size is %d for %d bytes of data, want at most %d",
			hb.GetApproximateSize(), size, most)
	}
	// In a transactional store, a key has several pairs. No count is reported if it is uncertain.
	if got := hb.GetApproximateKeys(); !r.store.Txn && got != 0 && got < uint64(len(keys)) {
		return fmt.Sprintf("its last approximate_keys is %d, want at least %d", got, len(keys))
	}
	return ""
}

// objectToStats returns a field of a heartbeat of the store that is wrong, or "". Up to
// quarantines further replicas may occupy their ranges without being in service.
func (s *storeModel) objectToStats(stats *pdpb.StoreStats, quarantines int) string {
	least, most := len(s.replicas), len(s.replicas)+quarantines
	switch count := int(stats.GetRegionCount()); {
	case stats.GetStoreId() != uint64(s.Store):
		return fmt.Sprintf("store_id is %d, want %d", stats.GetStoreId(), s.Store)
	case count < least || count > most:
		return fmt.Sprintf("region_count is %d, want %d to %d", count, least, most)
	case stats.GetCapacity() != s.CapacityBytes:
		return fmt.Sprintf("capacity is %d, want %d", stats.GetCapacity(), s.CapacityBytes)
	}
	if left := s.CapacityBytes - min(s.CapacityBytes, stats.GetUsedSize()); stats.GetAvailable() > left {
		return fmt.Sprintf("available is %d, want at most the unused capacity of %d", stats.GetAvailable(), left)
	}
	return ""
}
