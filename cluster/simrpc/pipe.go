package simrpc

import (
	"time"

	"ordeal/world"
)

const (
	// A message takes from latencyMin to latencyMax, as in sim.DefaultNet.
	latencyMin, latencyMax = 200 * time.Microsecond, time.Millisecond
	// lingerMax is how long a sender may take to wake up. What comes meanwhile shares its message.
	lingerMax = 400 * time.Microsecond
	// windowMax is how many messages may be unread before the sender of a stream waits.
	windowMax = 2
	// resendEvery is how often a message tries to pass a cut, and silenceMax for how long.
	resendEvery, silenceMax = 40 * time.Millisecond, 3 * time.Second
)

func (a *App) latency() time.Duration { return latencyMin + a.upTo(latencyMax-latencyMin) }

// reaches says whether messages pass between the application and a node. TCP needs both directions.
func (a *App) reaches(n world.NodeID) bool {
	return a.w.Delivers(a.node, n) && a.w.Delivers(n, a.node) && !a.w.Paused(n)
}

// pipe is one direction of a connection.
type pipe struct {
	conn   *conn
	unread []message
	// fill sends what the stream has to send. wanted says that there is something, planned that fill is about to be called.
	fill            func()
	wanted, planned bool
}

type message struct {
	due  world.Time
	read func()
}

// notify has fill called soon, or when the reader has made room.
func (p *pipe) notify() {
	if p.wanted = true; p.planned || len(p.unread) >= windowMax {
		return
	}
	p.planned = true
	p.conn.app.w.After(p.conn.app.upTo(lingerMax), func() {
		p.wanted, p.planned = false, false
		p.fill()
	})
}

// send has read called at the other end, after all that was sent before.
func (p *pipe) send(read func()) {
	a := p.conn.app
	takes := a.latency()
	if a.strikes(a.cfg.Faults.SlowEvery) {
		takes += a.upTo(a.cfg.Faults.SlowMax)
	}
	if p.unread = append(p.unread, message{a.w.Now().Add(takes), read}); len(p.unread) == 1 {
		a.w.After(takes, p.deliver)
	}
}

// deliver has the first message read. It is planned whenever there is one.
func (p *pipe) deliver() {
	c, w, first := p.conn, p.conn.app.w, p.unread[0]
	if !c.app.reaches(c.node) {
		if w.Now().Sub(first.due) < silenceMax {
			w.After(resendEvery, p.deliver)
			return
		}
		c.cancel()
		c.endClient(errSilent)
		p.unread = nil
		return
	}
	if p.unread = p.unread[1:]; len(p.unread) > 0 {
		w.After(p.unread[0].due.Sub(w.Now()), p.deliver)
	}
	if first.read(); p.wanted {
		p.notify()
	}
}
