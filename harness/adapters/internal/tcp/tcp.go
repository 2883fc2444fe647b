// Package tcp manages the connection of an adapter that implements a server's protocol itself.
// It dials on demand, applies the deadline of each request, and reconnects after a failure.
package tcp

import (
	"bufio"
	"context"
	"net"
	"time"

	"ordeal/workloads"
)

// Conn is a connection that is opened on demand and closed after any failure, because a late
// response would be mistaken for that of the next request. The zero value is closed.
type Conn struct {
	// Reader reads responses. It is nil while the connection is closed.
	*bufio.Reader
	// Last is when the last request began.
	Last time.Time
	// IdleMax, if positive, is the time without a request after which the connection is replaced.
	IdleMax time.Duration

	conn net.Conn
}

// Dial opens the connection, with the deadline of ctx.
func (c *Conn) Dial(ctx context.Context, addr string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	c.conn, c.Reader = conn, bufio.NewReader(conn)
	return c.Begin(ctx)
}

// Begin starts a request on the open connection: it sets the deadline to that of ctx.
func (c *Conn) Begin(ctx context.Context) error {
	c.Last = time.Now()
	deadline, _ := ctx.Deadline() // the zero time means no deadline
	return c.conn.SetDeadline(deadline)
}

// Write writes to the open connection.
func (c *Conn) Write(b []byte) (int, error) { return c.conn.Write(b) }

// IsOpen reports whether the connection is open.
func (c *Conn) IsOpen() bool { return c.conn != nil }

// Close closes the connection if it is open.
func (c *Conn) Close() {
	if c.IsOpen() {
		_ = c.conn.Close() // nothing more is sent or read
		c.conn, c.Reader = nil, nil
	}
}

// Do makes one request by calling exchange. If the connection is closed, it first calls connect,
// which must call Dial and may perform a handshake. An error of connect wraps
// workloads.ErrNoEffect, since the request was not sent.
func (c *Conn) Do(ctx context.Context, connect func(context.Context) error, exchange func() error) (err error) {
	if c.IdleMax > 0 && time.Since(c.Last) > c.IdleMax {
		c.Close()
	}
	if c.IsOpen() {
		err = c.Begin(ctx)
	} else {
		err = workloads.NoEffect(connect(ctx))
	}
	if err == nil {
		err = exchange()
	}
	if err != nil {
		c.Close()
	}
	return err
}
