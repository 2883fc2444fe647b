package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/framing"
	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/socket"
)

const (
	// welcomeTimeout is how long a node may take to accept a connection of frames, before gRPC is tried.
	welcomeTimeout = time.Second
	// silenceMax is the time without a frame after which a connection counts as broken.
	silenceMax = keepaliveInterval + keepaliveTimeout
	// frameBufferBytes is the size of the read buffer, and of the largest write that a caller performs itself.
	frameBufferBytes = 64 << 10
)

// frameConn is a connection of frames.
type frameConn struct {
	// Conn is socket, or encrypts it.
	net.Conn
	socket *socket.Conn
	in     *bufio.Reader
	// renewAt is the time from which a read first postpones its deadline.
	renewAt time.Time
}

// dialFrames opens a connection of frames to the node of conn, which lasts until ctx ends. It returns nil
// after any failure. gRPC then either reaches the node, which may be an older build or behind a proxy, or
// explains why it cannot.
func (n *Network) dialFrames(ctx context.Context, conn *grpc.ClientConn) *frameConn {
	addr := strings.TrimPrefix(conn.Target(), targetPrefix)
	if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: addr}}); proxy != nil {
		return nil
	}
	deadline := time.Now().Add(welcomeTimeout)
	tcp, err := (&net.Dialer{Deadline: deadline}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil
	}
	context.AfterFunc(ctx, func() { tcp.Close() })
	c := &frameConn{socket: socket.New(tcp.(*net.TCPConn)), renewAt: deadline}
	c.Conn, c.in = c.socket, bufio.NewReaderSize(c, frameBufferBytes)
	if n.secure != nil {
		config := n.secure.Clone()
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(addr) // cannot fail, since the dial succeeded
		}
		c.Conn = tls.Client(c.socket, config)
	}

	_ = c.SetDeadline(deadline)               // after an error, the read fails too
	_, _ = io.WriteString(c, multiplex.Hello) // likewise
	if h, err := framing.ReadHeader(c.in, framing.HeaderBytes); err != nil || h.Kind != framing.Welcome {
		tcp.Close()
		return nil
	}
	_ = c.SetDeadline(time.Time{})
	c.renewAt = time.Time{}
	return c
}

// Read implements net.Conn. It fails after about silenceMax.
func (c *frameConn) Read(b []byte) (int, error) {
	if now := time.Now(); now.After(c.renewAt) {
		c.renewAt = now.Add(time.Second)
		_ = c.SetReadDeadline(now.Add(silenceMax)) // after an error, the read fails too
	}
	return c.Conn.Read(b)
}

// errStopping has the status with which a stopping store ends a stream of gRPC.
var errStopping = status.Error(codes.Aborted, "the store is stopping; calls without a response were not started")

// receive returns the next response, which may alias a buffer of its own.
func (c *frameConn) receive() (id uint64, resp proto.Message, err error) {
	h := framing.Header{Kind: framing.Welcome}
	for h.Kind == framing.Welcome {
		if h, err = framing.ReadHeader(c.in, region.ResponseMessageBytesMax); err != nil {
			return 0, nil, err
		}
	}
	if h.Kind == framing.Refuse {
		return 0, nil, errStopping
	}
	if resp, err = multiplex.NewContent(h); err != nil {
		return 0, nil, err
	}
	encoded := make([]byte, h.Bytes)
	if _, err := io.ReadFull(c.in, encoded); err != nil {
		return 0, nil, err
	}
	return h.Call, resp, wire.Unmarshal(encoded, resp)
}

// receiveFrames delivers responses until the connection fails.
func (s *stream) receiveFrames() error {
	for isFirst := true; ; isFirst = s.frames.in.Buffered() == 0 {
		id, resp, err := s.frames.receive()
		if err != nil {
			return err
		}
		if isFirst {
			s.liveness.OnResponse(s.now())
		}
		s.mu.Lock()
		if isFirst {
			s.isShared.Store(s.calls.Pending() > 1)
		}
		s.calls.Respond(id, resp)
		s.mu.Unlock()
	}
}

// writeFrames writes the socket's backlog and the queued calls.
func (s *stream) writeFrames() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if _, err := s.frames.socket.Write(nil); err != nil {
		return err
	}
	messages, _ := s.take(math.MaxInt)
	return s.frames.writeAll(messages)
}

// tryWrite writes the queued calls if they are small, and reports whether that has needed no waiting.
func (s *stream) tryWrite() bool {
	if !s.writing.TryLock() {
		return false
	}
	defer s.writing.Unlock()
	if s.frames.socket.HasBacklog() {
		return false
	}
	messages, isSmall := s.take(frameBufferBytes)
	s.frames.socket.MustNotWait.Store(true)
	err := s.frames.writeAll(messages)
	s.frames.socket.MustNotWait.Store(false)
	return isSmall && err == nil && !s.frames.socket.HasBacklog()
}

func (c *frameConn) writeAll(messages [][]byte) error {
	for _, m := range messages {
		if _, err := c.Write(m); err != nil {
			return err
		}
	}
	return nil
}
