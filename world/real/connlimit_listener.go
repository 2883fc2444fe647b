package real

import "net"

// LimitListener returns a listener whose connections are bounded by a ConnLimiter with the given
// number of slots.
func LimitListener(l net.Listener, slots int) net.Listener {
	return &listener{l, NewConnLimiter(slots)}
}

type listener struct {
	net.Listener
	limiter *ConnLimiter
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if g := l.limiter.Acquire(c); g != nil {
			return &conn{c, g}, nil
		}
		c.Close()
	}
}

// conn releases its slot when it is closed.
type conn struct {
	net.Conn
	slot *LimitedConn
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.slot.MarkActive()
	}
	return n, err
}

func (c *conn) Close() error {
	c.slot.Release()
	return c.Conn.Close()
}
