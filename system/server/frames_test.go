package server_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/cluster/clustertest"
	"ordeal/internal/framing"
	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/system/client"
	"ordeal/system/server"
)

// frameClient is a connection of frames that a test drives by hand.
type frameClient struct {
	*testing.T
	conn net.Conn
	in   *bufio.Reader
}

// dialFrames sends a hello. secure may be nil.
func dialFrames(t *testing.T, addr string, secure *tls.Config) *frameClient {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() }) // the test may have closed it
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	c := &frameClient{T: t, conn: conn}
	if secure != nil {
		secure.ServerName = "127.0.0.1"
		c.conn = tls.Client(conn, secure)
	}
	c.in = bufio.NewReader(c.conn)
	_, err = io.WriteString(c.conn, multiplex.Hello)
	require.NoError(t, err)
	return c
}

func (c *frameClient) send(calls ...proto.Message) {
	var frames []byte
	for id, call := range calls {
		frames = multiplex.AppendFrame(frames, framing.Request, uint64(id+1), call)
	}
	_, err := c.conn.Write(frames)
	require.NoError(c, err)
}

// nextHeader skips the welcomes.
func (c *frameClient) nextHeader() (h framing.Header, err error) {
	for h.Kind = framing.Welcome; h.Kind == framing.Welcome && err == nil; {
		h, err = framing.ReadHeader(c.in, region.ResponseMessageBytesMax)
	}
	return h, err
}

func (c *frameClient) receive() proto.Message {
	h, err := c.nextHeader()
	require.NoError(c, err)
	resp, err := multiplex.NewContent(h)
	require.NoError(c, err)
	encoded := make([]byte, h.Bytes)
	_, err = io.ReadFull(c.in, encoded)
	require.NoError(c, err)
	require.NoError(c, wire.Unmarshal(encoded, resp))
	return resp
}

// TestMethodsKeepTheirNumbers protects the clients of earlier builds. A new method must follow these.
func TestMethodsKeepTheirNumbers(t *testing.T) {
	t.Parallel()
	const want = " KvGet KvScan KvPrewrite KvPessimisticLock KVPessimisticRollback KvTxnHeartBeat " +
		"KvCheckSecondaryLocks KvCheckTxnStatus KvCommit KvCleanup KvBatchGet KvBatchRollback KvScanLock " +
		"KvResolveLock KvDeleteRange SplitRegion RawGet RawBatchGet RawPut RawBatchPut RawDelete " +
		"RawBatchDelete RawScan RawDeleteRange RawGetKeyTTL RawChecksum RawCompareAndSwap"
	got := strings.Join(xslices.Map(wire.Kinds, func(k wire.Kind) string { return k.Method }), " ")
	require.True(t, strings.HasPrefix(got, want), got)
}

// TestFramesShareTheBudget ends a connection with unread responses in each possible way.
func TestFramesShareTheBudget(t *testing.T) {
	t.Parallel()
	const calls = 64
	s := startLoadedStore(t, false /* txn */)
	for _, ending := range []string{"read", "close", "stop"} {
		t.Log(ending)
		s.responses.Store(0)
		c := dialFrames(t, s.cluster.Stores[1], nil /* secure */)
		c.send(repeat(&kvrpcpb.RawGetRequest{Context: s.region, Key: largeKey}, calls)...)
		s.await(func(_, waiters int) bool { return waiters > 0 })
		require.Less(t, s.responses.Load(), int64(calls))
		require.NoError(t, s.kv.Put(t.Context(), []byte("other"), nil))

		if ending == "close" {
			require.NoError(t, c.conn.Close())
			s.awaitIdle()
			continue
		}
		if ending == "stop" {
			go s.cluster.Servers[1].Stop()
		}
		answered := 0
		for ; answered < calls; answered++ {
			if h, err := framing.PeekHeader(c.in, region.ResponseMessageBytesMax); err == nil && h.Kind == framing.Refuse {
				break
			}
			require.Len(t, c.receive().(*kvrpcpb.RawGetResponse).GetValue(), len(largeValue))
		}
		require.EqualValues(t, answered+1, s.responses.Load(), "each call that has started, and the put")
		if ending == "stop" {
			h, err := c.nextHeader()
			require.NoError(t, err)
			require.Equal(t, framing.Refuse, h.Kind)
		}
		s.awaitIdle()
	}
}

func TestInvalidFramesCloseTheirConnection(t *testing.T) {
	t.Parallel()
	s := startLoadedStore(t, false /* txn */)
	store, pd := s.cluster.Stores[1], s.cluster.PDs[0]
	request := func(m proto.Message) []byte { return multiplex.AppendFrame(nil, framing.Request, 1, m) }
	get := multiplex.Header(framing.Request, 1, &kvrpcpb.RawGetRequest{})
	withSize := func(h framing.Header, bytes int) []byte {
		h.Bytes = bytes
		return h.Append(nil)
	}
	for name, c := range map[string]struct {
		to    string
		frame []byte
	}{
		"admin request":        {store, request(&ordealpb.AdminRequest{})},
		"timestamp of a store": {store, request(&pdpb.TsoRequest{})},
		"get of PD":            {pd, request(&kvrpcpb.RawGetRequest{})},
		"reply":                {store, multiplex.AppendFrame(nil, framing.Reply, 1, &kvrpcpb.RawGetResponse{})},
		"message of Raft":      {store, framing.Header{Kind: framing.Message}.Append(nil)},
		"unknown method":       {store, framing.Header{Kind: framing.Request, To: 999}.Append(nil)},
		"oversized":            {store, withSize(get, 65<<20)},
		"malformed":            {store, append(withSize(get, 1), 0xff)},
	} {
		conn := dialFrames(t, c.to, nil /* secure */)
		_, err := conn.conn.Write(c.frame)
		require.NoError(t, err)
		_, err = conn.nextHeader()
		require.ErrorIs(t, err, io.EOF, name)
	}
	s.awaitIdle()
}

func TestFramesKeepToRoles(t *testing.T) {
	t.Parallel()
	authority := testutil.NewAuthority(t)
	servers := open(t, authority.Issue(t, "node"))
	c := clustertest.StartSingle(t, false /* txn */, func(s *server.Config) { s.Identity = servers })
	dial := func(role string) *frameClient {
		return dialFrames(t, c.Stores[1], open(t, authority.Issue(t, role)).Client())
	}
	_, err := framing.ReadHeader(dial("").in, framing.HeaderBytes)
	require.ErrorIs(t, err, io.EOF, "no role, no welcome")

	reader, writer := dial("read"), dial("write")
	reader.send(&kvrpcpb.RawPutRequest{Key: []byte("a")})
	require.Contains(t, wire.Rejection(reader.receive()), "has role read, but this call requires write")
	writer.send(&kvrpcpb.SplitRegionRequest{})
	require.Contains(t, writer.receive().(*kvrpcpb.SplitRegionResponse).String(), "requires administer")
}

// opaqueListener hides that its connections use TCP. A server then passes a hello to HTTP, as older builds do.
type opaqueListener struct{ net.Listener }

func (l opaqueListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return struct{ net.Conn }{c}, err
}

func TestClientReachesNodesWithoutFrames(t *testing.T) {
	t.Parallel()
	c := clustertest.StartListening(t, func(network, addr string) (net.Listener, error) {
		l, err := net.Listen(network, addr)
		return opaqueListener{l}, err
	})
	status, err := dialFrames(t, c.Stores[1], nil /* secure */).in.ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, status, "400 Bad Request")

	kv, key := connect(t, c, nil /* secure */), []byte("a")
	require.NoError(t, kv.Put(t.Context(), key, []byte("1")))
	swapped, _, err := kv.CompareAndSwap(t.Context(), key, client.Value{Value: []byte("1"), Found: true}, []byte("2"))
	require.NoError(t, err)
	require.True(t, swapped)
	pairs, err := kv.Scan(t.Context(), nil, nil, 100)
	require.NoError(t, err)
	require.Equal(t, []client.Pair{{Key: key, Value: []byte("2")}}, pairs)
}
