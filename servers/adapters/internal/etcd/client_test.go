package etcd

import (
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/workloads"
)

// fakeMember is a gRPC server that sends fixed responses and records the requests.
type fakeMember struct {
	// responses maps a method to its response, which is a message, an error, hangUp, or a
	// function that returns one of them for the call's tokens.
	responses map[string]any
	listener  net.Listener

	mu       sync.Mutex
	conns    []net.Conn
	requests []any
}

// hangUp is the response that closes the connection.
type hangUp struct{}

const (
	rangeMethod     = "/etcdserverpb.KV/Range"
	putMethod       = "/etcdserverpb.KV/Put"
	txnMethod       = "/etcdserverpb.KV/Txn"
	keepAliveMethod = "/etcdserverpb.Lease/LeaseKeepAlive"
	watchMethod     = "/etcdserverpb.Watch/Watch"
)

// startMember starts a fake member and returns it with a client.
func startMember(t *testing.T, o clientOptions, responses map[string]any) (*fakeMember, servers.Client) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	m := &fakeMember{responses: responses, listener: listener}
	server := grpc.NewServer(grpc.UnknownServiceHandler(m.handle))
	go func() { _ = server.Serve(m) }() // ends when the listener is closed
	t.Cleanup(server.Stop)
	c, err := newClient(m.Addr().String(), o)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return m, c
}

func (m *fakeMember) Addr() net.Addr { return m.listener.Addr() }
func (m *fakeMember) Close() error   { return m.listener.Close() }

func (m *fakeMember) Accept() (net.Conn, error) {
	conn, err := m.listener.Accept()
	if err == nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.conns = append(m.conns, conn)
	}
	return conn, err
}

// handle serves a call of any method: it records one request and sends the configured response.
func (m *fakeMember) handle(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	request := map[string]any{
		rangeMethod: &pb.RangeRequest{}, putMethod: &pb.PutRequest{}, txnMethod: &pb.TxnRequest{},
		keepAliveMethod: &pb.LeaseKeepAliveRequest{}, watchMethod: &pb.WatchRequest{},
	}[method]
	if request == nil {
		request = &pb.StatusRequest{} // it ignores all fields
	}
	if err := stream.RecvMsg(request); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests = append(m.requests, request)
	response := m.responses[method]
	if f, ok := response.(func([]string) any); ok {
		response = f(metadata.ValueFromIncomingContext(stream.Context(), "token"))
	}
	switch response := response.(type) {
	case hangUp:
		return m.conns[len(m.conns)-1].Close()
	case error:
		return response
	default:
		return stream.SendMsg(response)
	}
}

// received returns the requests of type T that m has received.
func received[T any](m *fakeMember) (requests []T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.requests {
		if r, ok := r.(T); ok {
			requests = append(requests, r)
		}
	}
	return requests
}

// requireMessages compares two lists of messages, apart from their internal state.
func requireMessages[T proto.Message](t *testing.T, want, got []T) {
	t.Helper()
	equal := slices.EqualFunc(want, got, func(a, b T) bool { return proto.Equal(a, b) })
	require.True(t, equal, "want %v, got %v", want, got)
}

// found returns a response in which key k has the value at mod revision 4.
func found(value string) *pb.RangeResponse {
	return &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Key: []byte("k"), Value: []byte(value), ModRevision: 4}}}
}

// TestResponses checks the translation between the client's operations and etcd's messages.
func TestResponses(t *testing.T) {
	t.Parallel()
	ctx := t.Context()

	t.Run("serializable get", func(t *testing.T) {
		m, c := startMember(t, clientOptions{Read: serializable}, map[string]any{rangeMethod: found("\xff\x00")})
		got, err := c.Get(ctx, "k")
		require.NoError(t, err)
		require.Equal(t, workloads.Some("\xff\x00"), got)
		requireMessages(t, []*pb.RangeRequest{{Key: []byte("k"), Serializable: true}}, received[*pb.RangeRequest](m))
	})

	t.Run("absent key", func(t *testing.T) {
		_, c := startMember(t, clientOptions{}, map[string]any{rangeMethod: &pb.RangeResponse{}})
		got, err := c.Get(ctx, "k")
		require.NoError(t, err)
		require.Equal(t, workloads.Value{}, got)
	})

	t.Run("failed swap", func(t *testing.T) {
		m, c := startMember(t, clientOptions{}, map[string]any{txnMethod: &pb.TxnResponse{
			Responses: []*pb.ResponseOp{{Response: &pb.ResponseOp_ResponseRange{ResponseRange: found("a")}}},
		}})
		swap, err := c.CompareAndSwap(ctx, "k", workloads.Some(""), "b")
		require.NoError(t, err)
		require.Equal(t, workloads.Swap{Seen: new(workloads.Some("a"))}, swap)
		cond := received[*pb.TxnRequest](m)[0].Compare[0]
		require.Equal(t, pb.Compare_VALUE, cond.Target)
		require.IsType(t, &pb.Compare_Value{}, cond.TargetUnion, "the empty string is a value")
	})

	t.Run("revision of a put", func(t *testing.T) {
		for read, want := range map[string]int64{"linearizable": 7, serializable: 0} {
			_, c := startMember(t, clientOptions{Read: read}, map[string]any{
				putMethod: &pb.PutResponse{Header: &pb.ResponseHeader{Revision: 7}},
			})
			require.NoError(t, c.Put(ctx, "k", "v"))
			require.Equal(t, want, c.(workloads.Revisions).Revision(), read)
		}
	})

	t.Run("swap after a read at a revision", func(t *testing.T) {
		m, c := startMember(t, clientOptions{}, map[string]any{
			rangeMethod: found("a"),
			txnMethod:   &pb.TxnResponse{Succeeded: true},
		})
		got, err := c.(workloads.Revisions).GetAt(ctx, "k", 5)
		require.NoError(t, err)
		require.Equal(t, workloads.Some("a"), got)
		requireMessages(t, []*pb.RangeRequest{{Key: []byte("k"), Revision: 5}}, received[*pb.RangeRequest](m))
		_, err = c.CompareAndSwap(ctx, "k", got, "b")
		require.NoError(t, err)
		requireMessages(t, []*pb.Compare{modifiedAt("k", 4)}, received[*pb.TxnRequest](m)[0].Compare)
	})

	t.Run("empty transaction response", func(t *testing.T) {
		_, c := startMember(t, clientOptions{}, map[string]any{txnMethod: &pb.TxnResponse{}})
		_, err := c.CompareAndSwap(ctx, "k", workloads.Value{}, "b")
		require.Error(t, err, "response has neither success nor a failure result")
	})

	t.Run("compacted watch", func(t *testing.T) {
		_, c := startMember(t, clientOptions{}, map[string]any{
			watchMethod: &pb.WatchResponse{CompactRevision: 3, Canceled: true},
		})
		require.NoError(t, c.(workloads.Feeds).StartWatch(ctx, checker.Watch{ID: 1, From: 2}))
		var n *checker.Notification
		var err error
		for err == nil && n == nil {
			_, n, err = c.(workloads.Feeds).NextNotification(ctx)
		}
		require.Equal(t, &checker.Notification{Canceled: true, Compacted: 3}, n, err)
	})
}

func TestInvalidOptions(t *testing.T) {
	t.Parallel()
	for o, want := range map[clientOptions]string{
		{Dialect: "k8s"}: "unknown dialect",
		{Dialect: "kubernetes", Read: serializable}: "only linearizable",
	} {
		_, err := newClient("localhost:2379", o)
		require.ErrorContains(t, err, want)
	}
}

// TestErrors checks the classification of errors. A wrong "no effect" would cause a wrong verdict.
func TestErrors(t *testing.T) {
	t.Parallel()
	for response, certain := range map[error]bool{
		status.Error(codes.ResourceExhausted, "etcdserver: too many requests"):                   true,
		status.Error(codes.InvalidArgument, "etcdserver: request is too large"):                  true,
		status.Error(codes.OutOfRange, "etcdserver: mvcc: required revision has been compacted"): true,
		status.Error(codes.Unavailable, "etcdserver: request timed out"):                         false,
		status.Error(codes.ResourceExhausted, "etcdserver: mvcc: database space exceeded"):       false,
		status.Error(codes.Unavailable, "etcdserver: leader changed"):                            false,
		status.Error(codes.Unavailable, "connection refused"):                                    false,
		status.Error(codes.NotFound, "etcdserver: requested lease not found"):                    true,
		status.Error(codes.NotFound, "from a proxy"):                                             false,
		status.Error(codes.Unknown, ""):                                                          false,
	} {
		m, c := startMember(t, clientOptions{}, map[string]any{putMethod: response})
		err := c.Put(t.Context(), "k", "v")
		require.Error(t, err)
		if certain {
			require.ErrorIs(t, err, workloads.ErrNoEffect, response)
		} else {
			require.NotErrorIs(t, err, workloads.ErrNoEffect, response)
		}
		require.Len(t, received[*pb.PutRequest](m), 1)
	}
}

// TestLogin checks that a request is repeated only after its token was refused.
func TestLogin(t *testing.T) {
	t.Parallel()
	const loginMethod = "/etcdserverpb.Auth/Authenticate"
	put := func(tokens []string) any {
		if !slices.Equal(tokens, []string{"valid"}) {
			return status.Error(codes.Unauthenticated, "etcdserver: invalid auth token")
		}
		return status.Error(codes.Unavailable, "etcdserver: request timed out")
	}
	m, c := startMember(t, clientOptions{Auth: true}, map[string]any{putMethod: put, loginMethod: hangUp{}})
	require.ErrorIs(t, c.Put(t.Context(), "k", "v"), workloads.ErrNoEffect)
	require.Len(t, received[*pb.PutRequest](m), 1)

	m, c = startMember(t, clientOptions{Auth: true}, map[string]any{
		putMethod:   put,
		loginMethod: &pb.AuthenticateResponse{Token: "valid"},
	})
	for requests := 2; requests <= 3; requests++ {
		err := c.Put(t.Context(), "k", "v")
		require.ErrorContains(t, err, "timed out")
		require.NotErrorIs(t, err, workloads.ErrNoEffect)
		require.Len(t, received[*pb.PutRequest](m), requests)
	}
}

// TestWriteIsSentOnce closes the connection in place of the response to a write. It also checks
// that the client distinguishes this from an unreachable member.
func TestWriteIsSentOnce(t *testing.T) {
	t.Parallel()
	for _, dialect := range []string{"", "kubernetes"} {
		m, c := startMember(t, clientOptions{Dialect: dialect}, map[string]any{
			rangeMethod: found("a"),
			putMethod:   hangUp{},
			txnMethod:   hangUp{},
		})
		for writes := 1; writes <= 2; writes++ {
			err := c.Put(t.Context(), "k", "v")
			require.Error(t, err)
			require.NotErrorIs(t, err, workloads.ErrNoEffect)
			require.Equal(t, writes, len(received[*pb.PutRequest](m))+len(received[*pb.TxnRequest](m)))
			_, err = c.Get(t.Context(), "k")
			require.NoError(t, err, "the client reconnects at once")
		}
		require.NoError(t, m.Close())
		c.Close()
		require.ErrorIs(t, c.Put(t.Context(), "k", "v"), workloads.ErrNoEffect)
	}
}

// TestNoTransparentRetry checks that a write is not sent again after the server has received it and
// then claimed, with REFUSED_STREAM, not to have processed it.
func TestNoTransparentRetry(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	var writes atomic.Int32
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		// An HTTP/2 frame header has 3 bytes of length, a type, flags, and 4 bytes of stream ID.
		const (
			data          = 0 // frame type DATA
			resetStream   = 3 // frame type RST_STREAM
			settings      = 4 // frame type SETTINGS
			refusedStream = 7 // error code REFUSED_STREAM
		)
		_, _ = conn.Write([]byte{0, 0, 0, settings, 0, 0, 0, 0, 0})
		_, err = io.CopyN(io.Discard, conn, int64(len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")))
		for header := make([]byte, 9); err == nil; {
			if _, err = io.ReadFull(conn, header); err == nil {
				_, err = io.CopyN(io.Discard, conn, int64(header[1])<<8|int64(header[2]))
			}
			if err == nil && header[3] == data {
				writes.Add(1)
				_, err = conn.Write([]byte{0, 0, 4, resetStream, 0, 0, 0, 0, header[8], 0, 0, 0, refusedStream})
			}
		}
	}()
	c := &client{addr: listener.Addr().String()}
	defer c.Close()
	err = c.Put(t.Context(), "k", "v")
	require.ErrorContains(t, err, "REFUSED_STREAM")
	require.NotErrorIs(t, err, workloads.ErrNoEffect)
	require.EqualValues(t, 1, writes.Load())
}

// TestKubernetesDialect checks that each write has one of the three forms that kine accepts.
func TestKubernetesDialect(t *testing.T) {
	t.Parallel()
	const key = "/registry/k"
	ctx := t.Context()
	o := clientOptions{Dialect: "kubernetes"}
	get := []*pb.RequestOp{getOp(key, false)}
	txn := func(revision int64, do *pb.RequestOp, failure []*pb.RequestOp) *pb.TxnRequest {
		return &pb.TxnRequest{
			Compare: []*pb.Compare{modifiedAt(key, revision)},
			Success: []*pb.RequestOp{do},
			Failure: failure,
		}
	}

	m, c := startMember(t, o, map[string]any{
		rangeMethod: &pb.RangeResponse{},
		txnMethod:   &pb.TxnResponse{Succeeded: true},
	})
	require.NoError(t, c.Put(ctx, "k", "v"))
	require.NoError(t, c.Delete(ctx, "k"))
	want := []*pb.TxnRequest{txn(0, putOp(key, "v"), nil)} // an absent key needs no deletion
	requireMessages(t, want, received[*pb.TxnRequest](m))
	require.NotContains(t, workloads.Supported(c), "watch")

	m, c = startMember(t, o, map[string]any{rangeMethod: found("a"), txnMethod: &pb.TxnResponse{}})
	swap, err := c.CompareAndSwap(ctx, "k", workloads.Some("b"), "v")
	require.NoError(t, err)
	require.Equal(t, workloads.Swap{Seen: new(workloads.Some("a"))}, swap)
	_, err = c.CompareAndSwap(ctx, "k", workloads.Some("a"), "v")
	require.ErrorIs(t, err, workloads.ErrNoEffect, "a conflict is not a failed comparison")
	require.ErrorIs(t, c.Delete(ctx, "k"), workloads.ErrNoEffect)
	want = []*pb.TxnRequest{txn(4, putOp(key, "v"), get), txn(4, deleteOp(key), get)}
	requireMessages(t, want, received[*pb.TxnRequest](m))
}

func FuzzResponseError(f *testing.F) {
	f.Add("etcdserver: request timed out")
	f.Fuzz(func(t *testing.T, message string) {
		require.Error(t, responseError(status.Error(codes.Unknown, message)))
	})
}

// Package spec finds these methods at run time, so a wrong signature would go unnoticed.
var _ interface {
	servers.LeaderReporter
	servers.Transfer
	servers.Views
	servers.Generated
	servers.Maintenance
} = (*client)(nil)

var _ servers.Admitter = (*adapter)(nil)
