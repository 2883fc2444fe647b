package store

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// tableOperation is a row of the table of TestRareStates.
type tableOperation struct {
	// name begins with "raw", "txn" or "admin".
	name string
	// body is the call without its context, or the body of an admin request.
	body proto.Message
	// store, unless it is 0, is the follower that gets the request as a replica read.
	store world.NodeID
	// changesRegion is set if later operations would meet another state.
	changesRegion bool
}

// tableOperations holds every call that a store serves. The keys a and b have values in a raw cluster. In a
// transactional one, a has a value, b and c are locked at 10, and d is locked at 11.
var tableOperations = []tableOperation{
	{name: "raw get", body: &kvrpcpb.RawGetRequest{Key: []byte("a")}},
	{name: "raw get on s3", body: &kvrpcpb.RawGetRequest{Key: []byte("a")}, store: 3},
	{name: "raw batch get", body: &kvrpcpb.RawBatchGetRequest{Keys: letters("ab")}},
	{name: "raw scan", body: &kvrpcpb.RawScanRequest{EndKey: []byte("c"), Limit: 10}},
	{name: "raw reverse scan", body: &kvrpcpb.RawScanRequest{StartKey: []byte("c"), Limit: 10, Reverse: true}},
	{name: "raw put", body: &kvrpcpb.RawPutRequest{Key: []byte("c"), Value: []byte("2")}},
	{name: "raw batch put", body: &kvrpcpb.RawBatchPutRequest{
		Pairs: []*kvrpcpb.KvPair{{Key: []byte("d"), Value: []byte("2")}},
	}},
	{name: "raw swap", body: &kvrpcpb.RawCASRequest{Key: []byte("e"), PreviousNotExist: true, Value: []byte("2")}},
	{name: "raw compare-delete", body: &kvrpcpb.RawCASRequest{Key: []byte("b"), PreviousValue: []byte("1"), Delete: true}},
	{name: "raw delete", body: &kvrpcpb.RawDeleteRequest{Key: []byte("a")}},
	{name: "raw delete range", body: &kvrpcpb.RawDeleteRangeRequest{StartKey: []byte("a"), EndKey: []byte("c")}},

	{name: "txn get", body: &kvrpcpb.GetRequest{Key: []byte("a"), Version: scriptEpoch + 20}},
	{name: "txn get on s3", body: &kvrpcpb.GetRequest{Key: []byte("a"), Version: scriptEpoch + 20}, store: 3},
	{name: "txn batch get", body: &kvrpcpb.BatchGetRequest{Keys: letters("a"), Version: scriptEpoch + 20}},
	{name: "txn scan", body: &kvrpcpb.ScanRequest{EndKey: []byte("b"), Limit: 10, Version: scriptEpoch + 20}},
	{name: "txn scan locks", body: &kvrpcpb.ScanLockRequest{MaxVersion: scriptEpoch + 5}},
	{name: "txn lock", body: &kvrpcpb.PessimisticLockRequest{
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: []byte("e")}},
		PrimaryLock:  []byte("e"),
		StartVersion: scriptEpoch + 21,
		ForUpdateTs:  scriptEpoch + 21,
	}},
	{name: "txn unlock", body: &kvrpcpb.PessimisticRollbackRequest{
		Keys:         letters("e"),
		StartVersion: scriptEpoch + 21,
		ForUpdateTs:  scriptEpoch + 21,
	}},
	{name: "txn prewrite", body: tablePrewrite("f", 22, kvrpcpb.Op_Put, &kvrpcpb.PrewriteRequest{})},
	{name: "txn prewrite delete", body: tablePrewrite("a", 23, kvrpcpb.Op_Del, &kvrpcpb.PrewriteRequest{})},
	{name: "txn one-phase", body: tablePrewrite("g", 24, kvrpcpb.Op_Put, &kvrpcpb.PrewriteRequest{TryOnePc: true})},
	{name: "txn async", body: tablePrewrite("h", 25, kvrpcpb.Op_Put, &kvrpcpb.PrewriteRequest{UseAsyncCommit: true})},
	{name: "txn heartbeat", body: &kvrpcpb.TxnHeartBeatRequest{
		PrimaryLock:   []byte("b"),
		StartVersion:  scriptEpoch + 10,
		AdviseLockTtl: 1000,
	}},
	{name: "txn commit", body: &kvrpcpb.CommitRequest{
		Keys:          letters("b"),
		StartVersion:  scriptEpoch + 10,
		CommitVersion: scriptEpoch + 30,
	}},
	{name: "txn resolve", body: &kvrpcpb.ResolveLockRequest{
		Keys:          letters("c"),
		StartVersion:  scriptEpoch + 10,
		CommitVersion: scriptEpoch + 30,
	}},
	{name: "txn rollback", body: &kvrpcpb.BatchRollbackRequest{Keys: letters("d"), StartVersion: scriptEpoch + 11}},
	{name: "txn status", body: &kvrpcpb.CheckTxnStatusRequest{
		PrimaryKey: []byte("a"),
		LockTs:     scriptEpoch + 1,
		CurrentTs:  scriptEpoch + 30,
	}},
	{name: "txn secondaries", body: &kvrpcpb.CheckSecondaryLocksRequest{Keys: letters("a"), StartVersion: scriptEpoch + 1}},
	{name: "txn delete range", body: &kvrpcpb.DeleteRangeRequest{StartKey: []byte("k"), EndKey: []byte("l")}},

	{name: "admin status", body: &ordealpb.StatusRequest{}},
	{name: "admin check", body: &ordealpb.ConsistencyCheckRequest{}},
	{name: "admin collect", body: &ordealpb.CollectGarbageRequest{SafePoint: scriptEpoch + 5}},
	{name: "admin put missing", body: &ordealpb.PutMissingRequest{
		Pairs: []*ordealpb.KeyValue{{Key: []byte("f"), Value: []byte("2")}},
	}},
	{name: "admin stage", body: &ordealpb.StageRequest{Import: &ordealpb.Import{RegionId: 1}}},
	{name: "admin ingest", body: &ordealpb.Import{RegionId: 1}},
	{name: "admin checksum", body: &ordealpb.ChecksumRequest{}},
	{name: "admin cut", body: &ordealpb.CutRequest{Step: ordealpb.CutRequest_PROBE, Id: 1}},
	{name: "admin report", body: &ordealpb.ReportReplicasRequest{BytesMax: packetMax}},
	{name: "admin recovery plan", body: &ordealpb.RecoveryPlan{Attempt: 1000}},
	{name: "admin split", body: &ordealpb.SplitRequest{SplitKeys: letters("g")}, changesRegion: true},
	{name: "admin merge", body: &ordealpb.MergeRequest{}, changesRegion: true},
	{name: "admin transfer to s3", body: &ordealpb.TransferLeaderRequest{Peer: peerOnS3}, changesRegion: true},
	{name: "admin add learner", body: addLearnerOnS4, changesRegion: true},
	{name: "admin replace s3", changesRegion: true, body: &ordealpb.ChangePeerV2Request{
		Changes: []*ordealpb.ChangePeerRequest{
			addLearnerOnS4,
			{ChangeType: pdpb.ConfChangeType_AddLearnerNode, Peer: peerOnS3},
		},
	}},
}

var (
	peerOnS3       = &metapb.Peer{Id: FirstPeer + 2, StoreId: 3}
	addLearnerOnS4 = &ordealpb.ChangePeerRequest{
		ChangeType: pdpb.ConfChangeType_AddLearnerNode,
		Peer:       &metapb.Peer{Id: 99, StoreId: 4},
	}
)

// letters returns each byte of text as a key.
func letters(text string) [][]byte { return slices.Collect(slices.Chunk([]byte(text), 1)) }

// tablePrewrite completes req as the prewrite of a transaction with one key.
func tablePrewrite(key string, start uint64, op kvrpcpb.Op, req *kvrpcpb.PrewriteRequest) *kvrpcpb.PrewriteRequest {
	req.Mutations = []*kvrpcpb.Mutation{{Op: op, Key: []byte(key)}}
	if op == kvrpcpb.Op_Put {
		req.Mutations[0].Value = []byte("2")
	}
	req.PrimaryLock = []byte(key)
	req.StartVersion = scriptEpoch + start
	return req
}

// isTxn reports whether the operation needs a transactional cluster.
func (op tableOperation) isTxn() bool {
	_, collects := op.body.(*ordealpb.CollectGarbageRequest)
	return collects || strings.HasPrefix(op.name, "txn")
}

// request returns the operation as a request to m's peer of region 1.
func (op tableOperation) request(s *script, m *machine) *ordealpb.Request {
	ctx := s.context(m, 1, nil)
	ctx.ReplicaRead = op.store != 0
	body := proto.Clone(op.body)
	if merge, ok := body.(*ordealpb.MergeRequest); ok {
		merge.Target = m.region(10)
	}
	if strings.HasPrefix(op.name, "admin") {
		return wire.Wrap(&ordealpb.Request{}, wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, body))
	}
	call := body.ProtoReflect()
	call.Set(call.Descriptor().Fields().ByName("context"), protoreflect.ValueOfMessage(ctx.ProtoReflect()))
	if op.isTxn() {
		return txnRequest(body)
	}
	return wire.Wrap(&ordealpb.Request{}, body)
}
