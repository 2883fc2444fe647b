package invariants

import (
	"ordeal/checker"
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
)

// The fields that rules read without decoding their messages.
var (
	envelopeRegionField = fieldNumber(&ordealpb.RaftMessage{}, "region_id")
	chunkHeaderField    = fieldNumber(&ordealpb.SnapshotChunk{}, "header")
	adminRequestField   = fieldNumber(&ordealpb.Request{}, "admin")
	servedAtField       = fieldNumber(&ordealpb.Response{}, "served_at")
	servedRegionField   = fieldNumber(&ordealpb.ServedAt{}, "region_id")
	servedIndexField    = fieldNumber(&ordealpb.ServedAt{}, "apply_index")
)

// storePacketRules covers the one-way messages to stores.
var storePacketRules = newMessageTable(&ordealpb.StorePacket{}, []messageRule{
	{kinds: []string{"raft"}, nested: raftMessageRules},
	{kinds: []string{"pd"}, nested: pdResponseRules},
	{
		kinds:  []string{"snapshot_chunks"},
		nested: raftMessageRules,
		check: func(m *sentMessage, f codec.Field) {
			m.checkFields(raftMessageRules, codec.FindField(f.Content, chunkHeaderField).Content)
		},
	},
	{
		kinds: []string{"snapshot_acks"},
		exempt: "it only paces and ends a transfer, which starts again after a crash. The leader relies on a " +
			"snapshot only after `MsgAppResp`",
	},
	{
		kinds:   []string{"merge_queries"},
		restsOn: "the source's PrepareMerge on a majority",
		check:   checkMergeQuery,
	},
	{
		kinds:   []string{"merge_answers"},
		restsOn: "the epoch that proves the outcome, or the source's tombstone. An unknown outcome decides nothing",
		check:   checkMergeAnswer,
	},
	{
		kinds:  []string{"alive"},
		exempt: "it describes one incarnation, whose nonce it carries",
	},
	{
		kinds:   []string{"cluster_version"},
		restsOn: "PD's committed record of the version. A store only repeats a version that PD has sent",
		check:   checkClusterVersion,
	},
	{
		kinds:  []string{"cluster_id", "generation"},
		exempt: "a node learns it only after PD has committed it, and learns the same value again after a crash",
	},
	senderWatermarkRule,
	{
		kinds:  []string{"receiver_watermark", "receiver_earlier_watermark", "watermarks"},
		exempt: "it repeats watermarks that their nodes have announced",
	},
})

// senderWatermarkRule covers the watermark that a store or a PD member announces.
var senderWatermarkRule = messageRule{
	kinds:   []string{"sender_watermark"},
	restsOn: "the sender's watermark",
	check: func(m *sentMessage, f codec.Field) {
		if durable := m.node().watermark; durable < f.Value {
			m.fail(phrase.Format("the watermark %d was synced", durable), phrase.Format("the watermark %d", f.Value))
		}
	},
}

// raftMessageRules covers the messages between the peers of a region.
var raftMessageRules = newMessageTable(&ordealpb.RaftMessage{}, []messageRule{
	{
		kinds:  []string{"message"},
		nested: raftRules,
		check: func(m *sentMessage, f codec.Field) {
			m.checkRaft(codec.FindField(m.enclosing, envelopeRegionField).Value, f.Content)
		},
	},
	{
		kinds:  []string{"extra"},
		nested: extraRules,
		check: func(m *sentMessage, f codec.Field) {
			m.region = codec.FindField(m.enclosing, envelopeRegionField).Value
			m.checkFields(extraRules, f.Content)
		},
	},
	{
		kinds:   []string{"is_tombstone"},
		restsOn: "the sender's epoch, or it could need the vote of the destroyed peer after a crash",
		check: func(m *sentMessage, _ codec.Field) {
			notice := decode[ordealpb.RaftMessage](m.enclosing)
			m.requireEpoch(notice.GetRegionId(), notice.GetRegionEpoch(), notice.GetFromPeer().GetId())
		},
	},
	{
		kinds: []string{"region_id", "from_peer", "to_peer", "region_epoch", "start_key", "end_key"},
		exempt: "it results from committed entries, which the sender applies again after a crash. A new " +
			"`to_peer` destroys its predecessor, but the entry that added it was synced with a commit " +
			"index that covers the removal",
	},
	{
		kinds:  []string{"max_ts"},
		exempt: "it only raises the leader's timestamps, and the reads that it is for end in a crash",
	},
	{
		kinds:  []string{"leader_commit", "disk", "needed", "sync_millis", "disk_health", "reaches_pd"},
		exempt: "it only steers flow control, the choice of leaders, and reports of readiness",
	},
})

// extraRules covers the messages between peers that are not part of Raft.
var extraRules = newMessageTable(&ordealpb.ExtraMessage{}, []messageRule{
	{
		kinds:   []string{"hash_report"},
		restsOn: "the log on a majority up to the index",
		check: func(m *sentMessage, f codec.Field) {
			m.requireMajority(m.region, decode[ordealpb.HashReport](f.Content).GetIndex())
		},
	},
	{
		kinds: []string{"hibernate", "wake"},
		exempt: "it only stops or starts timers. A restart changes the nonce in `alive`, which wakes the peers " +
			"that rely on the sender",
	},
	{
		kinds:  []string{"quarantined"},
		exempt: "it requests an ordinary membership change, which is also safe if a crash undoes the quarantine",
	},
})

// responseRules covers the responses of stores.
var responseRules = newMessageTable(&ordealpb.Response{}, []messageRule{
	{
		kinds: []string{"put", "delete", "cas", "batch_put", "delete_range", "get", "batch_get", "scan", "txn"},
		restsOn: "the log on a majority up to the index in `served_at`. The sender's applied state need not be " +
			"durable, because it applies the entries again",
		check: checkServed,
	},
	{kinds: []string{"admin"}, nested: adminRules, check: checkAdminResponse},
	{
		kinds:  []string{"served_at", "error", "more", "next_key"},
		exempt: "it accompanies one of the fields above",
	},
})

// adminRules covers the successful responses to admin calls, by the kind of their request.
var adminRules = newMessageTable(&ordealpb.AdminRequest{}, []messageRule{
	{
		kinds: []string{
			"split", "change_peer", "change_peer_v2", "merge", "consistency_check", "collect_garbage", "put_missing",
			"ingest", "checksum",
		},
		restsOn: "the log on a majority up to the index in `served_at`",
		check:   checkServed,
	},
	{
		kinds:  []string{"stage"},
		exempt: "a replica that lacks the tables at their entry quarantines itself, which needs a cause",
	},
	{
		kinds:  []string{"cut"},
		exempt: "it shows committed entries, and views that end with the process",
	},
	{
		kinds:   []string{"report_replicas"},
		restsOn: "the suspension and the reported logs and applied indexes, if the request names an attempt",
		check:   checkReplicaReports,
	},
	{
		kinds:   []string{"prepare_recovery"},
		restsOn: "the plan",
		check: func(m *sentMessage, f codec.Field) {
			attempt := decode[ordealpb.RecoveryPlan](f.Content).GetAttempt()
			if n := m.node(); n.attempt != attempt || !n.hasPlan {
				m.fail(phrase.Format("%s had not synced the plan of attempt %d", phrase.Store(m.Store), attempt),
					phrase.Format("that plan"))
			}
		},
	},
	{
		kinds:  []string{"transfer_leader", "status"},
		exempt: "it describes the sender's memory, and guarantees nothing",
	},
	{kinds: []string{"context"}, exempt: "it only addresses the request"},
})

// requireEpoch checks that a region's epoch is durable on the sender, unless its peer has ended.
func (m *sentMessage) requireEpoch(region uint64, epoch *metapb.RegionEpoch, peer uint64) {
	stored := &m.replica(region).durable
	needed := checker.Epoch{ConfVer: epoch.GetConfVer(), Version: epoch.GetVersion()}
	ended := peer != 0 && stored.endedPeer >= peer
	if !stored.hasEpoch(needed) && !ended {
		m.fail(
			phrase.Format("%s had synced epoch (%s) of %s", phrase.Store(m.Store), stored.epoch, phrase.Region(region)),
			phrase.Format("epoch (%s)", needed))
	}
}

func checkMergeQuery(m *sentMessage, f codec.Field) {
	q := decode[ordealpb.MergeQuery](f.Content)
	m.requireMajority(q.GetSourceId(), max(q.GetCommitIndex(), q.GetCommit().GetCommitIndex()))
}

func checkMergeAnswer(m *sentMessage, f codec.Field) {
	a := decode[ordealpb.MergeAnswer](f.Content)
	switch source := a.GetSourceId(); {
	case a.GetOutcome() == ordealpb.MergeAnswer_UNKNOWN:
	case a.GetRegion() != nil:
		r := a.GetRegion()
		m.requireEpoch(r.GetId(), r.GetRegionEpoch(), region.FindPeer(r, uint64(m.Store)).GetId())
	case !m.replica(source).durable.merged:
		m.fail(phrase.Format("%s had not synced the merge of %s", phrase.Store(m.Store), phrase.Region(source)),
			phrase.Format("the tombstone that records that merge"))
	}
}

// checkServed checks the log position at which a response was produced.
func checkServed(m *sentMessage, _ codec.Field) {
	at := codec.FindField(m.Payload, servedAtField).Content
	m.requireMajority(codec.FindField(at, servedRegionField).Value, codec.FindField(at, servedIndexField).Value)
}

// checkAdminResponse applies adminRules to the request, unless it has failed.
func checkAdminResponse(m *sentMessage, f codec.Field) {
	m.admin = decode[ordealpb.AdminResponse](f.Content)
	if m.admin.GetRegionError() == nil && m.admin.GetError() == "" {
		m.checkFields(adminRules, codec.FindField(m.call.request, adminRequestField).Content)
	}
}

func checkReplicaReports(m *sentMessage, f codec.Field) {
	attempt := decode[ordealpb.ReportReplicasRequest](f.Content).GetAttempt()
	if attempt == 0 {
		return
	}
	if m.node().attempt != attempt {
		m.fail(phrase.Format("%s had not synced its suspension for attempt %d", phrase.Store(m.Store), attempt),
			phrase.Format("that suspension"))
		return
	}
	for _, report := range m.admin.GetReplicaReports().GetReplicas() {
		applied := report.GetApplied().GetIndex()
		last := applied
		for _, at := range report.GetUnapplied() {
			last = at.GetIndex()
		}
		id := report.GetRegion().GetId()
		if r := m.ob.regions[id]; r != nil && last <= r.carriedUpTo {
			// The replica may lack these entries. They then rest on the log of the merge's target, which
			// has its own report.
			last = min(last, m.replica(id).latest().lastIndex())
		}
		if stored := &m.replica(id).durable; stored.applied < applied || stored.lastIndex() < last {
			m.fail(
				phrase.Format("%s had synced the log of %s up to %d, and the applied index %d",
					phrase.Store(m.Store), phrase.Region(id), stored.lastIndex(), stored.applied),
				phrase.Format("the log up to %d and the applied index %d", last, applied))
		}
	}
}
