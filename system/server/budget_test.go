package server_test

import (
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/client"
	"ordeal/system/kvclient"
	"ordeal/system/server"
)

var (
	largeKey   = []byte("large")
	largeValue = make([]byte, region.MaxValueSize)
)

// loadedStore is the only store of a cluster, in which largeKey has largeValue.
type loadedStore struct {
	*testing.T
	cluster *clustertest.Cluster
	kv      *client.Client
	region  *kvrpcpb.Context
	// responses counts the calls that have ended.
	responses atomic.Int64
}

func startLoadedStore(t *testing.T, txn bool) *loadedStore {
	s := &loadedStore{T: t}
	s.cluster = clustertest.StartSingle(t, txn, func(cfg *server.Config) {
		cfg.OnResponse = func(string, time.Duration, string) { s.responses.Add(1) }
	})
	s.kv = connect(t, s.cluster, nil)
	if txn {
		write := func([]client.Value) ([]client.Write, error) {
			return []client.Write{{Key: largeKey, Value: largeValue}}, nil
		}
		require.NoError(t, s.kv.Transact(t.Context(), nil, write))
	} else {
		require.NoError(t, s.kv.Put(t.Context(), largeKey, largeValue))
	}
	_, s.region = dialLeader(t, s.cluster)
	return s
}

// dial returns a connection that buffers little of what its streams do not read.
func (s *loadedStore) dial(options ...grpc.DialOption) *grpc.ClientConn {
	conn, err := grpc.NewClient(s.cluster.Stores[1], append([]grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticStreamWindowSize(64 << 10),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(region.ResponseMessageBytesMax)),
	}, options...)...)
	require.NoError(s, err)
	s.Cleanup(func() { _ = conn.Close() }) // the test may have closed it
	return conn
}

// open opens a stream, and sends one message on it.
func (s *loadedStore) open(ctx context.Context, conn *grpc.ClientConn, method string, m any) grpc.ClientStream {
	isBatch := method == "BatchCommands"
	desc := &grpc.StreamDesc{ClientStreams: isBatch, ServerStreams: isBatch}
	stream, err := conn.NewStream(ctx, desc, "/tikvpb.Tikv/"+method)
	require.NoError(s, err)
	require.NoError(s, stream.SendMsg(m))
	return stream
}

// batchOf returns a message of calls whose IDs are their positions.
func batchOf(calls ...proto.Message) *tikvpb.BatchCommandsRequest {
	batch := &tikvpb.BatchCommandsRequest{}
	for i, c := range calls {
		batch.Requests = append(batch.Requests, wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, c))
		batch.RequestIds = append(batch.RequestIds, uint64(i))
	}
	return batch
}

func repeat(call proto.Message, n int) []proto.Message {
	return slices.Repeat([]proto.Message{call}, n)
}

// receive passes the next n responses of a batch stream to check.
func (s *loadedStore) receive(stream grpc.ClientStream, n int, check func(id uint64, resp proto.Message)) {
	for n > 0 {
		got := &tikvpb.BatchCommandsResponse{}
		require.NoError(s, stream.RecvMsg(got))
		for i, id := range got.GetRequestIds() {
			check(id, wire.Inner(got.GetResponses()[i]))
			n--
		}
	}
}

// usage returns the sums of all pools.
func (s *loadedStore) usage() (bytes, waiters int) {
	for _, pool := range s.cluster.Servers[1].BudgetUsage().Pools {
		bytes += pool.Bytes
		waiters += pool.Waiters
	}
	return bytes, waiters
}

func (s *loadedStore) await(condition func(bytes, waiters int) bool) {
	s.Helper()
	require.Eventually(s, func() bool { return condition(s.usage()) }, time.Minute, time.Millisecond)
}

// awaitIdle waits until all memory has been returned.
func (s *loadedStore) awaitIdle() {
	s.Helper()
	s.await(func(bytes, waiters int) bool { return bytes == 0 && waiters == 0 })
}

// TestUnreadResponsesWait checks for each call that returns values that only a few run for a client
// that does not read, that another client is served meanwhile, and that none is rejected.
func TestUnreadResponsesWait(t *testing.T) {
	t.Parallel()
	const calls, unreadMax = 16, 12
	raw, txn := startLoadedStore(t, false /* txn */), startLoadedStore(t, true /* txn */)
	keys := [][]byte{largeKey}
	for _, c := range []struct {
		*loadedStore
		method string
		call   wire.Call
	}{
		{raw, "RawGet", &kvrpcpb.RawGetRequest{Context: raw.region, Key: largeKey}},
		{raw, "RawBatchGet", &kvrpcpb.RawBatchGetRequest{Context: raw.region, Keys: keys}},
		{raw, "RawCompareAndSwap", &kvrpcpb.RawCASRequest{Context: raw.region, Key: largeKey}},
		{txn, "KvGet", &kvrpcpb.GetRequest{Context: txn.region, Key: largeKey, Version: math.MaxUint64}},
		{txn, "KvBatchGet", &kvrpcpb.BatchGetRequest{Context: txn.region, Keys: keys, Version: math.MaxUint64}},
		{txn, "KvPessimisticLock", txn.lock(largeKey, txn.timestamp())},
	} {
		c.responses.Store(0)
		slow := c.dial()
		var streams []grpc.ClientStream
		for range calls {
			streams = append(streams, c.open(t.Context(), slow, c.method, c.call))
		}
		c.await(func(_, waiters int) bool { return int(c.responses.Load())+waiters >= calls })
		require.LessOrEqual(t, c.responses.Load(), int64(unreadMax), c.method)

		read := func(stream grpc.ClientStream) {
			resp := wire.Reject(c.call, nil, "overwritten")
			if err := stream.RecvMsg(resp); err != nil || wire.Size(resp) < len(largeValue) {
				t.Errorf("%s returned %v, %v", c.method, resp, err)
			}
		}
		read(c.open(t.Context(), c.dial(), c.method, c.call))
		var readers sync.WaitGroup
		for _, stream := range streams {
			readers.Go(func() { read(stream) })
		}
		readers.Wait()
		c.awaitIdle()
	}
}

// timestamp returns a new timestamp of PD.
func (s *loadedStore) timestamp() (ts uint64) {
	require.NoError(s, s.kv.Do(s.Context(), func(kv *kvclient.Client) (err error) {
		ts, err = kv.Timestamp()
		return err
	}))
	return ts
}

// lock returns a request that locks a key and returns its value.
func (s *loadedStore) lock(key []byte, start uint64) *kvrpcpb.PessimisticLockRequest {
	return &kvrpcpb.PessimisticLockRequest{
		Context:      s.region,
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}},
		PrimaryLock:  key,
		StartVersion: start,
		ForUpdateTs:  start,
		LockTtl:      60_000,
		ReturnValues: true,
	}
}

// stallingConn blocks until it is closed once it has read or written a number of bytes.
type stallingConn struct {
	net.Conn
	readable, writable int
	closed             context.Context
}

// stallAfter makes a connection a stallingConn, which is closed when ctx ends.
func stallAfter(ctx context.Context, bytes int) grpc.DialOption {
	return grpc.WithContextDialer(func(_ context.Context, at string) (net.Conn, error) {
		conn, err := net.Dial("tcp", at)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		return &stallingConn{Conn: conn, readable: bytes, writable: bytes, closed: ctx}, nil
	})
}

func (c *stallingConn) Read(b []byte) (int, error)  { return c.move(&c.readable, c.Conn.Read, b) }
func (c *stallingConn) Write(b []byte) (int, error) { return c.move(&c.writable, c.Conn.Write, b) }

func (c *stallingConn) move(left *int, f func([]byte) (int, error), b []byte) (int, error) {
	if *left <= 0 {
		<-c.closed.Done()
		return 0, net.ErrClosed
	}
	n, err := f(b)
	*left -= n
	return n, err
}

// TestMemoryIsReturned ends a stream with unread responses in each possible way.
func TestMemoryIsReturned(t *testing.T) {
	t.Parallel()
	const calls = 32
	s := startLoadedStore(t, false /* txn */)
	gets := batchOf(repeat(&kvrpcpb.RawGetRequest{Context: s.region, Key: largeKey}, calls)...)
	for _, ending := range []string{"read", "cancel", "close", "stall"} {
		t.Log(ending)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		conn := s.dial()
		if ending == "stall" {
			const window = 1 << 30 // only TCP stops the server
			conn = s.dial(stallAfter(ctx, 16<<10),
				grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window))
		}
		s.responses.Store(0)
		stream := s.open(ctx, conn, "BatchCommands", gets)
		s.await(func(_, waiters int) bool { return int(s.responses.Load())+waiters >= calls })
		require.Less(t, s.responses.Load(), int64(calls))

		switch ending {
		case "read":
			require.NoError(t, stream.CloseSend())
			s.receive(stream, calls, func(_ uint64, resp proto.Message) {
				require.Greater(t, wire.Size(resp), len(largeValue))
			})
			require.ErrorIs(t, stream.RecvMsg(&tikvpb.BatchCommandsResponse{}), io.EOF)
		case "close":
			require.NoError(t, conn.Close())
		default:
			cancel()
		}
		s.awaitIdle()
	}
}

// TestSlowSendersAreDisconnected exhausts the memory for requests with calls that never end.
func TestSlowSendersAreDisconnected(t *testing.T) {
	t.Parallel()
	const senders, requestBytes = 4, 4 << 20
	s := startLoadedStore(t, false /* txn */)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	endless := &kvrpcpb.RawPutRequest{Context: s.region, Value: make([]byte, requestBytes)}
	for range senders / 2 {
		s.open(ctx, s.dial(stallAfter(ctx, 100<<10)), "RawPut", endless)
		s.open(ctx, s.dial(stallAfter(ctx, 100<<10)), "BatchCommands", batchOf(endless))
	}
	s.await(func(bytes, _ int) bool { return bytes >= senders*requestBytes })
	require.NoError(t, s.kv.Put(ctx, []byte("small"), nil))
	require.Zero(t, s.cluster.Servers[1].BudgetUsage().Evictions, "a small request needs none of that memory")

	put, got := &kvrpcpb.RawPutRequest{Context: s.region, Key: largeKey, Value: largeValue}, &kvrpcpb.RawPutResponse{}
	require.NoError(t, s.dial().Invoke(ctx, "/tikvpb.Tikv/RawPut", put, got))
	require.Nil(t, got.GetRegionError())
	cancel()
	s.awaitIdle()
}

// TestLongBatches sends messages that exceed the connection's share in requests, in responses and
// in calls, as TiKV's client does once it has had to wait.
func TestLongBatches(t *testing.T) {
	t.Parallel()
	s := startLoadedStore(t, false /* txn */)
	put := &kvrpcpb.RawPutRequest{Context: s.region, Key: largeKey, Value: largeValue}
	get := &kvrpcpb.RawGetRequest{Context: s.region, Key: largeKey}
	calls := slices.Concat(
		repeat(get, 12),
		repeat(put, 2),
		repeat(&kvrpcpb.RawDeleteRequest{Context: s.region, Key: make([]byte, 100)}, 2000),
		repeat(&kvrpcpb.RawPutRequest{Value: largeValue}, 64), // without a region, these cost little
		repeat(get, 1),
	)
	stream := s.open(t.Context(), s.dial(), "BatchCommands", batchOf(calls...))
	s.receive(stream, len(calls), func(id uint64, resp proto.Message) {
		call := calls[id].(wire.Call)
		calls[id] = nil
		require.IsType(t, wire.Reject(call, nil, "any"), resp)
		failure := resp.(interface{ GetRegionError() *errorpb.Error }).GetRegionError()
		require.Equal(t, call.GetContext() == nil, failure != nil, "call %d: %v", id, failure)
	})
	s.awaitIdle()

	for _, suffix := range []string{"\x10\x01", "\x0a\x7f", "\xff", "\x12\x01\xff", "\x0a\x01\xff\x10\x01"} {
		broken := batchOf(get, put)
		broken.ProtoReflect().SetUnknown([]byte(suffix))
		stream := s.open(t.Context(), s.dial(), "BatchCommands", broken)
		var err error
		for err == nil {
			err = stream.RecvMsg(&tikvpb.BatchCommandsResponse{})
		}
		require.Equal(t, codes.InvalidArgument, status.Code(err), "%q: %v", suffix, err)
		s.awaitIdle()
	}
}

// TestSmallReadsPassLargeOnes blocks the large reads of a connection, and makes others on it.
func TestSmallReadsPassLargeOnes(t *testing.T) {
	t.Parallel()
	const calls = 8
	s := startLoadedStore(t, false /* txn */)
	for i := range 2 {
		require.NoError(t, s.kv.Put(t.Context(), fmt.Append(nil, i), largeValue))
	}
	conn := s.dial()
	scans := batchOf(repeat(&kvrpcpb.RawScanRequest{Context: s.region, Limit: 3}, calls)...)
	s.responses.Store(0)
	s.open(t.Context(), conn, "BatchCommands", scans)
	s.await(func(_, waiters int) bool { return int(s.responses.Load())+waiters >= calls })

	scan, got := &kvrpcpb.RawScanRequest{Context: s.region, Limit: 1}, &kvrpcpb.RawScanResponse{}
	require.NoError(t, conn.Invoke(t.Context(), "/tikvpb.Tikv/RawScan", scan, got))
	require.Len(t, got.GetKvs(), 1)
	require.LessOrEqual(t, s.responses.Load(), int64(calls), "a large scan still waits")
}

// TestIdleConnectionsAreReplaced fills a port with connections that have made one HTTP request.
func TestIdleConnectionsAreReplaced(t *testing.T) {
	t.Parallel()
	c := clustertest.StartSingle(t, false /* txn */, func(s *server.Config) { s.ConnsMax = connsMax })
	leader, _ := dialLeader(t, c)
	s := &loadedStore{T: t}
	empty := batchOf(&tikvpb.BatchCommandsEmptyRequest{})
	stream := s.open(t.Context(), leader, "BatchCommands", empty)
	require.NoError(t, stream.RecvMsg(&tikvpb.BatchCommandsResponse{}))
	for range 2 * connsMax {
		conn, err := net.Dial("tcp", c.Stores[1])
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte("GET /nothing HTTP/1.1\r\nHost: localhost\r\n\r\n"))
		require.NoError(t, err)
		_, err = conn.Read(make([]byte, 1))
		require.NoError(t, err)
	}
	require.NoError(t, stream.SendMsg(empty))
	require.NoError(t, stream.RecvMsg(&tikvpb.BatchCommandsResponse{}), "a client keeps its connection")
}
