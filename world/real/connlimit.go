package real

import (
	"container/list"
	"net"
	"sync"
)

// ConnLimiter bounds the connections of a port, so that a client that opens many cannot lock out
// others.
//
// At the limit, a new connection evicts an old silent one: one that has not shown itself to be a
// client's, as legitimate clients do immediately. No single host can use all slots.
type ConnLimiter struct {
	// limit is the number of slots.
	limit int
	// hostLimit is the number of slots that one host may use.
	hostLimit int

	// mu guards the following fields, and the mutable fields of all LimitedConns.
	mu sync.Mutex
	// open is the number of slots in use.
	open int
	// perHost counts them by host. It has no zero entries.
	perHost map[string]int
	// silent holds the connections that have not been marked active, oldest first.
	silent list.List
}

// NewConnLimiter returns a limiter with the given number of slots. One host may use at most three
// quarters of them.
func NewConnLimiter(slots int) *ConnLimiter {
	return &ConnLimiter{limit: slots, hostLimit: max(slots*3/4, 1), perHost: map[string]int{}}
}

// LimitedConn is a connection's slot in a ConnLimiter.
type LimitedConn struct {
	limiter *ConnLimiter
	conn    net.Conn
	host    string
	// silent is the connection's element in ConnLimiter.silent, or nil.
	silent *list.Element
	// released is set once the slot is free. After an eviction, the connection's owner releases it
	// again.
	released bool
}

// Acquire assigns a slot to c, or returns nil if none is available. It may close a silent
// connection to free a slot.
func (cl *ConnLimiter) Acquire(c net.Conn) *LimitedConn {
	lc := &LimitedConn{limiter: cl, conn: c}
	// Addresses without a port all count as one host.
	lc.host, _, _ = net.SplitHostPort(c.RemoteAddr().String())
	cl.mu.Lock()
	defer cl.mu.Unlock()
	hostFull := cl.perHost[lc.host] >= cl.hostLimit
	if hostFull || cl.open >= cl.limit {
		victim := cl.chooseVictim(lc.host, hostFull)
		if victim == nil {
			return nil
		}
		cl.release(victim)
		victim.conn.Close()
	}
	cl.open++
	cl.perHost[lc.host]++
	lc.silent = cl.silent.PushBack(lc)
	return lc
}

// chooseVictim returns the silent connection to evict, or nil. If sameHost is set, that is the oldest
// one from host. Otherwise it is the oldest one from a host with at least the average number of
// connections, if any, so that a flood from some hosts does not hit the requests of others.
func (cl *ConnLimiter) chooseVictim(host string, sameHost bool) *LimitedConn {
	for e := cl.silent.Front(); e != nil; e = e.Next() {
		lc := e.Value.(*LimitedConn)
		if sameHost && lc.host == host {
			return lc
		}
		if !sameHost && cl.perHost[lc.host]*len(cl.perHost) >= cl.open {
			return lc
		}
	}
	if sameHost || cl.silent.Len() == 0 {
		return nil
	}
	return cl.silent.Front().Value.(*LimitedConn)
}

// MarkActive protects the connection from eviction. If the port requires credentials, they must
// have been verified.
func (lc *LimitedConn) MarkActive() {
	lc.limiter.mu.Lock()
	defer lc.limiter.mu.Unlock()
	lc.limiter.markActive(lc)
}

// markActive removes lc from the candidates for eviction. The caller must hold cl.mu.
func (cl *ConnLimiter) markActive(lc *LimitedConn) {
	if lc.silent != nil {
		cl.silent.Remove(lc.silent)
		lc.silent = nil
	}
}

// Release releases the slot. It is idempotent.
func (lc *LimitedConn) Release() {
	lc.limiter.mu.Lock()
	defer lc.limiter.mu.Unlock()
	lc.limiter.release(lc)
}

// release frees the slot of lc without closing its connection. The caller must hold cl.mu.
func (cl *ConnLimiter) release(lc *LimitedConn) {
	if lc.released {
		return
	}
	lc.released = true
	cl.markActive(lc)
	cl.open--
	cl.perHost[lc.host]--
	if cl.perHost[lc.host] == 0 {
		delete(cl.perHost, lc.host)
	}
}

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
