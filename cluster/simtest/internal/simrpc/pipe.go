package simrpc

import (
	"time"

	"ordeal/world"
)

const (
	// latencyMin is the least time that a message takes, as in sim.DefaultNet.
	latencyMin = 200 * time.Microsecond
	// latencyMax is the most time that a message takes without a fault, as in sim.DefaultNet.
	latencyMax = time.Millisecond
	// lingerMax bounds the delay before a sender wakes up. Calls that arrive in the meantime are
	// batched into one message.
	lingerMax = 400 * time.Microsecond
	// windowMax is the number of unread messages at which the sender of a stream blocks.
	windowMax = 2
	// resendInterval is the retransmission interval while a link is cut.
	resendInterval = 40 * time.Millisecond
	// keepaliveTimeout is how long a message may be overdue before the connection fails.
	keepaliveTimeout = 3 * time.Second
)

// latency returns the random travel time of one message.
func (a *App) latency() time.Duration { return latencyMin + a.randDuration(latencyMax-latencyMin) }

// canReach reports whether messages can pass between the application and node n. TCP needs both
// directions.
func (a *App) canReach(n world.NodeID) bool {
	return a.w.Delivers(a.node, n) && a.w.Delivers(n, a.node) && !a.w.Paused(n)
}

// pipe is one direction of a connection.
type pipe struct {
	conn *conn
	// unread holds the messages in flight, oldest first.
	unread []message
	// fill sends the stream's pending data.
	fill func()
	// hasData is true if there is such data.
	hasData bool
	// fillScheduled is true if a call of fill is scheduled.
	fillScheduled bool
}

// message is a message in flight.
type message struct {
	// due is the earliest time of arrival. An earlier message or a cut link can delay it.
	due world.Time
	// read runs at the receiver on arrival.
	read func()
}

// notify schedules a call of fill, or defers it until the window has space.
func (p *pipe) notify() {
	p.hasData = true
	if p.fillScheduled || len(p.unread) >= windowMax {
		return
	}
	p.fillScheduled = true
	a := p.conn.app
	linger := a.randDuration(lingerMax)
	a.w.After(linger, func() {
		p.hasData = false
		p.fillScheduled = false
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
	p.unread = append(p.unread, message{due: a.w.Now().Add(takes), read: read})
	if len(p.unread) == 1 {
		a.w.After(takes, p.deliver)
	}
}

// deliver delivers the first unread message. Whenever the pipe is not empty, a call to deliver is
// scheduled.
func (p *pipe) deliver() {
	c := p.conn
	w := c.app.w
	first := p.unread[0]
	if !c.app.canReach(c.node) {
		if w.Now().Sub(first.due) < keepaliveTimeout {
			w.After(resendInterval, p.deliver)
			return
		}
		// Neither end can notify the other, so both give up on their own.
		c.cancel()
		c.endClient(errKeepalive)
		p.unread = nil
		return
	}

	p.unread = p.unread[1:]
	if len(p.unread) > 0 {
		w.After(p.unread[0].due.Sub(w.Now()), p.deliver)
	}
	first.read()
	if p.hasData { // the window may have space now
		p.notify()
	}
}
