package invariants

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

// PD's decisions are checked against the heartbeats that PD has received, so a wrong heartbeat
// would excuse a wrong decision. This file compares each region heartbeat with the model, field by
// field, and precondition_report_store.go does the same for the reports about a whole store. Where
// a field is an estimate, or depends on what a leader can know, the model gives its bounds.

var checkReport = newCheck("heartbeat differs from the truth",
	"A store reports its own health and space, and the members, lagging and silent followers, size and traffic "+
		"of its regions, as they are.")

// comparison covers some fields of a report of type R. A test fails if a field has none. Exactly
// one of objectTo and exempt is set.
type comparison[R any] struct {
	// fields lists the names of the fields, separated by spaces.
	fields string
	// objectTo returns a field that is wrong, with its value and the expected one, or "".
	objectTo func(R) string
	// exempt explains why the fields are not compared.
	exempt string
}

// objectToReport returns the first objection of a table of comparisons, or "".
func objectToReport[R any](table []comparison[R], report R) string {
	for i := range table {
		if objectTo := table[i].objectTo; objectTo != nil {
			if objection := objectTo(report); objection != "" {
				return objection
			}
		}
	}
	return ""
}

// objectToField objects if a field does not have the expected value.
func objectToField[T comparable](field string, got, want T) string {
	if got == want {
		return ""
	}
	return fmt.Sprintf("%s is %v, want %v", field, got, want)
}

// objectToRange objects if a field is outside its bounds.
func objectToRange[T cmp.Ordered](field string, got, least, most T) string {
	switch {
	case least == most:
		return objectToField(field, got, least)
	case got < least:
		return fmt.Sprintf("%s is %v, want at least %v", field, got, least)
	case got > most:
		return fmt.Sprintf("%s is %v, want at most %v", field, got, most)
	}
	return ""
}

// regionReport is a region heartbeat with its sender.
type regionReport struct {
	pc       *preconditions
	r        *replica
	hb       *pdpb.RegionHeartbeatRequest
	progress []*ordealpb.PeerProgress
}

// regionHeartbeatFields covers pdpb.RegionHeartbeatRequest, and the ordealpb.PeerProgress that
// accompanies it.
var regionHeartbeatFields = []comparison[regionReport]{
	{fields: "header region leader term", objectTo: regionReport.objectToIdentity},
	{fields: "down_peers pending_peers", objectTo: regionReport.objectToFollowers},
	{fields: "peer_id phase snapshot_bytes entries_behind", objectTo: regionReport.objectToProgress},
	{fields: "approximate_size approximate_keys", objectTo: regionReport.objectToSize},
	{fields: "interval bytes_written bytes_read keys_written keys_read", objectTo: regionReport.objectToTraffic},
}

// Overwrites with shorter values make even a correct estimate too high. A region's final size may
// therefore be reported as up to sizeErrorFactor times the truth, plus sizeErrorBytes: the writes
// since the last scan may double the estimate, and a value counts as short only below an eighth of
// the large ones.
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
	// written counts the written pairs and the deletions. read is the sum of amountRead.
	written, read amount
	// otherBytes bounds the bytes of those writes that are not stored, such as expected values.
	otherBytes uint64
}

// amountRead returns the data in the response to a read. The response to a transactional read
// counts as a whole, and that to a get as one key.
func amountRead(resp *ordealpb.Response) amount {
	if txn := resp.GetTxn(); txn != nil {
		pairs := len(txn.GetScan().GetPairs()) + len(txn.GetBatchGet().GetPairs())
		return amount{bytes: uint64(wire.Size(txn)), keys: uint64(max(pairs, 1))}
	}
	if get := resp.GetGet(); get != nil {
		return amount{bytes: uint64(len(get.GetValue())), keys: 1}
	}
	var read amount
	for _, kv := range slices.Concat(resp.GetScan().GetKvs(), resp.GetBatchGet().GetPairs()) {
		read = read.plus(amount{bytes: uint64(len(kv.GetKey()) + len(kv.GetValue())), keys: 1})
	}
	return read
}

// watchReports checks the heartbeats of regions, and the reports of stores.
func (pc *preconditions) watchReports() {
	pc.trackTraffic()
	pc.trackHealth()
	pc.watchStoreReports()
	event.On(&pc.MessageAccepted, func(e event.PeerMessage) {
		r := pc.replica(e.Store, e.Envelope.GetRegionId())
		if m, _ := e.Raft.(*raft.Message); r != nil && raft.IsAppendAck(m) {
			getOrCreate(r.contacts, m.GetFrom()).acknowledged = logPosition{index: m.GetIndex(), term: m.GetTerm()}
		}
	})
	event.On(&pc.RegionHeartbeatBuilt, func(e event.RegionHeartbeatBuilt) {
		if r := pc.replica(e.Store, e.Heartbeat.GetRegion().GetId()); r != nil {
			report := regionReport{pc: pc, r: r, hb: e.Heartbeat, progress: e.Progress}
			pc.countCheck(checkReport)
			if objection := objectToReport(regionHeartbeatFields, report); objection != "" {
				pc.accuse(checkReport, r, "sent PD a wrong heartbeat: "+objection)
			}
			r.reporting.record(e.Heartbeat)
		}
	})
	event.On(&pc.Hibernated, func(e event.Hibernation) {
		if r := pc.replica(e.Store, e.Region); r != nil && e.Leader {
			pc.verify(checkReport, r, "hibernated", cmp.Or(objectToIdleTraffic(r.reporting.last), pc.objectToFinalSize(r)))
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
		counts.written = counts.written.plus(amount{bytes: uint64(len(e.Key) + len(e.Value)), keys: 1})
	})
	event.On(&pc.Deleted, func(e event.Deleted) {
		counts := countsOf(e.Store, e.Region)
		counts.written = counts.written.plus(amount{bytes: uint64(len(e.Start)), keys: 1})
		counts.otherBytes += uint64(len(e.End))
	})
	event.On(&pc.Applied, func(e event.Applied) { countsOf(e.Store, e.Region).otherBytes += uint64(len(e.Payload.Data)) })
	event.On(&pc.ReadServed, func(e event.ReadServed) {
		counts := countsOf(e.Store, e.Region)
		counts.read = counts.read.plus(amountRead(e.Response))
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

// objectToIdentity returns a field about the sender and its region that is wrong, or "".
func (x regionReport) objectToIdentity() string {
	r, hb := x.r, x.hb
	if hb.GetRegion() != r.region {
		if difference := wire.Difference(hb.GetRegion(), r.region); difference != "" {
			return "its region is wrong: " + difference
		}
	}
	id := r.store.health.clusterID
	switch {
	case hb.GetLeader().GetId() != r.self().GetId():
		return fmt.Sprintf("its leader is peer %d, want %d", hb.GetLeader().GetId(), r.self().GetId())
	case id != 0 && hb.GetHeader().GetClusterId() != id:
		return fmt.Sprintf("its cluster_id is %d, want %d", hb.GetHeader().GetClusterId(), id)
	}
	return objectToField("its term", hb.GetTerm(), r.leaderTerm)
}

// objectToFollowers returns a member that is wrongly listed or omitted as down or pending, or "".
func (x regionReport) objectToFollowers() string {
	for _, m := range x.r.region.GetPeers() {
		if objection := cmp.Or(x.r.objectToDownPeer(x.hb, m), x.pc.objectToPendingPeer(x.r, x.hb, m)); objection != "" {
			return objection
		}
	}
	return ""
}

// objectToDownPeer returns the reason that hb must or must not list the member m as down, or "". A
// hibernating leader judges its followers by their stores.
func (r *replica) objectToDownPeer(hb *pdpb.RegionHeartbeatRequest, m *metapb.Peer) string {
	if !r.store.hasExactClock() {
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
	if l := r.store.link(m.GetStoreId()); r.hibernating && m.GetId() != r.self().GetId() {
		silenceMin = r.store.ticks - max(l.provenAt, r.sleep.since)
		silenceMax = r.store.ticks - l.provenAt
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
	isListed := isListedAsPending(hb, m)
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
	if isListed && r.isCaughtUp(m) {
		return fmt.Sprintf("pending_peers includes peer %d, which has acknowledged the last entry, %d", m.GetId(), r.last)
	}
	return ""
}

// isListedAsPending reports whether hb lists the member m as pending.
func isListedAsPending(hb *pdpb.RegionHeartbeatRequest, m *metapb.Peer) bool {
	return slices.ContainsFunc(hb.GetPendingPeers(), func(p *metapb.Peer) bool { return p.GetId() == m.GetId() })
}

// isCaughtUp reports whether the member m has acknowledged the last entry of the leader r.
func (r *replica) isCaughtUp(m *metapb.Peer) bool {
	return getOrCreate(r.contacts, m.GetId()).acknowledged == logPosition{index: r.last, term: r.leaderTerm}
}

// objectToProgress returns a field about the progress of a pending peer or a learner that is wrong,
// or "".
func (x regionReport) objectToProgress() string {
	r := x.r
	for _, m := range r.region.GetPeers() {
		p := xslices.Find(x.progress, func(p *ordealpb.PeerProgress) bool { return p.GetPeerId() == m.GetId() })
		isPending := isListedAsPending(x.hb, m)
		isLearner := m.GetRole() == metapb.PeerRole_Learner && m.GetId() != r.self().GetId()
		c := getOrCreate(r.contacts, m.GetId())
		isStreaming := p.GetPhase() == ordealpb.PeerProgress_SNAPSHOT
		switch isInLog := p.GetPhase() == ordealpb.PeerProgress_LOG; {
		case (p != nil) != (isPending || isLearner):
			return objectToField(fmt.Sprintf("the presence of peer %d's progress", m.GetId()), p != nil, p == nil)
		case p == nil:
		case isStreaming && c.streamNeeded == 0:
			return fmt.Sprintf("the phase of peer %d is %v, but it was never sent a snapshot", m.GetId(), p.GetPhase())
		case !isStreaming && (isInLog == isPending || p.GetSnapshotBytes() > 0):
			return fmt.Sprintf("the progress of peer %d is {%v}, although its being pending is %t", m.GetId(), p, isPending)
		case isInLog && c.acknowledged.term == r.leaderTerm:
			least := r.last - min(r.last, x.pc.extentOf(r.region.GetId(), m).last)
			most := r.last - min(r.last, c.acknowledged.index)
			if objection := objectToRange("entries_behind", p.GetEntriesBehind(), least, most); objection != "" {
				return fmt.Sprintf("for peer %d, %s", m.GetId(), objection)
			}
		}
	}
	return ""
}

// objectToSize returns a field about the region's size that is wrong, or "". After a scan, the size
// is the result of the scan plus all later writes.
func (x regionReport) objectToSize() string {
	z, size, keys := &x.r.sizing, x.hb.GetApproximateSize(), x.hb.GetApproximateKeys()
	if z.isPartial && x.r.store.tracksSizes() {
		return cmp.Or(objectToField("approximate_size", size, 0), objectToField("approximate_keys", keys, 0))
	}
	if z.basis != basisScan {
		return ""
	}
	want := z.scanned.plus(z.later.amount)
	// PD does not split a region with one key, however often that key is overwritten.
	if z.scanned.keys == 1 && want.keys > 1 {
		_, total, isKnown := x.pc.dataOf(x.r)
		mayBeSole := keys == 1 && (!isKnown || total.keys <= 1)
		if mayBeSole || (isKnown && total.keys == 1 && z.isQuiet && z.later.deletions == 0) {
			want.keys = 1
		}
	}
	return cmp.Or(
		objectToField("approximate_size", size, max(want.bytes, 1)),
		objectToField("approximate_keys", keys, want.keys))
}

// objectToIdleTraffic objects if the heartbeat of a hibernating leader, which may be nil, has any
// traffic.
func objectToIdleTraffic(hb *pdpb.RegionHeartbeatRequest) string {
	total := hb.GetBytesWritten() + hb.GetBytesRead() + hb.GetKeysWritten() + hb.GetKeysRead()
	return objectToField("the traffic in its last heartbeat", total, 0)
}

// objectToTraffic returns a field about the region's traffic that is wrong, or "".
func (x regionReport) objectToTraffic() string {
	r, hb, rp := x.r, x.hb, &x.r.reporting
	from, to := hb.GetInterval().GetStartTimestamp(), hb.GetInterval().GetEndTimestamp()
	now, length := r.store.seconds(r.store.ticks), uint64(r.store.TrafficInterval/time.Second)
	// The first interval starts with the first heartbeat after an election or a split.
	counted := max(r.activeSince, r.changedTick)
	switch {
	case !r.store.hasExactClock():
		return ""
	case r.hibernating:
		return objectToIdleTraffic(hb)
	case to == 0 && counted > 0 && now-r.store.seconds(counted) > length:
		return fmt.Sprintf("it has no interval after %d s, want one of %d s", now-r.store.seconds(counted), length)
	case !rp.isCounting || to <= 1:
		return ""
	case !rp.isNewInterval(hb) && now-to >= length:
		return fmt.Sprintf("its interval still ends at %d s, want %d s", to, now)
	case !rp.isNewInterval(hb):
		return ""
	case from != rp.last.GetInterval().GetEndTimestamp() || to != now || to-from < length:
		return fmt.Sprintf("its interval is %d s to %d s, want %d s to %d s, and at least %d s",
			from, to, rp.last.GetInterval().GetEndTimestamp(), now, length)
	}
	want := rp.traffic
	return cmp.Or(
		objectToField("keys_written", hb.GetKeysWritten(), want.written.keys),
		objectToRange("bytes_written", hb.GetBytesWritten(), want.written.bytes, want.written.bytes+want.otherBytes),
		objectToField("keys_read", hb.GetKeysRead(), want.read.keys),
		objectToField("bytes_read", hb.GetBytesRead(), want.read.bytes))
}

// objectToFinalSize returns the reason that the leader r must not leave PD with its latest report of the
// region's size, or "". While a region is awake, its size may be a guess until the next scan. Afterward it
// is the result of a scan plus all later writes, and so an upper bound.
func (pc *preconditions) objectToFinalSize(r *replica) string {
	hb := r.reporting.last
	if hb.GetApproximateSize() == 0 || !r.store.MeasuresSizes {
		return ""
	}
	_, total, isKnown := pc.dataOf(r)
	if !isKnown {
		return ""
	}
	size := total.bytes
	if hb.GetApproximateSize() < size {
		return fmt.Sprintf("its last approximate_size is %d, want at least %d", hb.GetApproximateSize(), size)
	}
	if most := sizeErrorFactor*size + sizeErrorBytes; hb.GetApproximateSize() > most {
		return fmt.Sprintf("its last approximate_size is %d for %d bytes of data, want at most %d",
			hb.GetApproximateSize(), size, most)
	}
	// No count is reported if it is uncertain.
	if got := hb.GetApproximateKeys(); got != 0 && got < total.keys {
		return fmt.Sprintf("its last approximate_keys is %d, want at least %d", got, total.keys)
	}
	return ""
}
