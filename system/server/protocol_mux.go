package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"ordeal/internal/kv/multiplex"
	"ordeal/internal/socket"
	"ordeal/world/real"
)

// preface is the start of every HTTP/2 connection, and thus of gRPC. Browsers and tools use HTTP/1
// on this port.
const preface = "PRI "

// acceptRetryDelay is the delay after a failed Accept.
const acceptRetryDelay = 10 * time.Millisecond

// protocolMux accepts the connections of one port and dispatches them to the server of gRPC, of
// frames or of HTTP.
type protocolMux struct {
	// ln is the port. Closing it ends run.
	ln net.Listener
	// rpc receives the gRPC connections.
	rpc *muxListener
	// web receives the HTTP connections.
	web *muxListener
	// tls is nil if connections are not encrypted.
	tls *tls.Config
	// limiter bounds the open connections, including those whose protocol is not known yet.
	limiter *real.ConnLimiter
	// budget is the memory for the calls of all connections.
	budget *budget
	// frames serves the connections of package system/client.
	frames *frameServer
}

func newProtocolMux(ln net.Listener, connsMax int, budget *budget, frames *frameServer) *protocolMux {
	return &protocolMux{
		frames:  frames,
		ln:      ln,
		rpc:     newMuxListener(ln),
		web:     newMuxListener(ln),
		limiter: real.NewConnLimiter(connsMax),
		budget:  budget,
	}
}

// run accepts connections until the listener is closed. It then closes both muxListeners and
// returns an error that matches net.ErrClosed. Other errors of Accept are retried.
func (m *protocolMux) run() error {
	defer m.rpc.Close()
	defer m.web.Close()
	for {
		c, err := m.ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		if err != nil {
			time.Sleep(acceptRetryDelay) // the process may be out of file descriptors
			continue
		}

		limited := m.limiter.Acquire(c)
		if limited == nil {
			c.Close()
			continue
		}
		accepted := &conn{Conn: socket.Wrap(c), limited: limited, protect: sync.OnceFunc(limited.MarkActive)}
		accepted.socket, _ = accepted.Conn.(*socket.Conn)
		// Closing the socket makes its server close accepted. Closing TLS would wait for the
		// client.
		accepted.budget = m.budget.connect(func() { c.Close() })
		go m.dispatch(accepted)
	}
}

// dispatch detects a connection's protocol from its first bytes and passes it to the matching
// server. It closes a connection that fails the TLS handshake or does not identify its protocol
// within protocolDetectTimeout.
func (m *protocolMux) dispatch(c *conn) {
	first, err := m.readFirstBytes(c)
	if err != nil {
		c.Close()
		return
	}

	if c.state != nil {
		c.protect() // its certificate is valid
	}
	c.peeked = first
	if strings.HasPrefix(multiplex.Hello, string(first)) && c.socket != nil {
		m.frames.serve(c)
		return
	}
	to := m.web
	if string(first) == preface {
		to = m.rpc
	}
	select {
	case to.conns <- c:
	case <-to.closed:
		c.Close()
	}
}

// readFirstBytes performs the TLS handshake, if any, and returns the bytes that identify the
// protocol.
func (m *protocolMux) readFirstBytes(c *conn) ([]byte, error) {
	// The deadline covers the TLS handshake too, so that a silent client cannot hold its slot.
	if err := c.SetDeadline(time.Now().Add(protocolDetectTimeout)); err != nil {
		return nil, err
	}
	if m.tls != nil {
		encrypted := tls.Server(c.Conn, m.tls)
		c.Conn = encrypted
		if err := encrypted.Handshake(); err != nil {
			return nil, err
		}
		c.state = new(encrypted.ConnectionState())
	}
	first := make([]byte, len(preface))
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return nil, err
	}
	return first, c.SetDeadline(time.Time{})
}

// conn is a connection whose first bytes have been read.
type conn struct {
	net.Conn
	// socket is below any encryption. It is nil unless the connection uses TCP.
	socket *socket.Conn
	// peeked holds the bytes that identified the protocol. Read returns them first.
	peeked []byte
	// state is the TLS state, or nil for an unencrypted connection.
	state *tls.ConnectionState
	// limited is the connection's slot in the limiter, which Close releases.
	limited *real.LimitedConn
	// protect keeps newer connections from taking that slot.
	protect func()
	// budget is the memory for the connection's calls.
	budget *connBudget
}

// connAddr is a client address that also carries its connection, which gRPC does not otherwise
// expose to handlers.
type connAddr struct {
	net.Addr
	conn *conn
}

// connOf returns the connection of a gRPC call.
func connOf(ctx context.Context) *conn {
	remote, _ := peer.FromContext(ctx)
	return remote.Addr.(connAddr).conn
}

// admitStream is a tap.ServerInHandle that counts each gRPC stream in the budget, or refuses it. It
// also protects the stream's connection. Without TLS, only a call distinguishes a client from a
// connection that has sent a few bytes and fallen idle.
func admitStream(ctx context.Context, _ *tap.Info) (context.Context, error) {
	c := connOf(ctx)
	c.protect()
	if !c.budget.tryHold(streamBytes) {
		return ctx, errOverloaded
	}
	context.AfterFunc(ctx, func() { c.budget.unhold(streamBytes) })
	return ctx, nil
}

// RemoteAddr implements net.Conn. The result is always a connAddr.
func (c *conn) RemoteAddr() net.Addr { return connAddr{Addr: c.Conn.RemoteAddr(), conn: c} }

// Read implements net.Conn. It replays the bytes that dispatch has consumed before it reads on.
func (c *conn) Read(b []byte) (int, error) {
	if len(c.peeked) == 0 {
		n, err := c.Conn.Read(b)
		c.budget.transfers.moved[receiving].Add(int64(n))
		return n, err
	}
	n := copy(b, c.peeked)
	c.peeked = c.peeked[n:]
	return n, nil
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.budget.transfers.moved[sending].Add(int64(n))
	return n, err
}

// Close implements net.Conn. It also frees the connection's slot and its unread responses.
func (c *conn) Close() error {
	c.budget.transfers.close()
	c.limited.Release()
	return c.Conn.Close()
}

// muxListener is the listener for one protocol. Either server may close it, which closes the port.
type muxListener struct {
	net.Listener
	// conns is unbuffered, so no connection is left in it when the listener is closed.
	conns chan net.Conn
	// closed is closed by Close, which unblocks Accept and dispatch.
	closed chan struct{}
	// once guards the closing of closed, because both the server and run call Close.
	once sync.Once
}

func newMuxListener(ln net.Listener) *muxListener {
	return &muxListener{Listener: ln, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Accept implements net.Listener. It returns the next connection of this protocol, or net.ErrClosed
// after Close.
func (l *muxListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It closes the shared port, so the other protocol stops accepting
// connections too.
func (l *muxListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}
