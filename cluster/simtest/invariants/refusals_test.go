package invariants

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// leftContext addresses the leader of the left region at its first epoch.
var leftContext = &kvrpcpb.Context{
	RegionId:    leftID,
	Peer:        peerOn(1, 11),
	RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1},
}

// refuses makes store 1 refuse a call, and end its turn.
func refuses(call proto.Message, err *errorpb.Error) action {
	_, isRead := call.(*kvrpcpb.RawGetRequest)
	return func(f fixture) {
		request := wire.Wrap(&ordealpb.Request{}, call)
		event.Publish(&f.RequestFailed, event.RequestFailed{Store: 1, Request: request, Read: isRead, Error: err})
		event.Publish(&f.TurnEnded, event.TurnEnded{Store: 1})
	}
}

func adminCall(body proto.Message) proto.Message {
	return wire.Wrap(&ordealpb.AdminRequest{Context: leftContext}, body)
}

func TestRefusalsOfDataRequests(t *testing.T) {
	t.Parallel()
	get, put := &kvrpcpb.RawGetRequest{Context: leftContext}, &kvrpcpb.RawPutRequest{Context: leftContext}
	del := &kvrpcpb.RawDeleteRequest{Context: leftContext}
	reports := func(disk ordealpb.DiskState) action {
		return func(f fixture) {
			envelope := &ordealpb.RaftMessage{RegionId: leftID, FromPeer: peerOn(2, 12), ToPeer: peerOn(1, 11), Disk: disk}
			msg := wire.MustDecode[raft.Message](encodeRaft("MsgHeartbeatResp", 6, 0, 0))
			event.Publish(&f.MessageAccepted, event.PeerMessage{Store: 1, Peer: 11, Envelope: envelope, Raft: msg})
		}
	}
	runsLow := reports(ordealpb.DiskState_LOW)
	holdsRequests := func(f fixture) { event.Publish(&f.TurnEnded, event.TurnEnded{Store: 1, Pending: 1}) }
	full, overload := region.DiskFull(""), region.BusyWithBackoff("", time.Millisecond)

	expectObjection(t, checkRefusal, "its disk is low", refuses(put, full))
	expectObjection(t, checkRefusal, "its disk is low",
		runsLow, refuses(put, full), reports(ordealpb.DiskState_AMPLE), refuses(put, full))
	expectObjection(t, checkRefusal, "does not allow", runsLow, refuses(put, full), refuses(del, full))
	expectObjection(t, checkRefusal, "other requests", runsLow, holdsRequests, refuses(get, overload), refuses(get, overload))
	expectObjection(t, checkRefusal, "does not lead", refuses(get, region.NotLeader(leftID, nil)))
	expectObjection(t, checkRefusal, "replica leads", follows,
		refuses(put, region.NotLeader(leftID, nil)), refuses(put, region.ServerIsBusy("")))
	expectObjection(t, checkRefusal, "is frozen", refuses(get, region.ProposalInMergingMode(leftID)))
	expectObjection(t, checkRefusal, "another version", refuses(get, region.EpochNotMatch()))
	expectObjection(t, nil, "", freezes, refuses(get, region.ProposalInMergingMode(leftID)), refuses(put, region.EpochNotMatch()))
}

func TestRefusalsWhilePDOwesATimestamp(t *testing.T) {
	t.Parallel()
	isOverloaded := refuses(&kvrpcpb.RawGetRequest{Context: leftContext}, region.BusyWithBackoff("", time.Millisecond))
	calls := func(id uint64) action {
		request := wire.Wrap(&ordealpb.PDRequest{}, &pdpb.TsoRequest{})
		return func(f fixture) {
			event.Publish(&f.PDRequestSent, event.PDRequestSent{Store: 1, ID: id, Request: request})
		}
	}
	ends := func(id uint64, response *ordealpb.PDResponse) action {
		return func(f fixture) {
			event.Publish(&f.PDCallEnded, event.PDCallEnded{Store: 1, ID: id, Response: response})
		}
	}
	served := wire.Wrap(&ordealpb.PDResponse{}, &pdpb.TsoResponse{Timestamp: &pdpb.Timestamp{Physical: 1}})
	waits := func(f fixture) {
		for range f.Limits.Isolated + 1 {
			event.Publish(&f.Ticked, event.Ticked{Store: 1})
		}
	}
	expectObjection(t, nil, "", calls(1), waits, calls(2), ends(2, served), isOverloaded)
	expectObjection(t, checkRefusal, "PD owes", calls(1), isOverloaded, ends(1, served), isOverloaded)
	expectObjection(t, checkRefusal, "PD owes", calls(1), ends(1, nil), isOverloaded, waits, isOverloaded)
}

func TestDisturbancesExplainOnlyTransientRefusals(t *testing.T) {
	t.Parallel()
	put := &kvrpcpb.RawPutRequest{Context: leftContext}
	disturbs := func(n world.NodeID) action {
		return func(f fixture) { f.Health = healthWith(world.Impairment{Kind: "irradiated", Node: n}) }
	}
	heals := func(f fixture) { f.Health = healthWith() }
	isBusy := refuses(put, region.ServerIsBusy(""))
	expectObjection(t, nil, "", disturbs(1), isBusy)
	expectObjection(t, nil, "", disturbs(2), isBusy)
	expectObjection(t, nil, "", disturbs(0 /* any node */), isBusy)
	expectObjection(t, checkRefusal, "a fault disturbs", disturbs(4), isBusy)
	expectObjection(t, checkRefusal, "a fault disturbs", disturbs(1), isBusy, heals, isBusy)
	expectObjection(t, checkRefusal, "does not lead", disturbs(1), refuses(put, region.NotLeader(leftID, nil)))
}

func TestRefusalsOfChanges(t *testing.T) {
	t.Parallel()
	delays := func(body proto.Message) action { return refuses(adminCall(body), region.ServerIsBusy("")) }
	hearsFromAll := func(f fixture) {
		ack := wire.MustDecode[raft.Message](encodeRaft("MsgAppResp", 6, 6, 0))
		for _, from := range []*metapb.Peer{peerOn(2, 12), peerOn(3, 13)} {
			envelope := &ordealpb.RaftMessage{RegionId: leftID, FromPeer: from, ToPeer: peerOn(1, 11)}
			event.Publish(&f.MessageAccepted, event.PeerMessage{Store: 1, Peer: 11, Envelope: envelope, Raft: ack})
		}
	}
	transfer := delays(&ordealpb.TransferLeaderRequest{Peer: peerOn(2, 12)})
	expectObjection(t, checkRefusal, "not known to be current", transfer, hearsFromAll, transfer)
	isRemoved := func(f fixture) { event.Publish(&f.PeerRemoved, event.PeerRemoved{Store: 1, Region: leftID}) }
	expectObjection(t, nil, "", hearsFromAll, isRemoved, transfer)
	expectObjection(t, checkRefusal, "removed in the same turn", hearsFromAll, isRemoved, transfer, transfer)
	expectObjection(t, nil, "", hearsFromAll, delays(changeOf(removePeer, 11)))
	expectObjection(t, checkRefusal, "the change is valid", delays(changeOf(addLearner, 11, 12, 13)))
	expectObjection(t, checkRefusal, "the target is current", delays(&ordealpb.MergeRequest{Target: regionOf(middleID)}))
}

func TestRefusalRulesNameFields(t *testing.T) {
	t.Parallel()
	fields := (&errorpb.Error{}).ProtoReflect().Descriptor().Fields()
	for _, rule := range refusalRules {
		name, _, _ := strings.Cut(rule.reason, ",")
		require.NotNil(t, fields.ByName(protoreflect.Name(name)), rule.reason)
	}
}
