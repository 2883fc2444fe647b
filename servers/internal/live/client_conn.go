package live

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"ordeal/world"
)

// heldBytesMax bounds the data that a connection holds back. A further write fails.
const heldBytesMax = 64 << 20

// Dial connects to a node on behalf of the client. Like a handshake, it waits while the client is cut off.
func (c *Client) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	c.mu.Lock()
	for c.isSilenced() && ctx.Err() == nil {
		c.countCut()
		c.await(ctx.Done())
	}
	c.mu.Unlock()
	if c.Has(world.ClientKill) {
		return nil, ErrKilled
	}
	raw, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn := &clientConn{Conn: raw, client: c, address: address}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = append(c.conns, conn)
	return conn, nil
}

// isSilenced reports whether no data passes in either direction. c.mu must be held.
func (c *Client) isSilenced() bool {
	return c.faults[world.ClientCut] != nil || c.faults[world.ClientPause] != nil
}

// countCut counts a message that a cut has held back, if there is one. c.mu must be held.
func (c *Client) countCut() {
	if cut := c.faults[world.ClientCut]; cut != nil {
		cut.affected++
	}
}

// clientConn is a connection of a Client. As in TCP, its faults delay data, but never lose or reorder any
// without a reset. Client.mu guards the fields that follow writing.
type clientConn struct {
	net.Conn
	client *Client
	// address is the address that was dialed.
	address string
	// writing is held while data is written to Conn, and keeps it in order.
	writing sync.Mutex

	// unsent holds the data that has been written, but is held back.
	unsent []byte
	// delayedBy is the latest interruption that has chosen one of the connection's writes, or nil.
	delayedBy *clientFault
	// unread holds the data that has arrived, but has not been returned yet.
	unread []byte
	// readDeadline is the deadline of Conn for reads.
	readDeadline time.Time
	// closed is set by Close. Conn stays open until unsent has been written.
	closed bool
}

// isChosen counts a segment for the interruption of a kind, and returns that fault if it has chosen the
// segment. Client.mu must be held.
func (c *clientConn) isChosen(kind world.ClientFaultKind) *clientFault {
	f := c.client.faults[kind]
	if f == nil {
		return nil
	}
	if f.segments[c.address]++; f.segments[c.address] != f.Nth {
		return nil
	}
	f.affected++
	return f
}

// isHeld reports whether the data of the connection must not be sent. Client.mu must be held.
func (c *clientConn) isHeld() bool {
	return c.client.isSilenced() || (c.delayedBy != nil && c.delayedBy == c.client.faults[world.ClientLateRequest])
}

// Write implements net.Conn.
func (c *clientConn) Write(b []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	held, err := c.hold(b)
	switch {
	case err != nil:
		return 0, err
	case held:
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// hold adds b to the unsent data if it must wait, and reports whether it has done so.
func (c *clientConn) hold(b []byte) (held bool, err error) {
	c.client.mu.Lock()
	defer c.client.mu.Unlock()
	if c.closed {
		return false, net.ErrClosed
	}
	if f := c.isChosen(world.ClientLateRequest); f != nil {
		c.delayedBy = f
	}
	if !c.isHeld() && len(c.unsent) == 0 {
		return false, nil
	}
	if len(c.unsent) > heldBytesMax {
		return false, syscall.ENOBUFS
	}
	c.client.countCut()
	c.unsent = append(c.unsent, b...)
	return true, nil
}

// flush sends the unsent data and completes a close, unless the connection is still held.
func (c *clientConn) flush() {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.client.mu.Lock()
	if c.isHeld() {
		c.client.mu.Unlock()
		return
	}
	unsent, closed := c.unsent, c.closed
	c.unsent = nil
	c.client.mu.Unlock()

	if len(unsent) > 0 {
		_ = c.Conn.SetWriteDeadline(time.Time{}) // the writes have returned in time
		if _, err := c.Conn.Write(unsent); err != nil {
			closed = true // later data must not follow a gap
		}
	}
	if closed {
		_ = c.release()
	}
}

// Read implements net.Conn.
func (c *clientConn) Read(b []byte) (n int, err error) {
	c.client.mu.Lock()
	defer c.client.mu.Unlock()
	if len(c.unread) == 0 && !c.closed {
		c.client.mu.Unlock()
		n, err = c.Conn.Read(b)
		c.client.mu.Lock()
		if n > 0 && c.isChosen(world.ClientLostResponse) != nil {
			c.client.mu.Unlock()
			c.reset()
			c.client.mu.Lock()
			return 0, syscall.ECONNRESET
		}
		if !c.closed && (!c.client.isSilenced() || errors.Is(err, os.ErrDeadlineExceeded)) {
			return n, err
		}
		c.client.countCut()
		c.unread = slices.Clone(b[:n])
	}
	if waitErr := c.awaitArrival(); waitErr != nil {
		return 0, waitErr
	}
	n = copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, err
}

// awaitArrival waits until data may be returned. Client.mu must be held.
func (c *clientConn) awaitArrival() error {
	for !c.closed && c.client.isSilenced() {
		ctx, cancel := context.Background(), func() {}
		if !c.readDeadline.IsZero() {
			ctx, cancel = context.WithDeadline(ctx, c.readDeadline)
		}
		c.client.await(ctx.Done())
		cancel()
		if !c.readDeadline.IsZero() && !time.Now().Before(c.readDeadline) {
			return os.ErrDeadlineExceeded
		}
	}
	if c.closed {
		return net.ErrClosed
	}
	return nil
}

// SetDeadline implements net.Conn.
func (c *clientConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *clientConn) SetReadDeadline(t time.Time) error {
	c.client.mu.Lock()
	defer c.client.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.readDeadline = t
	c.client.wake()
	return c.Conn.SetReadDeadline(t)
}

// Close implements net.Conn. The node learns of it only after all data that is held back.
func (c *clientConn) Close() error {
	c.client.mu.Lock()
	c.closed = true
	mustWait := c.isHeld() || len(c.unsent) > 0
	c.client.wake()
	c.client.mu.Unlock()
	if mustWait {
		return c.Conn.SetReadDeadline(time.Unix(1, 0)) // ends a read in progress
	}
	return c.release()
}

// reset drops the data that is held back, and resets the connection.
func (c *clientConn) reset() {
	c.client.mu.Lock()
	c.closed, c.unsent = true, nil
	c.client.wake()
	c.client.mu.Unlock()
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // without it, the node sees an orderly close
	}
	_ = c.release()
}

// release closes the underlying connection.
func (c *clientConn) release() error {
	c.client.mu.Lock()
	c.client.conns = slices.DeleteFunc(c.client.conns, func(other *clientConn) bool { return other == c })
	c.client.mu.Unlock()
	return c.Conn.Close()
}
