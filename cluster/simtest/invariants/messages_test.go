package invariants

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

const (
	// testGroup is the ID of the fixture's region, which also serves as PD's group.
	testGroup = pdGroup
	// Commits up to oldCommit are durable from the start, and newCommit is after a sync.
	oldCommit = 4
	newCommit = 5
)

// prepareRequest asks a store to prepare the plan of attempt 3.
var prepareRequest = &ordealpb.AdminRequest{
	Body: &ordealpb.AdminRequest_PrepareRecovery{PrepareRecovery: &ordealpb.RecoveryPlan{Attempt: 3}},
}

// messageFixture is a group of three voters, of which node 1 sends the messages. All are in term 5,
// have voted for node 1, and have the log up to index 10.
type messageFixture struct {
	*Observer
	// durable is the number of durable commits on each disk.
	durable uint64
}

func newMessageFixture() *messageFixture {
	f := &messageFixture{Observer: New(nil, &event.Bus{}), durable: oldCommit}
	made := uint64(oldCommit - 1)
	f.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, f.durable })
	for node := world.NodeID(1); node <= 3; node++ {
		writeRegion(f.Observer, node, oldCommit, groupAt(1))
		writeVote(f.Observer, node, oldCommit, testGroup, 5, 1)
		f.appendEntry(node, oldCommit, 10)
	}
	f.setVoters(1, 1, 2, 3)
	made++
	return f
}

func groupAt(confVer uint64) *metapb.Region { return regionAt(testGroup, nil, nil, confVer, 1, peers) }

// setVoters records the group's membership at a conf_ver.
func (f *messageFixture) setVoters(confVer uint64, ids ...uint64) {
	voters := xslices.Map(ids, func(id uint64) RegionPeer { return RegionPeer{ID: id, Votes: true} })
	f.region(testGroup).members.put(confVer, voters, versionsMax, 0)
}

func (f *messageFixture) appendEntry(node world.NodeID, commit, index uint64) {
	f.recordLogWrite(node, testGroup, index, nextCommit)
	event.Publish(&f.EntryWritten, event.EntryWritten{Store: node, Commit: commit, Region: testGroup, Index: index})
}

// replicate appends entry 11 on a majority.
func (f *messageFixture) replicate() {
	f.appendEntry(1, newCommit, 11)
	f.appendEntry(2, newCommit, 11)
}

func (f *messageFixture) write(key []byte, value proto.Message) {
	writeKey(f.Observer, 1, newCommit, key, value)
}

func (f *messageFixture) send(format event.Format, m proto.Message) {
	event.Publish(&f.MessageDeparted, event.MessageDeparted{Store: 1, To: 2, Format: format, Payload: wire.Marshal(m)})
}

// sendToPeer sends m from peer 1 in the fixture's region.
func (f *messageFixture) sendToPeer(m *ordealpb.RaftMessage) {
	m.RegionId = testGroup
	m.FromPeer = peerOn(1, 1)
	f.send(event.FormatStorePacket, &ordealpb.StorePacket{Raft: []*ordealpb.RaftMessage{m}})
}

// encodeRaft returns a message of the named type from peer 1 to peer 2.
func encodeRaft(kind protoreflect.Name, term, index, commit uint64) []byte {
	number := raft.MessageType(raft.MessageType(0).Descriptor().Values().ByName(kind).Number())
	return raft.AppendMessage(nil, &raft.Message{
		Type: &number, From: new(uint64(1)), To: new(uint64(2)), Term: &term, Index: &index, Commit: &commit,
	})
}

func (f *messageFixture) sendRaft(kind protoreflect.Name, term, index, commit uint64) {
	f.sendToPeer(&ordealpb.RaftMessage{Message: encodeRaft(kind, term, index, commit)})
}

// call lets node 1 receive a request, and respond to it. The request's type selects the formats.
func (f *messageFixture) call(request, response proto.Message) {
	in, out := event.FormatRequest, event.FormatResponse
	if _, toPD := request.(*ordealpb.PDRequest); toPD {
		in, out = event.FormatPDRequest, event.FormatPDResponse
	}
	event.Publish(&f.RequestHandled, event.RequestHandled{Store: 1, Call: 9, Format: in, Payload: wire.Marshal(request)})
	event.Publish(&f.MessageDeparted, event.MessageDeparted{Store: 1, Call: 9, Format: out, Payload: wire.Marshal(response)})
}

func (f *messageFixture) callAdmin(request *ordealpb.AdminRequest, response *ordealpb.AdminResponse) {
	f.call(wire.Wrap(&ordealpb.Request{}, request), wire.Wrap(&ordealpb.Response{}, response))
}

func (f *messageFixture) callPD(request, response proto.Message) {
	f.call(wire.Wrap(&ordealpb.PDRequest{}, request), wire.Wrap(&ordealpb.PDResponse{}, response))
}

// requireSentEarly checks that there is exactly one violation, by a message of the given kind.
func (f *messageFixture) requireSentEarly(t *testing.T, kind string) {
	t.Helper()
	require.Equal(t, 1, f.Count(), "%v", f.Violations())
	require.Equal(t, checkSentEarly.Title, f.Violations()[0].Check)
	require.Contains(t, f.Violations()[0].Message, " sent "+kind+",")
	requireWellFormed(t, f.Violations()[0])
}

// TestMessagesWaitForSync sends each message before and after the sync of the state on which it
// rests. Only the former is a violation.
func TestMessagesWaitForSync(t *testing.T) {
	t.Parallel()
	campaign := func(f *messageFixture) { writeVote(f.Observer, 1, newCommit, testGroup, 6, 1) }
	changeEpoch := func(f *messageFixture) { writeRegion(f.Observer, 1, newCommit, groupAt(2)) }
	destroy := func(f *messageFixture) {
		f.write(engine.RegionStateKey(testGroup), &ordealpb.RegionLocalState{
			State:  ordealpb.PeerState_TOMBSTONE,
			Region: regionOf(testGroup),
			Peer:   peerOn(1, 1),
			Merged: &ordealpb.Merged{Regions: []*ordealpb.MergedRegion{{Id: testGroup}}},
		})
	}
	answer := func(a *ordealpb.MergeAnswer) func(*messageFixture) {
		return func(f *messageFixture) {
			f.send(event.FormatStorePacket, &ordealpb.StorePacket{MergeAnswers: []*ordealpb.MergeAnswer{a}})
		}
	}
	plan := prepareRequest.GetPrepareRecovery()
	prepare := func(f *messageFixture) {
		f.write(engine.StoreRecoveryKey(), &ordealpb.StoreRecoveryState{Attempt: 3, Plan: plan})
	}
	for _, c := range []struct {
		name, kind  string
		write, send func(*messageFixture)
	}{
		{
			name: "vote request", kind: "Raft.MsgVote", write: campaign,
			send: func(f *messageFixture) { f.sendRaft("MsgVote", 6, 10, 0) },
		},
		{
			name: "vote request of PD", kind: "Raft.MsgVote", write: campaign,
			send: func(f *messageFixture) {
				packet := &ordealpb.PDPacket{Raft: [][]byte{encodeRaft("MsgVote", 6, 10, 0)}}
				f.send(event.FormatPDRequest, &ordealpb.PDRequest{PdPacket: packet})
			},
		},
		{
			name: "vote", kind: "Raft.MsgVoteResp",
			write: func(f *messageFixture) {
				writeVote(f.Observer, 1, oldCommit, testGroup, 6, 0)
				writeVote(f.Observer, 1, newCommit, testGroup, 6, 2)
			},
			send: func(f *messageFixture) { f.sendRaft("MsgVoteResp", 6, 0, 0) },
		},
		{
			name: "vote that leaves with a later term", kind: "Raft.MsgVoteResp",
			write: func(f *messageFixture) { writeVote(f.Observer, 1, newCommit, testGroup, 7, 3) },
			send:  func(f *messageFixture) { f.sendRaft("MsgVoteResp", 6, 0, 0) },
		},
		{
			name: "leader's own vote", kind: "Raft.MsgTimeoutNow",
			write: func(f *messageFixture) {
				campaign(f)
				writeVote(f.Observer, 2, oldCommit, testGroup, 6, 1)
				writeVote(f.Observer, 3, oldCommit, testGroup, 6, 1)
			},
			send: func(f *messageFixture) { f.sendRaft("MsgTimeoutNow", 6, 0, 0) },
		},
		{
			name: "votes of a majority", kind: "Raft.MsgApp",
			write: func(f *messageFixture) {
				writeVote(f.Observer, 1, oldCommit, testGroup, 6, 1)
				writeVote(f.Observer, 2, newCommit, testGroup, 6, 1)
				writeVote(f.Observer, 3, oldCommit, testGroup, 6, 3)
			},
			send: func(f *messageFixture) { f.sendRaft("MsgApp", 6, 10, 10) },
		},
		{
			name: "commit index", kind: "Raft.MsgHeartbeat", write: (*messageFixture).replicate,
			send: func(f *messageFixture) { f.sendRaft("MsgHeartbeat", 5, 0, 11) },
		},
		{
			name: "new entry", kind: "Raft.MsgAppResp", write: (*messageFixture).replicate,
			send: func(f *messageFixture) { f.sendRaft("MsgAppResp", 5, 11, 0) },
		},
		{
			name: "replaced entry", kind: "Raft.MsgAppResp",
			write: func(f *messageFixture) { f.appendEntry(1, newCommit, 9) },
			send:  func(f *messageFixture) { f.sendRaft("MsgAppResp", 5, 9, 0) },
		},
		{
			name: "snapshot", kind: "Raft.MsgAppResp",
			write: func(f *messageFixture) {
				f.write(engine.ApplyStateKey(testGroup), &ordealpb.ApplyState{AppliedIndex: 20})
			},
			send: func(f *messageFixture) { f.sendRaft("MsgAppResp", 5, 20, 0) },
		},
		{
			name: "acknowledgment that leaves with a tombstone", kind: "Raft.MsgAppResp", write: destroy,
			send: func(f *messageFixture) { f.sendRaft("MsgAppResp", 5, 11, 0) },
		},
		{
			name: "removal notice", kind: "RaftMessage.is_tombstone", write: changeEpoch,
			send: func(f *messageFixture) {
				f.sendToPeer(&ordealpb.RaftMessage{IsTombstone: true, RegionEpoch: groupAt(2).GetRegionEpoch()})
			},
		},
		{
			name: "refused merge", kind: "StorePacket.merge_answers", write: changeEpoch,
			send: answer(&ordealpb.MergeAnswer{Outcome: ordealpb.MergeAnswer_NOT_MERGED, Region: groupAt(2)}),
		},
		{
			name: "completed merge", kind: "StorePacket.merge_answers", write: destroy,
			send: answer(&ordealpb.MergeAnswer{Outcome: ordealpb.MergeAnswer_MERGED, SourceId: testGroup}),
		},
		{
			name: "region heartbeat", kind: "PDRequest.region_heartbeat", write: changeEpoch,
			send: func(f *messageFixture) {
				hb := &pdpb.RegionHeartbeatRequest{Region: groupAt(2), Leader: peerOn(1, 1)}
				f.send(event.FormatPDRequest, wire.Wrap(&ordealpb.PDRequest{}, hb))
			},
		},
		{
			name: "registration", kind: "PDRequest.put_store",
			write: func(f *messageFixture) { f.write(engine.StoreIdentKey(), &ordealpb.StoreIdent{DiskId: 1}) },
			send: func(f *messageFixture) {
				f.send(event.FormatPDRequest, wire.Wrap(&ordealpb.PDRequest{}, &pdpb.PutStoreRequest{}))
			},
		},
		{
			name: "write", kind: "Response.put", write: (*messageFixture).replicate,
			send: func(f *messageFixture) {
				at := &ordealpb.ServedAt{RegionId: testGroup, ApplyIndex: 11}
				f.send(event.FormatResponse, wire.Wrap(&ordealpb.Response{ServedAt: at}, &kvrpcpb.RawPutResponse{}))
			},
		},
		{
			name: "suspension", kind: "AdminRequest.report_replicas", write: prepare,
			send: func(f *messageFixture) {
				report := &ordealpb.ReportReplicasRequest{Attempt: 3}
				body := &ordealpb.AdminRequest_ReportReplicas{ReportReplicas: report}
				f.callAdmin(&ordealpb.AdminRequest{Body: body}, &ordealpb.AdminResponse{})
			},
		},
		{
			name: "recovery plan", kind: "AdminRequest.prepare_recovery", write: prepare,
			send: func(f *messageFixture) { f.callAdmin(prepareRequest, &ordealpb.AdminResponse{}) },
		},
		{
			name: "registered disk", kind: "PDPacket.disk_registered",
			write: func(f *messageFixture) {
				f.write(pdAdmissionKey, &ordealpb.PDAdmission{Others: []*ordealpb.PDDisk{{DiskId: 7}}})
			},
			send: func(f *messageFixture) {
				packet := &ordealpb.PDPacket{DiskRegistered: &ordealpb.PDDisk{DiskId: 7}}
				f.send(event.FormatPDRequest, &ordealpb.PDRequest{PdPacket: packet})
			},
		},
		{
			name: "quorum response", kind: "PDPacket.answer",
			write: func(f *messageFixture) { f.write(pdMembersKey, &ordealpb.PDMembers{Version: 1}) },
			send: func(f *messageFixture) {
				packet := &ordealpb.PDPacket{Answer: 8, MembersVersion: 1}
				f.send(event.FormatPDRequest, &ordealpb.PDRequest{PdPacket: packet})
			},
		},
		{
			name: "change of PD's state", kind: "PDResponse.policy", write: (*messageFixture).replicate,
			send: func(f *messageFixture) { f.callPD(&ordealpb.PolicyRequest{}, &ordealpb.PolicyResponse{}) },
		},
		{
			name: "change of PD's members", kind: "PDResponse.change_pd_member",
			write: func(f *messageFixture) {
				f.setVoters(2, 1, 2)
				writeKey(f.Observer, 1, oldCommit, pdMembersKey, &ordealpb.PDMembers{Version: 1})
				writeKey(f.Observer, 2, newCommit, pdMembersKey, &ordealpb.PDMembers{Version: 1})
			},
			send: func(f *messageFixture) {
				remove := &ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Remove{Remove: 3}}
				f.callPD(remove, &ordealpb.ChangePDMemberResponse{})
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			early := newMessageFixture()
			c.write(early)
			c.send(early)
			early.requireSentEarly(t, c.kind)

			synced := newMessageFixture()
			c.write(synced)
			synced.durable = newCommit
			c.send(synced)
			require.Empty(t, synced.Violations())
		})
	}
}

// TestMemberChangeBeforeLaterList checks that the response to a change does not rest on a list that
// the leader writes in the same turn. A single voter can promote a learner that quickly.
func TestMemberChangeBeforeLaterList(t *testing.T) {
	t.Parallel()
	f := newMessageFixture()
	f.region(testGroup).members.put(2, []RegionPeer{{ID: 1, Votes: true}, {ID: 4}}, versionsMax, 0)
	writeKey(f.Observer, 1, oldCommit, pdMembersKey, &ordealpb.PDMembers{Version: 1})
	f.setVoters(3, 1, 4)
	f.write(pdMembersKey, &ordealpb.PDMembers{Version: 2})

	add := &ordealpb.ChangePDMemberRequest_Add{Add: &ordealpb.PDMember{Id: 4}}
	f.callPD(&ordealpb.ChangePDMemberRequest{Change: add}, &ordealpb.ChangePDMemberResponse{})
	require.Empty(t, f.Violations())
}

// TestPDResponsesWaitForCommit sends each response before and after a member has applied the record
// on which it rests.
func TestPDResponsesWaitForCommit(t *testing.T) {
	t.Parallel()
	bound := binary.BigEndian.AppendUint64(nil, 2000)
	newPeer := &pdpb.ChangePeer{ChangeType: pdpb.ConfChangeType_AddLearnerNode, Peer: peerOn(4, 2000)}
	splitIDs := []*pdpb.SplitID{{NewPeerIds: []uint64{2000}}}
	state := &pdpb.GCState{TxnSafePoint: 9}
	for _, c := range []struct {
		key      string
		value    []byte
		response proto.Message
	}{
		{key: "ids", value: bound, response: &pdpb.AllocIDResponse{Id: 2000}},
		{key: "ids", value: bound, response: &pdpb.AskBatchSplitResponse{Ids: splitIDs}},
		{key: "ids", value: bound, response: &pdpb.RegionHeartbeatResponse{ChangePeer: newPeer}},
		{key: "ids", value: bound, response: &ordealpb.RecoveryResponse{Attempt: 2000}},
		{key: "tso", value: bound, response: &pdpb.TsoResponse{Timestamp: &pdpb.Timestamp{Physical: 2000}}},
		{key: "store/2", value: wire.Marshal(&metapb.Store{Id: 2}), response: &pdpb.PutStoreResponse{}},
		{key: "cluster", response: &pdpb.BootstrapResponse{}},
		{key: "safe-points", value: wire.Marshal(state), response: &pdpb.GetGCStateResponse{GcState: state}},
	} {
		response := wire.Wrap(&ordealpb.PDResponse{}, c.response)
		t.Run(wire.BodyName(response), func(t *testing.T) {
			t.Parallel()
			f := newMessageFixture()
			f.send(event.FormatStorePacket, &ordealpb.StorePacket{Pd: response})
			key := engine.PDKey(c.key)
			event.Publish(&f.KeyWritten, event.KeyWritten{Store: 1, Commit: newCommit, Key: key, Value: c.value})
			f.send(event.FormatStorePacket, &ordealpb.StorePacket{Pd: response})
			f.requireSentEarly(t, "PDResponse."+wire.BodyName(response))
		})
	}
}

// TestClusterVersionWaitsForCommit checks that PD, unlike a store, must have committed the version
// that it sends.
func TestClusterVersionWaitsForCommit(t *testing.T) {
	t.Parallel()
	f := newMessageFixture()
	packet := &ordealpb.StorePacket{ClusterVersion: 2}
	fromPD := event.MessageDeparted{
		Store: 1, FromPD: true, Format: event.FormatStorePacket, Payload: wire.Marshal(packet),
	}
	f.send(event.FormatStorePacket, packet)
	event.Publish(&f.MessageDeparted, fromPD)
	f.write(engine.PDKey("version"), &ordealpb.ClusterVersion{Version: 2})
	event.Publish(&f.MessageDeparted, fromPD)
	f.requireSentEarly(t, "StorePacket.cluster_version")
}

// TestMessagesThatNeedNoSync sends messages of correct nodes whose disks have unsynced writes.
func TestMessagesThatNeedNoSync(t *testing.T) {
	t.Parallel()
	f := newMessageFixture()
	f.appendEntry(1, newCommit, 11)
	f.sendRaft("MsgApp", 5, 10, 10) // before the leader's own copy is durable

	// A later leader replaces entries that the peer has acknowledged to the earlier one.
	writeVote(f.Observer, 1, newCommit, testGroup, 6, 0)
	f.appendEntry(1, newCommit, 9)
	f.sendRaft("MsgAppResp", 5, 10, 0)
	f.sendRaft("MsgHeartbeatResp", 6, 0, 0)
	f.sendRaft("MsgPreVote", 7, 9, 0)
	f.callAdmin(prepareRequest, &ordealpb.AdminResponse{Error: "rejected"})
	require.Empty(t, f.Violations())
}

// TestReportedLogMayRestOnAMerge reports entry 11 of a replica whose own log ends at index 10.
func TestReportedLogMayRestOnAMerge(t *testing.T) {
	t.Parallel()
	reportsEntry := func(carriedUpTo uint64, isAppended bool) *messageFixture {
		f := newMessageFixture()
		writeKey(f.Observer, 1, oldCommit, engine.StoreRecoveryKey(), &ordealpb.StoreRecoveryState{Attempt: 3})
		f.region(testGroup).carriedUpTo = carriedUpTo
		if isAppended {
			f.appendEntry(1, newCommit, 11)
		}
		request := &ordealpb.ReportReplicasRequest{Attempt: 3}
		report := &ordealpb.ReplicaReport{Region: regionOf(testGroup), Unapplied: []*ordealpb.LogPosition{{Index: 11}}}
		f.callAdmin(wire.Wrap(&ordealpb.AdminRequest{}, request),
			&ordealpb.AdminResponse{ReplicaReports: &ordealpb.ReplicaReports{Replicas: []*ordealpb.ReplicaReport{report}}})
		return f
	}
	const kind = "AdminRequest.report_replicas"
	require.Empty(t, reportsEntry(11, false /* isAppended */).Violations())
	reportsEntry(10, false /* isAppended */).requireSentEarly(t, kind)
	reportsEntry(11, true /* isAppended */).requireSentEarly(t, kind)
}

// TestMessagesAfterDisaster checks that the sender's own disk still counts once majorities do not.
func TestMessagesAfterDisaster(t *testing.T) {
	t.Parallel()
	f := newMessageFixture()
	f.AllowLostHistory()
	f.sendRaft("MsgHeartbeat", 5, 0, 11)
	f.sendRaft("MsgAppResp", 5, 11, 0)
	f.requireSentEarly(t, "Raft.MsgAppResp")
}
