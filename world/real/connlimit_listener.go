package real

import "net"

// LimitListener returns a listener whose connections are bounded by a ConnLimiter with the given
// number of slots. It suits short requests without credentials: anyone could send those, so no
// connection is protected from eviction, and a new one always gets a slot.
func LimitListener(l net.Listener, slots int) net.Listener {
	return &limitedListener{Listener: l, limiter: NewConnLimiter(slots)}
}

// limitedListener is the listener that LimitListener returns.
type limitedListener struct {
	net.Listener
	limiter *ConnLimiter
}

// Accept returns the next connection that gets a slot, and closes those that get none.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if slot := l.limiter.Acquire(c); slot != nil {
			return &slotConn{Conn: c, slot: slot}, nil
		}
		c.Close()
	}
}

// slotConn releases its slot when it is closed.
type slotConn struct {
	net.Conn
	slot *LimitedConn
}

// Close implements net.Conn.
func (c *slotConn) Close() error {
	c.slot.Release()
	return c.Conn.Close()
}
