package invariants

import (
	"cmp"
	"fmt"
	"time"

	"ordeal/internal/diskhealth"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/world"
)

// slowScore is the slow_score of a store whose disk is slow.
const slowScore = 100

// storeReport is a store heartbeat with its sender.
type storeReport struct {
	pc    *preconditions
	s     *storeModel
	stats *pdpb.StoreStats
	// quarantines bounds the replicas that occupy their ranges without being in service.
	quarantines int
}

// storeStatsFields covers pdpb.StoreStats.
var storeStatsFields = []comparison[storeReport]{
	{fields: "store_id region_count", objectTo: storeReport.objectToContents},
	{fields: "capacity used_size available", objectTo: storeReport.objectToSpace},
	{fields: "is_busy slow_score", objectTo: storeReport.objectToHealth},
	{fields: "receiving_snap_count", exempt: "stores leave it unset, and refuse the snapshots beyond their limit"},
}

// raftReport is the envelope of a Raft message with its sender.
type raftReport struct {
	s *storeModel
	m *ordealpb.RaftMessage
}

// raftMessageFields covers ordealpb.RaftMessage.
var raftMessageFields = []comparison[raftReport]{
	{fields: "sync_millis disk_health reaches_pd", objectTo: func(x raftReport) string { return x.s.objectToHealth(x.m) }},
	{fields: "disk", objectTo: func(x raftReport) string {
		best, worst := x.s.health.spaceStates()
		return objectToRange("disk", x.m.GetDisk(), best, worst)
	}},
	{
		fields: "region_id from_peer to_peer region_epoch start_key end_key is_tombstone message extra max_ts " +
			"leader_commit needed",
		exempt: "they concern one region, and report nothing about the store",
	},
}

// aliveReport is a liveness message with its sender, and the sender's knowledge of the recipient.
type aliveReport struct {
	s  *storeModel
	to *link
	m  *ordealpb.StoreAlive
}

// storeAliveFields covers ordealpb.StoreAlive.
var storeAliveFields = []comparison[aliveReport]{
	{fields: "sync_millis disk_health reaches_pd", objectTo: func(x aliveReport) string { return x.s.objectToHealth(x.m) }},
	{fields: "store_id nonce tick echo_nonce echo", objectTo: aliveReport.objectToClocks},
	{fields: "answer", exempt: "it requests no response; checkWaking demands the response to any other message"},
}

// watchStoreReports checks the reports about a whole store, to PD and to other stores.
func (pc *preconditions) watchStoreReports() {
	verify := func(s *storeModel, report, objection string) {
		pc.countCheck(checkReport)
		if objection != "" {
			pc.fail(checkReport,
				untimedEvent("%s had %s", phrase.Store(s.Store), phrase.Plural(len(s.replicas), "replica")),
				pc.eventNow("%s %s whose %s", phrase.Store(s.Store), report, objection))
		}
	}
	// A quarantine outlasts restarts, and no event reports its end.
	quarantines := map[world.NodeID]int{}
	event.On(&pc.Quarantined, func(e event.Quarantined) { quarantines[e.Store]++ })
	event.On(&pc.StoreHeartbeatBuilt, func(e event.StoreHeartbeatBuilt) {
		report := storeReport{pc: pc, s: pc.stores[e.Store], stats: e.Stats, quarantines: quarantines[e.Store]}
		verify(report.s, "sent PD a heartbeat", objectToReport(storeStatsFields, report))
	})
	event.On(&pc.MessageSent, func(e event.PeerMessage) {
		if s := pc.stores[e.Store]; e.Raft != nil {
			verify(s, "sent a Raft message", objectToReport(raftMessageFields, raftReport{s: s, m: e.Envelope}))
		}
	})
	event.On(&pc.AliveSent, func(e event.AliveSent) {
		s := pc.stores[e.Store]
		report := aliveReport{s: s, to: s.link(uint64(e.To)), m: e.Message}
		verify(s, "sent a liveness message", objectToReport(storeAliveFields, report))
	})
	event.On(&pc.DiskMeasured, func(e event.DiskMeasured) {
		if pc.View != nil {
			_, free := pc.View.DiskUsage(e.Store)
			verify(pc.stores[e.Store], "made a measurement", objectToField("free space", e.FreeBytes, free))
		}
	})
	event.On(&pc.DiskJudged, func(e event.DiskJudged) {
		s := pc.stores[e.Store]
		verify(s, "reached a verdict on its disk", s.health.objectToVerdict())
	})
}

// objectToContents returns a field about the store and its replicas that is wrong, or "".
func (x storeReport) objectToContents() string {
	replicas := len(x.s.replicas)
	return cmp.Or(
		objectToField("store_id", x.stats.GetStoreId(), uint64(x.s.Store)),
		objectToRange("region_count", int(x.stats.GetRegionCount()), replicas, replicas+x.quarantines))
}

// objectToSpace returns a field about the space on the store's disk that is wrong, or "".
func (x storeReport) objectToSpace() string {
	capacity := x.s.CapacityBytes
	used, free := x.stats.GetUsedSize(), capacity
	if x.pc.View != nil {
		used, free = x.pc.View.DiskUsage(x.s.Store)
		free -= min(free, x.s.health.space.ReserveBytes)
	}
	most := min(free, capacity-min(capacity, used))
	least := most
	if x.pc.View == nil {
		least = 0
	}
	return cmp.Or(
		objectToField("capacity", x.stats.GetCapacity(), capacity),
		objectToField("used_size", x.stats.GetUsedSize(), used),
		objectToRange("available", x.stats.GetAvailable(), least, most))
}

// objectToHealth returns a field about the store's health that is wrong, or "".
func (x storeReport) objectToHealth() string {
	score := uint64(0)
	if x.s.health.isSlow() {
		score = slowScore
	}
	return cmp.Or(
		objectToField("is_busy", x.stats.GetIsBusy(), x.s.health.lacksPD()),
		objectToField("slow_score", x.stats.GetSlowScore(), score))
}

// objectToVerdict objects if the latest verdict on the disk is worse than its syncs justify.
func (h *health) objectToVerdict() string {
	if h.isSlow() && h.longestSync < diskhealth.NoticeableDelay {
		return fmt.Sprintf("disk_health is %v, but no sync has taken more than %v", h.disk.Health, h.longestSync)
	}
	return objectToRange("sync_millis", h.disk.SyncMillis, 0, uint32(h.longestSync/time.Millisecond)+1)
}

// objectToHealth returns a field about the health of the store in its message that is wrong, or "".
func (s *storeModel) objectToHealth(m healthMessage) string {
	h := &s.health
	disk := h.disk.Health
	if disk == ordealpb.DiskHealth_DISK_SOUND && m.GetDiskHealth() == ordealpb.DiskHealth_DISK_SUSPECT {
		disk = m.GetDiskHealth() // a sync since the last tick may have raised the suspicion
	}
	// The latest heartbeat may still be under way.
	reachesPD := h.unacknowledged <= 1 && (h.isRegistered || m.GetReachesPd())
	return cmp.Or(
		objectToField("sync_millis", m.GetSyncMillis(), h.disk.SyncMillis),
		objectToField("disk_health", m.GetDiskHealth(), disk),
		objectToField("reaches_pd", m.GetReachesPd(), reachesPD))
}

// objectToClocks returns a field about the incarnations and clocks of the two stores that is wrong,
// or "".
func (x aliveReport) objectToClocks() string {
	tick := x.s.ticks
	if !x.s.hasExactClock() {
		tick = max(tick, x.m.GetTick())
	}
	return cmp.Or(
		objectToField("store_id", x.m.GetStoreId(), uint64(x.s.Store)),
		objectToField("nonce", x.m.GetNonce(), x.s.Nonce),
		objectToField("tick", x.m.GetTick(), tick),
		objectToField("echo_nonce", x.m.GetEchoNonce(), x.to.heardNonce),
		objectToField("echo", x.m.GetEcho(), x.to.heardTick))
}
