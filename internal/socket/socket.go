// Package socket makes the reads and writes of a TCP connection cheaper for a lightly loaded process,
// whose costs are mostly the wakeups of threads. Its system calls bypass the scheduler, and
// its writes need not block.
package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Conn is a connection whose writes can be told not to wait, so that a goroutine which must not block
// can send without waking another one.
type Conn struct {
	net.Conn
	raw syscall.RawConn
	// WriteTimeout, if not 0, bounds the wait of each write. It replaces the write deadline.
	WriteTimeout time.Duration
	// MustNotWait makes Write keep the bytes that the kernel does not accept at once.
	MustNotWait atomic.Bool

	// mu guards backlog. The reader of a TLS connection may write too.
	mu sync.Mutex
	// backlog holds those bytes, which precede all later writes.
	backlog []byte
}

// New wraps a TCP connection.
func New(c *net.TCPConn) *Conn {
	raw, _ := c.SyscallConn() // fails only for a zero TCPConn
	return &Conn{Conn: c, raw: raw}
}

// Wrap is like New for a TCP connection, and returns any other as it is.
func Wrap(c net.Conn) net.Conn {
	if tcp, ok := c.(*net.TCPConn); ok {
		return New(tcp)
	}
	return c
}

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (n int, err error) {
	var errno error
	err = c.raw.Read(func(fd uintptr) bool {
		n, errno = readNow(fd, b)
		return errno != syscall.EAGAIN
	})
	switch {
	case err != nil:
		return 0, err
	case errno != nil:
		return 0, os.NewSyscallError("read", errno)
	case n == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return n, nil
}

// Write implements net.Conn. Unless MustNotWait is set, it also writes the backlog.
func (c *Conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rest := b
	if len(c.backlog) == 0 && len(b) > 0 {
		// After an error, the write of the rest fails too.
		_ = c.raw.Control(func(fd uintptr) {
			if n, err := writeNow(fd, b); err == nil {
				rest = b[n:]
			}
		})
	}
	if c.MustNotWait.Load() {
		c.backlog = append(c.backlog, rest...)
		return len(b), nil
	}
	if len(c.backlog)+len(rest) == 0 {
		return len(b), nil
	}

	if c.WriteTimeout > 0 {
		if err := c.SetWriteDeadline(time.Now().Add(c.WriteTimeout)); err != nil {
			return len(b) - len(rest), err
		}
	}
	remaining := net.Buffers{c.backlog, rest}
	c.backlog = nil
	n, err := remaining.WriteTo(c.Conn)
	return min(len(b)-len(rest)+int(n), len(b)), err
}

// HasBacklog reports whether a write has left bytes for the next one that may wait.
func (c *Conn) HasBacklog() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.backlog) > 0
}
