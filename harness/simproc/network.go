package simproc

import (
	"encoding/binary"
	"time"

	"ordeal/world"
)

// resendMax is how long a sender of TCP takes at most to send again what was lost on a link that is good again.
const resendMax = int64(200 * time.Millisecond)

type path struct{ from, to *Node }

// link is the state of a path that is not only good.
type link struct {
	world.Link
	// held is what waits for the end of a cut.
	held []packet
	// last is when the newest packet of a stream arrives: streams keep their order.
	last int64
}

func (w *World) link(from, to *Node) *link {
	l := w.links[path{from, to}]
	if l == nil {
		l = &link{}
		w.links[path{from, to}] = l
	}
	return l
}

// SetLink sets how packets pass from now on. A healthy link takes 1 to 2 ms. A stream that loses a
// packet waits for its retransmission.
func (w *World) SetLink(from, to *Node, how world.Link) {
	l := w.link(from, to)
	if l.Link == how {
		return
	}
	w.say("link from %s to %s: %+v", from.name, to.name, how)
	l.Link = how
	if held := l.held; !how.Cut && len(held) > 0 {
		l.held = nil
		again := w.now + w.rng.Int64N(resendMax)
		for _, p := range held {
			w.carry(l, p, again)
		}
	}
}

// PacketCounts counts what was done to packets so far.
func (w *World) PacketCounts() world.LinkEffects { return w.counts }

// send takes a packet from a process.
func (w *World) send(from *Node, b []byte) {
	ip := [4]byte(b[atIP:])
	at := int64(binary.LittleEndian.Uint64(b[atTime:]))
	if b[atKind] == kindLost {
		from.lost = int(binary.LittleEndian.Uint64(b[headerSize:]))
		return
	}
	w.sent++
	p := packet{no: w.sent, from: from, to: from, b: b}
	if ip == hostIP {
		p.at, p.to = at+latencyMin, nil
		w.queue.Push(p.at, p.no, p)
		return
	}
	if ip[0] != 127 && ip != from.ip {
		if p.to = w.byIP[ip]; p.to == nil {
			return // nobody is there
		}
		copy(b[atIP:], from.ip[:])
	}
	w.carry(w.link(from, p.to), p, at)
}

// carry lets a packet arrive that leaves at a time, as the link allows.
func (w *World) carry(l *link, p packet, at int64) {
	stream := p.kind() != kindDatagram
	switch {
	case l.Cut:
		if w.counts.Cut++; stream {
			l.held = append(l.held, p)
		}
		return
	case l.Loss > 0 && w.rng.Uint64N(100) < l.Loss:
		if w.counts.Lost++; !stream {
			return
		}
		at += resendMax
	}
	if l.Reorder > 0 && w.rng.Uint64N(100) < l.Reorder {
		w.counts.Reordered++
		at += 2 * jitterMax
	}
	if l.Latency > 0 {
		w.counts.Late++
		at += int64(l.Latency)
	}
	if l.Delay > 0 {
		w.counts.Delayed++
		at += w.rng.Int64N(int64(l.Delay))
	}
	p.at = at + latencyMin + w.rng.Int64N(jitterMax)
	if stream {
		p.at = max(p.at, l.last+1)
		l.last = p.at
	} else if l.Duplicate > 0 && w.rng.Uint64N(100) < l.Duplicate {
		w.counts.Duplicated++
		again := p
		again.at += w.rng.Int64N(jitterMax)
		again.b = append([]byte(nil), p.b...)
		w.queue.Push(again.at, again.no, again)
	}
	w.queue.Push(p.at, p.no, p)
}

// deliver puts a packet that arrives into the next turn of its receiver.
func (w *World) deliver(p packet) {
	to := p.to
	switch {
	case to == nil:
		w.answer(p)
	case to.run != nil:
		binary.LittleEndian.PutUint64(p.b[atTime:], uint64(p.at))
		to.inbox = append(to.inbox, p.b)
	case to.off:
		if p.kind() == kindConnect { // who connects tries again until somebody answers
			to.calls = append(to.calls, p)
		}
	case p.from.run != nil && p.kind() != kindReset && p.kind() != kindGone && p.kind() != kindDatagram:
		refusal := newPacket(kindReset, w.now, p.from.ip)
		refusal[atSide] = p.b[atSide] ^ 1
		copy(refusal[atConn:], p.b[atConn:atIP])
		w.send(to, refusal)
	}
}

// answer has a request served that a process sent to the host.
func (w *World) answer(p packet) {
	if w.serve != nil && p.kind() == kindDatagram && p.from.run != nil {
		w.serve(p.from, int(binary.LittleEndian.Uint16(p.b[atFrom:])), p.b[headerSize:])
	}
}

// Tell sends a datagram from HostAddr to a port of the node's process. It arrives in the next turn.
func (n *Node) Tell(port int, data []byte) {
	if n.run == nil {
		return
	}
	b := newPacket(kindDatagram, n.w.now, hostIP, data...)
	binary.LittleEndian.PutUint16(b[atPort:], uint16(port))
	binary.LittleEndian.PutUint16(b[atFrom:], hostPort)
	n.inbox = append(n.inbox, b)
}
