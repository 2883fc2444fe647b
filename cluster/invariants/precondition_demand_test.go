package invariants

import (
	"testing"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/raft"
)

// These actions concern store 1.
var (
	finishesTurn   = func(f fixture) { event.Publish(&f.Load, event.Load{Store: 1}) }
	stalls         = func(f fixture) { event.Publish(&f.Load, event.Load{Store: 1, DiskStalled: true}) }
	dropsOperation = func(f fixture) { event.Publish(&f.OperationDropped, event.OperationDropped{Store: 1}) }
)

func handles(m proto.Message) action {
	return func(f fixture) { event.Publish(&f.MessageReceived, event.MessageReceived{Store: 1, Message: m}) }
}

func sendsPacket(p *ordealpb.StorePacket) action {
	return func(f fixture) { event.Publish(&f.PacketSent, event.PacketSent{Store: 1, Packet: p}) }
}

// followsPeer makes store 1 follow another peer in a region.
func followsPeer(id, leader uint64) action {
	return func(f fixture) {
		event.Publish(&f.LeaderChanged, event.LeaderChanged{Store: 1, Region: id, Term: 6, Leader: leader})
	}
}

// hearsFrom makes the leader on store 1 accept the given peers' acknowledgments of its whole log.
func hearsFrom(peers ...uint64) action {
	return func(f fixture) {
		waits(1)(f)
		for _, id := range peers {
			r := f.replica(1, id/10)
			m := &ordealpb.RaftMessage{RegionId: id / 10, FromPeer: peerOn(id%10, id), ToPeer: r.self()}
			ack := wire.MustDecode[raft.Message](encodeRaft("MsgAppResp", 6 /* term */, r.last, 0 /* commit */))
			ack.From = &id
			event.Publish(&f.MessageAccepted, event.PeerMessage{Store: 1, Peer: r.peer, Envelope: m, Raft: ack})
		}
	}
}

// looksUp gives store 1 PD's response to a lookup for the left region.
func looksUp(resp *ordealpb.PDResponse) action {
	e := event.RegionLookedUp{Store: 1, Region: leftID, Response: resp}
	return func(f fixture) { event.Publish(&f.RegionLookedUp, e) }
}

// raftMessage parses a message of the Raft library.
func raftMessage(text string) *raft.Message {
	msg := &raft.Message{}
	wire.Must(prototext.Unmarshal([]byte(text), msg), "parse %q", text)
	return msg
}

// voteRequest returns a vote request in the left region.
func voteRequest(from, to, confVer uint64) *ordealpb.RaftMessage {
	m := envelope(from, to)
	m.RegionEpoch = &metapb.RegionEpoch{ConfVer: confVer}
	m.Message = wire.Marshal(raftMessage("type: MsgPreVote"))
	return m
}

func TestRemovalDemands(t *testing.T) {
	t.Parallel()
	notice := func(from, to, confVer uint64) *ordealpb.RaftMessage {
		m := voteRequest(from, to, confVer)
		m.IsTombstone = true
		return m
	}
	isRemoved := applies(leftID, changeOf(removePeer, 11))
	expectObjection(t, checkRemovalIsPrompt, "still exists",
		handles(notice(12, 11, 1)), finishesTurn, handles(notice(12, 11, 2)), finishesTurn)
	expectObjection(t, nil, "", isRemoved, handles(notice(12, 11, 2)), destroys(1))
	expectObjection(t, checkRemovalIsPrompt, "successor", handles(voteRequest(12, 41, 2)), finishesTurn)
	omits := func(confVer uint64) action {
		desc := &metapb.Region{Id: leftID, RegionEpoch: &metapb.RegionEpoch{ConfVer: confVer}}
		return looksUp(&ordealpb.PDResponse{Body: &ordealpb.PDResponse_GetRegionById{
			GetRegionById: &pdpb.GetRegionResponse{Region: desc},
		}})
	}
	expectObjection(t, checkRemovalIsPrompt, "learned from PD", omits(0), finishesTurn, omits(2), finishesTurn)

	notifies := sendsPacket(&ordealpb.StorePacket{Raft: []*ordealpb.RaftMessage{notice(11, 14, 1)}})
	isAskedByRemoved := handles(voteRequest(14, 11, 1))
	expectObjection(t, checkRemovalIsPrompt, "not notified",
		isAskedByRemoved, notifies, finishesTurn, isAskedByRemoved, stalls, isAskedByRemoved, finishesTurn)
	expectObjection(t, checkMessage, "not accepted", waits(1), handles(voteRequest(14, 11, 2)), finishesTurn)

	request := envelope(12, 11)
	request.Extra = wire.Wrap(&ordealpb.ExtraMessage{}, &ordealpb.Quarantined{})
	expectObjection(t, checkRemovalIsPrompt, "not proposed to remove",
		handles(request), finishesTurn, hearsFrom(13), handles(request), dropsOperation, finishesTurn,
		handles(request), finishesTurn)
}

func TestMergeDemands(t *testing.T) {
	t.Parallel()
	declines := applies(middleID, &ordealpb.RefuseMergeCommand{})
	isQueried := func(f fixture) {
		handles(&ordealpb.MergeQuery{
			RegionId: middleID,
			ToPeer:   peerOn(1, 21),
			SourceId: leftID,
			FromPeer: peerOn(2, 12),
			Target:   f.replica(2, middleID).region,
			Commit:   &ordealpb.CommitMergeCommand{},
		})(f)
	}
	answers := sendsPacket(&ordealpb.StorePacket{MergeAnswers: []*ordealpb.MergeAnswer{{ToPeer: peerOn(2, 12)}}})
	queries := sendsPacket(&ordealpb.StorePacket{MergeQueries: []*ordealpb.MergeQuery{{SourceId: leftID}}})
	expectObjection(t, checkMergeIsPrompt, "not answered",
		declines, isQueried, answers, finishesTurn, isQueried, finishesTurn)
	expectObjection(t, checkMergeIsPrompt, "no CommitMerge",
		isQueried, finishesTurn, hearsFrom(22, 23), isQueried, finishesTurn)
	expectObjection(t, nil, "", hearsFrom(22, 23), isQueried, followsPeer(middleID, 22), finishesTurn)
	expectObjection(t, checkMergeIsPrompt, "no query",
		followsPeer(middleID, 22), isQueried, queries, finishesTurn, isQueried, finishesTurn)

	learns := func(outcome ordealpb.MergeAnswer_Outcome, version uint64) action {
		end := &ordealpb.MergedRegion{Into: middleID, Version: version}
		return handles(&ordealpb.MergeAnswer{
			SourceId: leftID, ToPeer: peerOn(1, 11), Outcome: outcome, CommitIndex: 7, End: end,
		})
	}
	learnsOfFailure := learns(ordealpb.MergeAnswer_NOT_MERGED, 0)
	expectObjection(t, checkMergeIsPrompt, "no RollbackMerge",
		learnsOfFailure, finishesTurn, freezes, learnsOfFailure, finishesTurn)
	expectObjection(t, checkMergeIsPrompt, "still exists",
		learns(ordealpb.MergeAnswer_MERGED, 2), finishesTurn, learns(ordealpb.MergeAnswer_MERGED, 1), finishesTurn)
	findsTarget := func(f fixture) {
		found := &pdpb.GetRegionResponse{Region: f.replica(1, middleID).region}
		looksUp(&ordealpb.PDResponse{Body: &ordealpb.PDResponse_GetRegion{GetRegion: found}})(f)
	}
	expectObjection(t, checkMergeIsPrompt, "learned from PD", findsTarget, queries, finishesTurn, findsTarget, finishesTurn)

	leadsFrozen := func(f fixture) {
		freezes(f)
		event.Publish(&f.MergePrepared, event.MergePrepared{Store: 1, Region: f.replica(1, leftID).region})
	}
	expectObjection(t, checkMergeIsPrompt, "no query", followsPeer(middleID, 22), leadsFrozen, finishesTurn,
		waits(1), queries, finishesTurn, waits(1), finishesTurn)
	expectObjection(t, checkMergeIsPrompt, "no RollbackMerge", leadsFrozen, declines, finishesTurn, waits(1), finishesTurn)
	expectObjection(t, checkMergeIsPrompt, "no CommitMerge", leadsFrozen, finishesTurn, waits(1), finishesTurn,
		hearsFrom(22, 23), finishesTurn, waits(1), finishesTurn)

	misstates := func(q *ordealpb.MergeQuery) action {
		q.SourceId, q.Commit = leftID, &ordealpb.CommitMergeCommand{CommitIndex: 7}
		return receives(&ordealpb.StorePacket{MergeQueries: []*ordealpb.MergeQuery{q}})
	}
	expectObjection(t, checkMergeMessage, "commit_index is 0, want 7", freezes, misstates(&ordealpb.MergeQuery{}))
	expectObjection(t, checkMergeMessage, "source_version is 0, want 2",
		freezes, misstates(&ordealpb.MergeQuery{CommitIndex: 7}))
	expectObjection(t, checkMergeMessage, "target is wrong",
		freezes, misstates(&ordealpb.MergeQuery{CommitIndex: 7, SourceVersion: 2}))
}

func TestOutgoingStreams(t *testing.T) {
	t.Parallel()
	stream := event.SnapshotStream{Store: 1, Region: leftID, Index: 6, To: 12, ID: 1}
	opens := func(f fixture) { event.Publish(&f.StreamOpened, stream) }
	closes := func(f fixture) { event.Publish(&f.StreamClosed, stream) }
	sends := func(seqs ...uint32) action {
		p := &ordealpb.StorePacket{}
		for _, seq := range seqs {
			c := &ordealpb.SnapshotChunk{Id: 1, ToPeer: peerOn(2, 12), Seq: seq, TruncatedIndex: raft.InitialIndex}
			p.SnapshotChunks = append(p.SnapshotChunks, c)
		}
		return sendsPacket(p)
	}
	isTold := func(a *ordealpb.SnapshotAck) action {
		a.Id, a.FromPeer = 1, peerOn(2, 12)
		return handles(a)
	}
	loses := func(round uint32) action {
		return isTold(&ordealpb.SnapshotAck{Next: 1, Gap: &ordealpb.SnapshotGap{From: 1, To: 2, Round: round}})
	}
	expectObjection(t, checkStream, "not repeated chunk 1", opens, sends(0, 1, 2),
		loses(1), sends(1), finishesTurn, loses(1), finishesTurn, loses(2), finishesTurn)
	expectObjection(t, checkStream, "chunk 1 was sent before", opens, sends(0, 1, 2), sends(1))
	expectObjection(t, checkStream, "truncated_index is 5, want 6", applies(leftID, compactTo(6)), opens, sends(0))
	isRefused := isTold(&ordealpb.SnapshotAck{Refused: true})
	expectObjection(t, checkStream, "stream is open", opens, isRefused, closes, finishesTurn, opens, isRefused, finishesTurn)
	expectObjection(t, checkStream, "former leader", opens, followsPeer(leftID, 13), waits(1), finishesTurn)
	expectObjection(t, checkStream, "not probed", opens, waits(5), sends(probeSeq), finishesTurn, waits(5), finishesTurn)

	serves := func(f fixture) { event.Publish(&f.RequestStarted, event.RequestStarted{Store: 1}) }
	expectObjection(t, checkStream, "sender_busy is false", opens, serves, sends(0), finishesTurn, sends(1))
}

// chunkOf returns an intact chunk of stream 1 for store 1.
func chunkOf(id uint64, seq uint32, header []byte) *ordealpb.SnapshotChunk {
	to := peerOn(1, 10*id+1)
	return &ordealpb.SnapshotChunk{Id: 1, RegionId: id, ToPeer: to, Seq: seq, Header: header, Checksum: xxhash.Sum64(header)}
}

// offerOf returns the first chunk of snapshot 1, at an index of a region that ends at keyA.
func offerOf(id, index uint64) *ordealpb.SnapshotChunk {
	msg := raftMessage("type: MsgSnap snapshot { metadata {} }")
	msg.Snapshot.Metadata.Index = &index
	msg.Snapshot.Data = wire.Marshal(&ordealpb.SnapshotData{Id: 1, Region: &metapb.Region{Id: id, EndKey: keyA}})
	return chunkOf(id, 0, wire.Marshal(&ordealpb.RaftMessage{Message: wire.Marshal(msg)}))
}

func TestIncomingStreams(t *testing.T) {
	t.Parallel()
	accepts := func(c *ordealpb.SnapshotChunk) action {
		return func(f fixture) { event.Publish(&f.StreamAccepted, event.StreamAccepted{Store: 1, Chunk: c}) }
	}
	responds := func(a *ordealpb.SnapshotAck) action {
		a.Id, a.RegionId = 1, leftID
		return sendsPacket(&ordealpb.StorePacket{SnapshotAcks: []*ordealpb.SnapshotAck{a}})
	}
	offer := offerOf(leftID, 7)
	foreign := offerOf(leftID, 7)
	foreign.Id++
	expectObjection(t, checkStream, "describes snapshot 1", accepts(offer), accepts(foreign))
	expectObjection(t, checkStream, "has applied entry 6", accepts(offerOf(leftID, 6)))
	expectObjection(t, checkStream, "overlaps the local", accepts(offerOf(4, 7)))

	refuses := responds(&ordealpb.SnapshotAck{Refused: true})
	expectObjection(t, checkStream, "neither accepted nor declined",
		handles(offer), refuses, finishesTurn, handles(offer), finishesTurn)
	isBusy := responds(&ordealpb.SnapshotAck{Refused: true, Busy: true})
	hasCapacity := func(f fixture) { f.stores[1].SnapshotsReceivingMax = 1 }
	expectObjection(t, checkStream, "it is busy",
		handles(offer), isBusy, finishesTurn, hasCapacity, handles(offer), isBusy, finishesTurn)

	second := handles(chunkOf(leftID, 2, nil))
	expectObjection(t, checkStream, "unknown stream", second, refuses, finishesTurn, second, finishesTurn)
	reportsGap := responds(&ordealpb.SnapshotAck{Gap: &ordealpb.SnapshotGap{From: 1, To: 2}})
	expectObjection(t, checkStream, "not responded", accepts(offer), second, reportsGap, finishesTurn, second, finishesTurn)
	expectObjection(t, checkStream, "its gap is",
		accepts(offer), handles(chunkOf(leftID, 1, nil)), second, finishesTurn, second, reportsGap, finishesTurn)
	expectObjection(t, nil, "", accepts(offer), handles(chunkOf(leftID, 100, nil)), second, finishesTurn)
	restores := func(f fixture) {
		event.Publish(&f.SnapshotApplied, event.SnapshotApplied{Store: 1, Region: regionOf(leftID), Index: 7})
	}
	expectObjection(t, checkStream, "applied a snapshot", accepts(offer), restores, finishesTurn)
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	ctx := &kvrpcpb.Context{
		RegionId:    leftID,
		Peer:        peerOn(1, 11),
		RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1},
		ReplicaRead: true,
	}
	fails := func(call proto.Message, err *errorpb.Error) action {
		req := wire.Wrap(&ordealpb.Request{}, call)
		e := event.RequestFailed{Store: 1, Request: req, Read: req.GetGet() != nil, Error: err}
		return func(f fixture) { event.Publish(&f.RequestFailed, e) }
	}
	put, get := &kvrpcpb.RawPutRequest{Context: ctx}, &kvrpcpb.RawGetRequest{Context: ctx}
	redirects := fails(put, region.NotLeader(leftID, peerOn(2, 12)))
	expectObjection(t, checkRefusal, "still leads", redirects, finishesTurn)
	expectObjection(t, checkRefusal, "is peer 12, want 13",
		redirects, followsPeer(leftID, 12), finishesTurn, redirects, followsPeer(leftID, 13), redirects)
	expectObjection(t, checkRefusal, "any replica", fails(get, region.NotLeader(leftID, nil)))
	expectObjection(t, checkRefusal, "not frozen", fails(put, region.ProposalInMergingMode(leftID)))
	expectObjection(t, checkRefusal, "for its peer", fails(put, region.MismatchPeerID(11, 11)))

	reportsEpoch := func(f fixture) { fails(put, region.EpochNotMatch(f.replica(1, leftID).region))(f) }
	expectObjection(t, checkRefusal, "are current", applies(leftID, changeOf(addLearner, 14)), reportsEpoch)
	expectObjection(t, checkRefusal, "lacks the current", freezes, reportsEpoch, fails(put, region.EpochNotMatch()))

	delays := func(body proto.Message) action {
		return fails(wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, body), region.ServerIsBusy(""))
	}
	delaysChange := delays(changeOf(removePeer, 13))
	expectObjection(t, checkRefusal, "it is busy", delaysChange, hearsFrom(12), dropsOperation, delaysChange,
		finishesTurn, delaysChange, finishesTurn)
	expectObjection(t, nil, "", hearsFrom(12), delaysChange, followsPeer(leftID, 12), finishesTurn)
	delaysTransfer := delays(&ordealpb.TransferLeaderRequest{Peer: peerOn(2, 12)})
	transfers := func(f fixture) {
		event.Publish(&f.LeaderTransferStarted, event.LeaderTransferStarted{Store: 1, Region: leftID, Term: 6, Peer: 12})
	}
	expectObjection(t, checkRefusal, "it is busy", delaysTransfer, transfers, hearsFrom(12), delaysTransfer,
		finishesTurn, waits(100), hearsFrom(12), delaysTransfer, finishesTurn)

	reads := func(f fixture) {
		req := wire.Wrap(&ordealpb.Request{}, get)
		event.Publish(&f.RequestStarted, event.RequestStarted{Store: 1, Request: req, Context: ctx, Read: true})
	}
	timesOut := func(f fixture) {
		event.Publish(&f.TimedOut, event.TimedOut{Store: 1, Region: leftID, Timeout: event.TimeoutRead})
	}
	expectObjection(t, checkRefusal, "more than 9 ticks", reads, waits(9), timesOut)
	expectObjection(t, checkRefusal, "began 70 ticks ago", reads, waits(10), timesOut, waits(59), waits(1))
}

func TestCommitHintsAndQuorumReads(t *testing.T) {
	t.Parallel()
	campaigns := func(text string) action {
		e := event.PeerMessage{Store: 1, Peer: 11, Envelope: envelope(11, 12), Raft: raftMessage(text)}
		return func(f fixture) { event.Publish(&f.MessageSent, e) }
	}
	expectObjection(t, checkMessage, "commit hint is index 0, want 6",
		waits(1), campaigns("type: MsgPreVote commit: 6"), campaigns("type: MsgPreVote"))

	usesLease := func(f fixture) { event.Publish(&f.LeaseRead, event.LeaseRead{Store: 1, Region: regionOf(leftID)}) }
	expectObjection(t, checkPromise, "with a quorum", usesLease, func(f fixture) { f.stores[1].QuorumReads = true }, usesLease)
}

func TestRehearsals(t *testing.T) {
	t.Parallel()
	// rehearses applies a command without an effect on the descriptor, after changing a correct rehearsal.
	rehearses := func(change func(*event.RecoveryRehearsed)) action {
		return func(f fixture) {
			desc := f.replica(1, leftID).region
			e := event.RecoveryRehearsed{Store: 1, Projected: desc, HasEffect: true, Report: &ordealpb.ReplicaReport{
				Region:    desc,
				PeerId:    11,
				Applied:   &ordealpb.LogPosition{Index: 6, Term: 6},
				Unapplied: []*ordealpb.LogPosition{{Index: 7, Term: 6}},
			}}
			change(&e)
			event.Publish(&f.RecoveryRehearsed, e)
			applies(leftID, &ordealpb.CollectGarbageCommand{})(f)
		}
	}
	expectObjection(t, nil, "", rehearses(func(*event.RecoveryRehearsed) {}))
	expectObjection(t, checkRehearsal, "projected region is wrong",
		rehearses(func(e *event.RecoveryRehearsed) { e.Projected = regionOf(leftID) }))
	expectObjection(t, checkRehearsal, "frozen is true", rehearses(func(e *event.RecoveryRehearsed) { e.IsFrozen = true }))
	expectObjection(t, checkRehearsal, "writes is false", rehearses(func(e *event.RecoveryRehearsed) { e.HasEffect = false }))
	expectObjection(t, checkRehearsal, "merging", rehearses(func(e *event.RecoveryRehearsed) { e.Report.Merging = true }))
}
