package simrpc

import (
	"time"

	"ordeal/world"
)

const (
	// A message takes between latencyMin and latencyMax, as in sim.DefaultNet.
	latencyMin, latencyMax = 200 * time.Microsecond, time.Millisecond
	// lingerMax bounds the delay before a sender wakes up. Calls that arrive in the meantime are
	// batched into one message.
	lingerMax = 400 * time.Microsecond
	// windowMax is the number of unread messages at which the sender of a stream blocks.
	windowMax = 2
	// resendInterval is the retransmission interval while a link is cut, and keepaliveTimeout is the
	// time after which the connection fails.
	resendInterval, keepaliveTimeout = 40 * time.Millisecond, 3 * time.Second
)

func (a *App) latency() time.Duration { return latencyMin + a.randDuration(latencyMax-latencyMin) }

// canReach reports whether messages can pass between the application and node n. TCP needs both
// directions.
func (a *App) canReach(n world.NodeID) bool {
	return a.w.Delivers(a.node, n) && a.w.Delivers(n, a.node) && !a.w.Paused(n)
}

// pipe is one direction of a connection.
type pipe struct {
	conn   *conn
	unread []message
	// The fill function sends the stream's pending data. hasData records whether there is such
	// data, and fillScheduled whether a call to that function is scheduled.
	fill                   func()
	hasData, fillScheduled bool
}

type message struct {
	due  world.Time
	read func()
}

// notify schedules a call of fill, or defers it until the window has space.
func (p *pipe) notify() {
	if p.hasData = true; p.fillScheduled || len(p.unread) >= windowMax {
		return
	}
	p.fillScheduled = true
	p.conn.app.w.After(p.conn.app.randDuration(lingerMax), func() {
		p.hasData, p.fillScheduled = false, false
		p.fill()
	})
}

// send schedules the given function to run at the other end of the pipe, after all earlier
// messages.
func (p *pipe) send(read func()) {
	a := p.conn.app
	takes := a.latency()
	if a.shouldInject(a.cfg.Faults.SlowEvery) {
		takes += a.randDuration(a.cfg.Faults.SlowMax)
	}
	if p.unread = append(p.unread, message{a.w.Now().Add(takes), read}); len(p.unread) == 1 {
		a.w.After(takes, p.deliver)
	}
}

// deliver delivers the first unread message. Whenever the pipe is not empty, a call to deliver is
// scheduled.
func (p *pipe) deliver() {
	c, w, first := p.conn, p.conn.app.w, p.unread[0]
	if !c.app.canReach(c.node) {
		if w.Now().Sub(first.due) < keepaliveTimeout {
			w.After(resendInterval, p.deliver)
			return
		}
		c.cancel()
		c.endClient(errKeepalive)
		p.unread = nil
		return
	}
	if p.unread = p.unread[1:]; len(p.unread) > 0 {
		w.After(p.unread[0].due.Sub(w.Now()), p.deliver)
	}
	if first.read(); p.hasData {
		p.notify()
	}
}
