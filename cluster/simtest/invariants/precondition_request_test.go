package invariants

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

func TestRequestPreconditions(t *testing.T) {
	t.Parallel()
	accepts := func(peer, version uint64) action {
		epoch := &metapb.RegionEpoch{Version: version}
		ctx := &kvrpcpb.Context{RegionId: leftID, Peer: peerOn(1, peer), RegionEpoch: epoch}
		return func(f fixture) { event.Publish(&f.RequestStarted, event.RequestStarted{Store: 1, Context: ctx}) }
	}
	expectObjection(t, checkRequest, "not the leader", accepts(11, 1), follows, accepts(11, 1))
	expectObjection(t, checkRequest, "for peer 1", accepts(1, 1))
	expectObjection(t, checkRequest, "for version 2", accepts(11, 2))
	expectObjection(t, checkRequest, "frozen", freezes, accepts(11, 2))
}

func TestDiskSpacePreconditions(t *testing.T) {
	t.Parallel()
	measures := func(free uint64) action {
		return func(f fixture) {
			event.Publish(&f.DiskMeasured, event.DiskMeasured{Store: 1, FreeBytes: free, ReserveBytes: 8})
		}
	}
	ctx := &kvrpcpb.Context{RegionId: leftID, Peer: peerOn(1, 11), RegionEpoch: &metapb.RegionEpoch{Version: 1}}
	accepts := func(call proto.Message) action {
		e := event.RequestStarted{Store: 1, Context: ctx, Request: wire.Wrap(&ordealpb.Request{}, call)}
		return func(f fixture) { event.Publish(&f.RequestStarted, e) }
	}
	puts := accepts(&kvrpcpb.RawBatchPutRequest{})
	deletes := accepts(&kvrpcpb.RawCASRequest{Delete: true})
	expectObjection(t, checkRequest, "nearly full", measures(8), puts, measures(7), deletes, puts)
}

func TestGarbageScanPreconditions(t *testing.T) {
	t.Parallel()
	scans := func(start []byte, locksUntil uint64) action {
		req := &ordealpb.CollectGarbageRequest{StartKey: start, LocksUntil: locksUntil}
		return func(f fixture) {
			event.Publish(&f.GarbageScanned, event.GarbageScanned{Store: 1, Region: regionOf(leftID), Request: req})
		}
	}
	prewrites := func(f fixture) {
		p := event.Payload{Data: wire.Marshal(&ordealpb.Command{Ops: []*ordealpb.Op{{MaxTs: 8}}})}
		event.Publish(&f.Appended, event.Appended{Store: 1, Region: leftID, Index: 7, Term: 6, Hash: 1, Payload: p})
	}
	isRaw := func(f fixture) { f.stores[1].Txn = false }
	expectObjection(t, checkGarbageScan, "may commit at timestamp 9", prewrites, scans(nil, 8), scans(nil, 9))
	expectObjection(t, nil, "", prewrites, advances, scans(nil, 9))
	expectObjection(t, checkGarbageScan, "malformed", scans(keyA, 0))
	expectObjection(t, checkGarbageScan, "not transactional", isRaw, scans(nil, 0))
}
