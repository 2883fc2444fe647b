package real

import (
	"container/list"
	"net"
	"sync"
)

// ConnLimiter bounds the connections of a port, so that a client that opens many cannot lock out
// others.
//
// At the limit, a new connection evicts the oldest connection that has not sent anything yet, since
// legitimate clients send a request immediately. No single host can use all slots.
type ConnLimiter struct {
	most, mostOfHost int

	mu     sync.Mutex
	open   int
	ofHost map[string]int
	// silent holds the connections that have not sent anything yet, oldest first.
	silent list.List
}

// NewConnLimiter returns a limiter with the given number of slots. One host may use at most three
// quarters of them.
func NewConnLimiter(slots int) *ConnLimiter {
	return &ConnLimiter{most: slots, mostOfHost: max(slots*3/4, 1), ofHost: map[string]int{}}
}

// LimitedConn is a connection's slot in a ConnLimiter.
type LimitedConn struct {
	room *ConnLimiter
	conn net.Conn
	host string
	// silent is the connection's element in ConnLimiter.silent, or nil.
	silent *list.Element
	left   bool
}

// Enter assigns a slot to c, or returns nil if none is available. It may close a silent connection
// to free a slot.
func (r *ConnLimiter) Enter(c net.Conn) *LimitedConn {
	g := &LimitedConn{room: r, conn: c}
	// addresses without a port all count as one host
	g.host, _, _ = net.SplitHostPort(c.RemoteAddr().String())
	r.mu.Lock()
	defer r.mu.Unlock()
	hostFull := r.ofHost[g.host] >= r.mostOfHost
	if hostFull || r.open >= r.most {
		victim := r.longestSilent(g.host, hostFull)
		if victim == nil {
			return nil
		}
		r.leave(victim)
		victim.conn.Close()
	}
	r.open++
	r.ofHost[g.host]++
	g.silent = r.silent.PushBack(g)
	return g
}

// longestSilent returns the oldest silent connection, or nil. If only is set, it considers only
// connections from host.
func (r *ConnLimiter) longestSilent(host string, only bool) *LimitedConn {
	for e := r.silent.Front(); e != nil; e = e.Next() {
		if g := e.Value.(*LimitedConn); !only || g.host == host {
			return g
		}
	}
	return nil
}

// MarkActive records that the connection has sent data, which protects it from eviction.
func (g *LimitedConn) MarkActive() {
	g.room.mu.Lock()
	defer g.room.mu.Unlock()
	g.room.hear(g)
}

func (r *ConnLimiter) hear(g *LimitedConn) {
	if g.silent != nil {
		r.silent.Remove(g.silent)
		g.silent = nil
	}
}

// Leave releases the slot. It is idempotent.
func (g *LimitedConn) Leave() {
	g.room.mu.Lock()
	defer g.room.mu.Unlock()
	g.room.leave(g)
}

func (r *ConnLimiter) leave(g *LimitedConn) {
	if g.left {
		return
	}
	g.left = true
	r.hear(g)
	r.open--
	if r.ofHost[g.host]--; r.ofHost[g.host] == 0 {
		delete(r.ofHost, g.host)
	}
}
