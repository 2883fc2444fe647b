package invariants

import (
	"bytes"
	"encoding/binary"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// pdGroup is pd.GroupID. This package cannot import pd, whose tests use it.
const pdGroup = 1

// The fields that rules read without decoding their messages.
var (
	reportedRegionField  = fieldNumber(&pdpb.RegionHeartbeatRequest{}, "region")
	reportingPeerField   = fieldNumber(&pdpb.RegionHeartbeatRequest{}, "leader")
	regionIDField        = fieldNumber(&metapb.Region{}, "id")
	regionEpochField     = fieldNumber(&metapb.Region{}, "region_epoch")
	peerIDField          = fieldNumber(&metapb.Peer{}, "id")
	packetVersionField   = fieldNumber(&ordealpb.PDPacket{}, "members_version")
	checkpointIndexField = fieldNumber(&ordealpb.PDCheckpoint{}, "index")
)

// pdRequestRules covers the one-way messages to PD, from stores and from other members.
var pdRequestRules = newMessageTable(&ordealpb.PDRequest{}, []messageRule{
	{kinds: []string{"pd_packet"}, nested: pdPacketRules},
	{
		kinds:   []string{"put_store", "bootstrap", "store_heartbeat"},
		restsOn: "the store's identity. PD would reject the new disk ID that the store chooses after losing it",
		check: func(m *sentMessage, _ codec.Field) {
			if m.node().identityCommit == 0 {
				m.fail(phrase.Format("%s had not synced its identity", phrase.Store(m.Store)),
					phrase.Format("that identity"))
			}
		},
	},
	{
		kinds:   []string{"region_heartbeat"},
		restsOn: "the leader's epoch, because other stores destroy peers that PD no longer lists",
		check:   checkRegionHeartbeat,
	},
	{
		kinds:  []string{"ask_batch_split", "alloc_id", "tso"},
		exempt: "a crash only leaves the allocated numbers unused",
	},
	{
		kinds: []string{
			"get_region", "get_region_by_id", "scan_regions", "get_store", "get_all_stores", "get_members",
			"is_bootstrapped", "recovery",
		},
		exempt: "a store only reads with it",
	},
	{
		kinds: []string{
			"remove_store", "transfer_pd_leader", "policy", "operator", "change_pd_member", "safe_points", "wait_for",
			"versions",
		},
		exempt: "only clients send it, and they have no disk",
	},
	{
		kinds:  []string{"id"},
		exempt: "it includes the nonce of the incarnation, so no response matches a request after a crash",
	},
	{
		kinds:  []string{"members_version", "sender_versions", "checkpoint"},
		exempt: "it describes the sender's build, or repeats state that PD has committed",
	},
	senderWatermarkRule,
	{kinds: []string{"watermarks"}, exempt: "it repeats watermarks that their nodes have announced"},
	{kinds: []string{"peer_progress"}, exempt: "it only keeps operators from expiring"},
	{kinds: []string{"busy_percent"}, exempt: "it is a measurement, which only steers the balancing"},
})

// pdPacketRules covers the messages between PD's members.
var pdPacketRules = newMessageTable(&ordealpb.PDPacket{}, []messageRule{
	{
		kinds:  []string{"raft"},
		nested: raftRules,
		check:  func(m *sentMessage, f codec.Field) { m.checkRaft(pdGroup, f.Content) },
	},
	{
		kinds:   []string{"answer"},
		restsOn: "the member list of `members_version` on the sender's disk. A removed member stops because of it",
		check: func(m *sentMessage, _ codec.Field) {
			claimed := codec.FindField(m.enclosing, packetVersionField).Value
			if synced := m.node().membersVersion; synced < claimed {
				m.fail(phrase.Format("%s had synced version %d of the member list", phrase.Store(m.Store), synced),
					phrase.Format("version %d", claimed))
			}
		},
	},
	{kinds: []string{"members"}, restsOn: "the committed member list", check: checkMemberList},
	{
		kinds:   []string{"register_disk", "disk_registered"},
		restsOn: "the sender's record of that disk, unless it refuses the disk. A member may only ever have one",
		check:   checkDiskRecorded,
	},
	{
		kinds:  []string{"question", "members_version"},
		exempt: "without `answer`, it only selects the response. Each incarnation numbers its queries differently",
	},
	senderWatermarkRule,
	{
		kinds:  []string{"receiver_watermark", "watermarks"},
		exempt: "it repeats watermarks that their nodes have announced",
	},
	{kinds: []string{"sync_millis", "disk_health"}, exempt: "it only steers the choice of the leader"},
	{kinds: []string{"cluster_id"}, exempt: "a member learns it from its settings or from a committed entry"},
})

// pdResponseRules covers the responses of PD, to clients and to stores.
var pdResponseRules = newMessageTable(&ordealpb.PDResponse{}, []messageRule{
	{
		kinds:   []string{"alloc_id", "ask_batch_split"},
		restsOn: "the log at the time of the call, and the committed reservation of the IDs",
		check:   afterLog(checkAllocatedIDs),
	},
	{
		kinds:   []string{"region_heartbeat"},
		restsOn: "the committed reservation of the IDs of new peers. Operators are in memory, and may be lost",
		check:   checkNewPeers,
	},
	{
		kinds:   []string{"tso"},
		restsOn: "the log at the time of the call, and the committed reservation of the timestamps",
		check: afterLog(func(m *sentMessage, f codec.Field) {
			physical := decode[pdpb.TsoResponse](f.Content).GetTimestamp().GetPhysical()
			m.requireApplied("the bound of timestamps", m.pd.timestampBound, uint64(physical))
		}),
	},
	{
		kinds:   []string{"put_store"},
		restsOn: "the log at the time of the call, and the committed record of the registered store",
		check:   afterLog(checkRegistration),
	},
	{
		kinds: []string{"bootstrap", "is_bootstrapped", "get_region", "get_region_by_id", "scan_regions"},
		restsOn: "the log at the time of the call, and the committed bootstrap if the response reveals one. " +
			"Regions are otherwise known from heartbeats, which rest on the disks of their senders",
		check: afterLog(checkBootstrap),
	},
	{
		kinds:   []string{"safe_points"},
		restsOn: "the log at the time of the call, and the committed safe points",
		check: afterLog(func(m *sentMessage, f codec.Field) {
			state := decode[pdpb.GetGCStateResponse](f.Content).GetGcState()
			m.requireApplied("the safe point of transactions", m.pd.txnSafePoint, state.GetTxnSafePoint())
			m.requireApplied("the safe point of garbage collection", m.pd.gcSafePoint, state.GetGcSafePoint())
		}),
	},
	{
		kinds:   []string{"recovery"},
		restsOn: "the log at the time of the call, the committed generation, and the reservation of the attempt's ID",
		check: afterLog(func(m *sentMessage, f codec.Field) {
			resp := decode[ordealpb.RecoveryResponse](f.Content)
			m.requireApplied("the generation", m.pd.generation, resp.GetRecord().GetGeneration())
			m.requireReserved(resp.GetAttempt())
		}),
	},
	{
		kinds:   []string{"change_pd_member"},
		restsOn: "the log at the time of the call, and a list with the change on the disks of a majority of its voters",
		check:   afterLog(checkMemberChange),
	},
	{
		kinds:   []string{"remove_store", "get_store", "get_all_stores", "policy", "versions"},
		restsOn: "the log at the time of the call",
		check:   afterLog(func(*sentMessage, codec.Field) {}),
	},
	{
		kinds:   []string{"checkpoint"},
		restsOn: "the log on a majority up to the checkpoint's index",
		check: func(m *sentMessage, f codec.Field) {
			m.requireMajority(pdGroup, codec.FindField(f.Content, checkpointIndexField).Value)
		},
	},
	{kinds: []string{"pd_members"}, restsOn: "the committed member list", check: checkMemberList},
	{
		kinds:  []string{"store_heartbeat", "hold_load_splits", "operator", "wait_for", "transfer_pd_leader"},
		exempt: "it concerns the leader's memory, which any election discards",
	},
	{
		kinds:  []string{"get_members", "not_leader"},
		exempt: "it only directs the caller to a member, and guarantees nothing",
	},
	{kinds: []string{"id"}, exempt: "it repeats a field of the request"},
})

// appliedPDState holds the highest values that any member of PD has applied. Members apply only
// committed entries, and checkMajorityDurable verifies that those are durable on a majority.
type appliedPDState struct {
	idBound, timestampBound   uint64
	txnSafePoint, gcSafePoint uint64
	clusterVersion            uint64
	membersVersion            uint64
	generation                uint64
	bootstrapped              bool
	// stores lists the IDs of the registered stores.
	stores []uint64
}

// pdKeyPrefix is the prefix of the keys of pd.Records.
var pdKeyPrefix = engine.PDKey("")

// onKeyWritten records a write of one of pd.Records, and ignores other keys.
func (s *appliedPDState) onKeyWritten(e event.KeyWritten) {
	name, isPDKey := bytes.CutPrefix(e.Key, pdKeyPrefix)
	if !isPDKey {
		return
	}
	switch string(name) {
	case "ids":
		s.idBound = max(s.idBound, binary.BigEndian.Uint64(e.Value))
	case "tso":
		s.timestampBound = max(s.timestampBound, binary.BigEndian.Uint64(e.Value))
	case "safe-points":
		state := decode[pdpb.GCState](e.Value)
		s.txnSafePoint = max(s.txnSafePoint, state.GetTxnSafePoint())
		s.gcSafePoint = max(s.gcSafePoint, state.GetGcSafePoint())
	case "version":
		s.clusterVersion = max(s.clusterVersion, uint64(decode[ordealpb.ClusterVersion](e.Value).GetVersion()))
	case "members":
		s.membersVersion = max(s.membersVersion, decode[ordealpb.PDMembers](e.Value).GetVersion())
	case "recovery":
		s.generation = max(s.generation, decode[ordealpb.RecoveryRecord](e.Value).GetGeneration())
	case "cluster":
		s.bootstrapped = true
	}
	if bytes.HasPrefix(name, []byte("store/")) {
		if id := decode[metapb.Store](e.Value).GetId(); !slices.Contains(s.stores, id) {
			s.stores = append(s.stores, id)
		}
	}
}

// afterLog returns a check that first verifies that the log at the time of the call is durable on a
// majority. That covers all state that the call has written or read. A one-way message has no call.
func afterLog(check func(*sentMessage, codec.Field)) func(*sentMessage, codec.Field) {
	return func(m *sentMessage, f codec.Field) {
		m.requireMajority(pdGroup, m.call.lastIndex)
		check(m, f)
	}
}

// requireApplied checks that a number in PD's state has reached the one that the message reveals.
func (m *sentMessage) requireApplied(name string, applied, revealed uint64) {
	if applied < revealed {
		m.fail(phrase.Format("PD had committed %d as %s", applied, name), phrase.Format("at least %d", revealed))
	}
}

// requireReserved checks that PD has committed the reservation of an ID.
func (m *sentMessage) requireReserved(id uint64) {
	m.requireApplied("the bound of IDs", m.pd.idBound, id)
}

// response decodes the PDResponse that has the field whose rule is running.
func (m *sentMessage) response() *ordealpb.PDResponse {
	return decode[ordealpb.PDResponse](m.enclosing)
}

func checkRegionHeartbeat(m *sentMessage, f codec.Field) {
	region := codec.FindField(f.Content, reportedRegionField).Content
	epoch := decode[metapb.RegionEpoch](codec.FindField(region, regionEpochField).Content)
	leader := codec.FindField(f.Content, reportingPeerField).Content
	m.requireEpoch(codec.FindField(region, regionIDField).Value, epoch, codec.FindField(leader, peerIDField).Value)
}

func checkAllocatedIDs(m *sentMessage, _ codec.Field) {
	resp := m.response()
	highest := resp.GetAllocId().GetId()
	for _, ids := range resp.GetAskBatchSplit().GetIds() {
		highest = max(highest, slices.Max(append(ids.GetNewPeerIds(), ids.GetNewRegionId())))
	}
	m.requireReserved(highest)
}

// checkNewPeers checks the peer that a command adds. Every new peer starts as a learner.
func checkNewPeers(m *sentMessage, f codec.Field) {
	command := decode[pdpb.RegionHeartbeatResponse](f.Content)
	if change := command.GetChangePeer(); change.GetChangeType() == pdpb.ConfChangeType_AddLearnerNode {
		m.requireReserved(change.GetPeer().GetId())
	}
}

func checkRegistration(m *sentMessage, f codec.Field) {
	store := uint64(m.To)
	if m.Call != 0 {
		store = decode[ordealpb.PDRequest](m.call.request).GetPutStore().GetStore().GetId()
	}
	accepted := decode[pdpb.PutStoreResponse](f.Content).GetHeader().GetError() == nil
	if accepted && !slices.Contains(m.pd.stores, store) {
		m.fail(phrase.Format("PD had not committed the registration of %s", phrase.Store(store)),
			phrase.Format("that registration"))
	}
}

func checkBootstrap(m *sentMessage, _ codec.Field) {
	if m.pd.bootstrapped {
		return
	}
	resp := m.response()
	accepted := resp.GetBootstrap() != nil && resp.GetBootstrap().GetHeader().GetError() == nil
	hasRegion := resp.GetGetRegion().GetRegion() != nil || resp.GetGetRegionById().GetRegion() != nil ||
		len(resp.GetScanRegions().GetRegions()) > 0
	if accepted || hasRegion || resp.GetIsBootstrapped().GetBootstrapped() {
		m.fail(phrase.Format("PD had not committed the bootstrap of the cluster"), phrase.Format("that bootstrap"))
	}
}

func checkMemberList(m *sentMessage, f codec.Field) {
	listed := decode[ordealpb.PDMembers](f.Content).GetVersion()
	m.requireApplied("the version of the member list", m.pd.membersVersion, listed)
}

// checkClusterVersion checks the version in a packet from PD.
func checkClusterVersion(m *sentMessage, f codec.Field) {
	if m.FromPD {
		m.requireApplied("the cluster version", m.pd.clusterVersion, f.Value)
	}
}

// checkMemberChange checks the lists since the one that the sender had synced at the time of the
// call. One of them must have the change, and be durable on a majority of its voters.
func checkMemberChange(m *sentMessage, f codec.Field) {
	group := m.regionWithMajority(pdGroup)
	if group == nil || decode[ordealpb.ChangePDMemberResponse](f.Content).GetHeader().GetError() != nil {
		return
	}
	change := decode[ordealpb.PDRequest](m.call.request).GetChangePdMember()
	adds := change.GetAdd() != nil
	id := max(change.GetAdd().GetId(), change.GetRemove())
	for i, list := range group.members.values {
		version := group.members.keys[i] - 1 // the conf_ver of PD's group starts at 1
		isListed := slices.ContainsFunc(list, func(p RegionPeer) bool { return p.ID == id })
		if version < m.call.membersVersion || isListed != adds {
			continue
		}
		synced := xslices.Count(list, func(p RegionPeer) bool {
			member := world.NodeID(p.ID)
			return p.Votes && (m.ob.hasLostDisk(member) || m.ob.nodeOnDisk(member).durable.membersVersion >= version)
		})
		if synced > countVoters(list)/2 {
			return
		}
	}
	m.fail(phrase.Format("no majority of PD's voters had synced the change of %s", phrase.Store(id)),
		phrase.Format("that change"))
}

// checkDiskRecorded checks that a PD member has synced the ID of the disk that it names.
func checkDiskRecorded(m *sentMessage, f codec.Field) {
	disk := decode[ordealpb.PDDisk](f.Content)
	record := m.node().admission
	isNamed := func(other *ordealpb.PDDisk) bool { return other.GetDiskId() == disk.GetDiskId() }
	if disk.GetRefused() || record.GetDiskId() == disk.GetDiskId() || slices.ContainsFunc(record.GetOthers(), isNamed) {
		return
	}
	m.fail(phrase.Format("%s had not synced a record of disk %d", phrase.Store(m.Store), disk.GetDiskId()),
		phrase.Format("that record"))
}
