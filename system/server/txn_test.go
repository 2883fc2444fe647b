package server_test

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/client"
	"ordeal/system/mvcc"
)

// caller sends calls to the leader of the first region, and retries if the leader changes.
type caller struct {
	*testing.T
	cluster    *clustertest.Cluster
	conn       *grpc.ClientConn
	reqContext *kvrpcpb.Context
}

func connectToLeader(t *testing.T, c *clustertest.Cluster) *caller {
	conn, reqCtx := dialLeader(t, c)
	return &caller{T: t, cluster: c, conn: conn, reqContext: reqCtx}
}

// call sends req in a BatchCommands message, together with an unsupported call.
func call[R interface{ GetRegionError() *errorpb.Error }](
	c *caller, req proto.Message, extract func(*tikvpb.BatchCommandsResponse_Response) R,
) R {
	c.Helper()
	for {
		context := req.ProtoReflect().Descriptor().Fields().ByName("context")
		req.ProtoReflect().Set(context, protoreflect.ValueOfMessage(c.reqContext.ProtoReflect()))
		got := extract(c.batch(req))
		if e := got.GetRegionError(); e == nil || e.GetRaftEntryTooLarge() != nil || e.GetKeyNotInRegion() != nil {
			return got
		}
		c.conn, c.reqContext = dialLeader(c.T, c.cluster)
	}
}

func (c *caller) batch(req proto.Message) *tikvpb.BatchCommandsResponse_Response {
	c.Helper()
	stream, err := c.conn.NewStream(c.Context(), &grpc.StreamDesc{
		ClientStreams: true,
		ServerStreams: true,
	}, "/tikvpb.Tikv/BatchCommands",
		grpc.MaxCallRecvMsgSize(64<<20))
	require.NoError(c, err)
	const coprocessor = 22
	unknown := &tikvpb.BatchCommandsRequest_Request{}
	tag := protowire.AppendTag(nil, coprocessor, protowire.BytesType)
	unknown.ProtoReflect().SetUnknown(protowire.AppendBytes(tag, nil))
	require.NoError(c, stream.SendMsg(&tikvpb.BatchCommandsRequest{
		RequestIds: []uint64{1, 2},
		Requests: []*tikvpb.BatchCommandsRequest_Request{
			unknown,
			wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, req),
		},
	}))
	all := map[uint64]*tikvpb.BatchCommandsResponse_Response{}
	for len(all) < 2 {
		got := &tikvpb.BatchCommandsResponse{}
		require.NoError(c, stream.RecvMsg(got))
		for i, id := range got.GetRequestIds() {
			all[id] = got.GetResponses()[i]
		}
	}
	// The unsupported call fails on its own. Field 4 of coprocessor.Response is other_error.
	refusal := protowire.AppendString(protowire.AppendTag(nil, 4, protowire.BytesType),
		"Ordeal does not implement Coprocessor; see docs/store/protocol.md")
	require.EqualValues(c, protowire.AppendBytes(protowire.AppendTag(nil, coprocessor, protowire.BytesType), refusal),
		all[1].ProtoReflect().GetUnknown())
	return all[2]
}

func (c *caller) commit(start, commit uint64, keys int, size int) {
	c.Helper()
	prewrite := &kvrpcpb.PrewriteRequest{
		PrimaryLock:  key(0),
		StartVersion: start,
		LockTtl:      1000,
		MinCommitTs:  start + 1,
	}
	commits := &kvrpcpb.CommitRequest{StartVersion: start, CommitVersion: commit}
	for i := range keys {
		m := &kvrpcpb.Mutation{Key: key(i), Value: append(make([]byte, size), byte(i))}
		prewrite.Mutations = []*kvrpcpb.Mutation{m}
		locked := call(c, prewrite, (*tikvpb.BatchCommandsResponse_Response).GetPrewrite)
		require.Nil(c, locked.GetRegionError())
		require.Empty(c, locked.GetErrors())
		commits.Keys = append(commits.Keys, m.GetKey())
	}
	if commit != 0 {
		got := call(c, commits, (*tikvpb.BatchCommandsResponse_Response).GetCommit)
		require.Nil(c, got.GetRegionError())
		require.Nil(c, got.GetError())
	}
}

func key(i int) []byte { return fmt.Appendf(nil, "key %02d", i) }

// TestLargeResponsesAreComplete checks that large responses are not truncated, since clients treat a
// short response as the end of the region.
func TestLargeResponsesAreComplete(t *testing.T) {
	t.Parallel()
	c := connectToLeader(t, clustertest.StartTxn(t))
	const keys = 12
	c.commit(10, 20, keys, region.MaxValueSize-1)
	check := func(pairs []*kvrpcpb.KvPair, first, last int) {
		t.Helper()
		step := 1
		if last < first {
			step = -1
		}
		for i, p := range pairs {
			require.Equal(t, key(first+i*step), p.GetKey())
			require.EqualValues(t, first+i*step, p.GetValue()[region.MaxValueSize-1])
		}
		require.Len(t, pairs, (last-first)*step+1)
	}
	scan := &kvrpcpb.ScanRequest{Version: 30, Limit: keys - 1}
	check(call(c, scan, (*tikvpb.BatchCommandsResponse_Response).GetScan).GetPairs(), 0, keys-2)
	scan.Reverse = true
	check(call(c, scan, (*tikvpb.BatchCommandsResponse_Response).GetScan).GetPairs(), keys-1, 1)
	get := &kvrpcpb.BatchGetRequest{Version: 30}
	for i := range keys {
		get.Keys = append(get.Keys, key(i))
	}
	check(call(c, get, (*tikvpb.BatchCommandsResponse_Response).GetBatchGet).GetPairs(), 0, keys-1)
}

// TestScanAndResolveRegionLocks checks that a garbage collector can scan the locks of a region and resolve
// those of many transactions at once.
func TestScanAndResolveRegionLocks(t *testing.T) {
	t.Parallel()
	c := connectToLeader(t, clustertest.StartTxn(t))
	c.commit(10, 0, 7, 1)
	scan := &kvrpcpb.ScanLockRequest{MaxVersion: 10}
	require.Len(t, call(c, scan, (*tikvpb.BatchCommandsResponse_Response).GetScanLock).GetLocks(), 7)
	scan.Limit = 3
	require.Len(t, call(c, scan, (*tikvpb.BatchCommandsResponse_Response).GetScanLock).GetLocks(), 3)
	scan.MaxVersion = 9
	require.Empty(t, call(c, scan, (*tikvpb.BatchCommandsResponse_Response).GetScanLock).GetLocks())
	get := &kvrpcpb.GetRequest{Version: 30, Key: key(6)}
	blocked := call(c, get, (*tikvpb.BatchCommandsResponse_Response).GetGet)
	require.EqualValues(t, 10, blocked.GetError().GetLocked().GetLockVersion())
	resolve := &kvrpcpb.ResolveLockRequest{TxnInfos: []*kvrpcpb.TxnInfo{{Txn: 5}, {Txn: 10, Status: 20}}}
	require.Nil(t, call(c, resolve, (*tikvpb.BatchCommandsResponse_Response).GetResolveLock).GetRegionError())
	require.NotEmpty(t, call(c, get, (*tikvpb.BatchCommandsResponse_Response).GetGet).GetValue())

	cut := &kvrpcpb.DeleteRangeRequest{StartKey: key(1)}
	require.Nil(t, call(c, cut, (*tikvpb.BatchCommandsResponse_Response).GetDeleteRange).GetRegionError())
	require.True(t, call(c, get, (*tikvpb.BatchCommandsResponse_Response).GetGet).GetNotFound())
}

// TestDeadlock checks that one of two deadlocked transactions gets a deadlock error, and that the
// other proceeds after the first rolls back.
func TestDeadlock(t *testing.T) {
	t.Parallel()
	c := connectToLeader(t, clustertest.StartTxn(t))
	lock := func(c caller, start uint64, i int) *kvrpcpb.KeyError {
		got := call(&c, &kvrpcpb.PessimisticLockRequest{
			Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key(i)}},
			PrimaryLock:  key(int(start)),
			StartVersion: start,
			ForUpdateTs:  start,
			LockTtl:      10_000,
		}, (*tikvpb.BatchCommandsResponse_Response).GetPessimisticLock)
		if len(got.GetErrors()) == 0 {
			return nil
		}
		return got.GetErrors()[0]
	}
	require.Nil(t, lock(*c, 1, 1))
	require.Nil(t, lock(*c, 2, 2))
	type end struct {
		start uint64
		*kvrpcpb.KeyError
	}
	ends := make(chan end, 2)
	for start := range uint64(2) {
		go func() {
			e := lock(*c, start+1, 2-int(start))
			for e.GetLocked() != nil { // the lock wait timed out
				e = lock(*c, start+1, 2-int(start))
			}
			ends <- end{start + 1, e}
		}()
	}
	victim := <-ends
	cycle := victim.GetDeadlock().GetWaitChain()
	require.Len(t, cycle, 2, "%v", victim.KeyError)
	require.Equal(t, [2]uint64{3 - victim.start, victim.start}, [2]uint64{cycle[0].GetTxn(), cycle[1].GetTxn()})
	require.Equal(t, key(int(victim.start)), victim.GetDeadlock().GetDeadlockKey())
	call(c, &kvrpcpb.PessimisticRollbackRequest{
		StartVersion: victim.start,
		ForUpdateTs:  victim.start,
		Keys:         [][]byte{key(int(victim.start))},
	}, (*tikvpb.BatchCommandsResponse_Response).GetPessimisticRollback)
	require.Nil(t, (<-ends).GetDeadlock())
}

func TestTxnSplitKeysAreEncoded(t *testing.T) {
	t.Parallel()
	c := connectToLeader(t, clustertest.StartTxn(t))
	require.Contains(t, c.split(true, key(1)).GetRegionError().GetMessage(), "must be encoded")
	parts := c.split(false, key(1)).GetRegions()
	require.Len(t, parts, 2)
	require.Equal(t, mvcc.Encode(key(1)), parts[0].GetEndKey())
	require.Equal(t, parts[0].GetEndKey(), parts[1].GetStartKey())
	get := &kvrpcpb.GetRequest{Version: 30, Key: key(1)}
	require.NotNil(t,
		call(c, get, (*tikvpb.BatchCommandsResponse_Response).GetGet).GetRegionError().GetKeyNotInRegion())
}

func TestAPIMismatchIsRejected(t *testing.T) {
	t.Parallel()
	c := connectToLeader(t, clustertest.StartTxn(t))
	put := call(c, &kvrpcpb.RawPutRequest{Key: key(1)}, (*tikvpb.BatchCommandsResponse_Response).GetRawPut)
	require.Contains(t, put.GetError(), "cluster was started with -api=txn")
	c = connectToLeader(t, clustertest.Start(t, nil))
	get := call(c, &kvrpcpb.GetRequest{Key: key(1)}, (*tikvpb.BatchCommandsResponse_Response).GetGet)
	require.Contains(t, get.GetRegionError().GetMessage(), "cluster was started with -api=raw")
}

// TestClientReleasesLocks checks that package client commits the locks of concurrent transactions in
// the background, which share calls.
func TestClientReleasesLocks(t *testing.T) {
	t.Parallel()
	const txns, keys = 8, 300 // too many keys for one-phase commit
	cluster := clustertest.StartTxn(t)
	c := connectToLeader(t, cluster)
	app, err := client.New(cluster.PDs, client.Options{Timeout: time.Minute})
	require.NoError(t, err)
	defer app.Close()
	var work sync.WaitGroup
	for txn := range txns {
		work.Go(func() {
			err := app.Transact(t.Context(), nil, func([]client.Value) (writes []client.Write, _ error) {
				for i := range keys {
					writes = append(writes, client.Write{Key: key(txn*keys + i), Value: []byte{1}})
				}
				return writes, nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	work.Wait()
	require.Eventually(t, func() bool {
		scan := &kvrpcpb.ScanLockRequest{MaxVersion: math.MaxUint64}
		return len(call(c, scan, (*tikvpb.BatchCommandsResponse_Response).GetScanLock).GetLocks()) == 0
	}, time.Minute, 10*time.Millisecond)
	all := &kvrpcpb.ScanRequest{Version: math.MaxUint64, Limit: 2 * txns * keys}
	require.Len(t, call(c, all, (*tikvpb.BatchCommandsResponse_Response).GetScan).GetPairs(), txns*keys)
}

// TestLargeScansTakeTurns performs concurrent scans whose responses exceed 32 MiB, as those of client-go do
// for values of 128 KiB.
func TestLargeScansTakeTurns(t *testing.T) {
	t.Parallel()
	cluster := clustertest.StartTxn(t)
	const keys = 34
	connectToLeader(t, cluster).commit(10, 20, keys, region.MaxValueSize-1)
	for i := range 2 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			scan := &kvrpcpb.ScanRequest{Version: 30, Limit: 256}
			got := call(connectToLeader(t, cluster), scan, (*tikvpb.BatchCommandsResponse_Response).GetScan)
			require.Nil(t, got.GetRegionError())
			require.Equal(t, keys, len(got.GetPairs()))
		})
	}
}

// split splits the first region.
func (c *caller) split(raw bool, key []byte) *kvrpcpb.SplitRegionResponse {
	for {
		got := &kvrpcpb.SplitRegionResponse{}
		require.NoError(c.T, c.conn.Invoke(c.Context(), "/tikvpb.Tikv/SplitRegion", &kvrpcpb.SplitRegionRequest{
			Context:   c.reqContext,
			SplitKeys: [][]byte{key},
			IsRawKv:   raw,
		}, got))
		if e := got.GetRegionError(); e == nil || e.GetRaftEntryTooLarge() != nil {
			return got
		}
		c.conn, c.reqContext = dialLeader(c.T, c.cluster)
	}
}

// TestContendedTransactionsAcrossRegions lets clients prewrite the same two regions concurrently.
func TestContendedTransactionsAcrossRegions(t *testing.T) {
	t.Parallel()
	const clients, appends = 4, 5
	cluster := clustertest.StartTxn(t)
	require.Len(t, connectToLeader(t, cluster).split(false, key(1)).GetRegions(), 2)
	kv := connect(t, cluster, nil)
	keys := [][]byte{key(0), key(1)}
	appendToBoth := func(values []client.Value) (writes []client.Write, _ error) {
		for i, v := range values {
			writes = append(writes, client.Write{Key: keys[i], Value: append(v.Value, 'x')})
		}
		return writes, nil
	}
	var work sync.WaitGroup
	for range clients {
		work.Go(func() {
			for done := 0; done < appends; {
				if err := kv.Transact(t.Context(), keys, appendToBoth); err == nil {
					done++
				} else if !errors.Is(err, client.ErrNotDone) {
					t.Error(err)
					return
				}
			}
		})
	}
	work.Wait()
	require.NoError(t, kv.Transact(t.Context(), keys, func(values []client.Value) ([]client.Write, error) {
		require.Len(t, values[0].Value, clients*appends)
		require.Equal(t, values[0], values[1])
		return nil, nil
	}))
}
