package simproc

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/world"
)

// retransmitDelayMax is the maximum delay of a TCP retransmission after a link heals.
const retransmitDelayMax = int64(200 * time.Millisecond)

// loopbackNet is the first byte of every loopback address.
const loopbackNet = 127

// path identifies one direction between two sites; see Node.ShareLinks.
type path struct{ from, to *Node }

// link is the state of a path.
type link struct {
	world.Link
	// counts holds the result of PacketCounts.
	counts world.LinkEffects
	// held buffers stream packets while the link is cut.
	held []packet
	// progress counts the packets with data since the link got its Interruption.
	progress world.InterruptionProgress
	// interrupted is the stream that the Interruption has chosen, or zero.
	interrupted streamID
	// late buffers that stream's packets.
	late []packet
	// underway is the number of those that had left before the link's cut, which cannot stop them.
	underway int
	// last holds the arrival time of the newest packet of each stream, which keeps the stream in
	// order. It is cleared whenever no packet is in flight.
	last map[streamID]int64
	// latest is the maximum of all arrival times.
	latest int64
	// barrier is the arrival time of the newest kindGone packet.
	barrier int64
}

// order returns the arrival time of a stream packet: p.at, unless it would overtake a packet of its
// stream. A kindGone packet belongs to all streams. It must follow the data of the process that has
// ended, and must not reset the connections of the next one.
func (l *link) order(p packet, now int64) int64 {
	if l.latest < now {
		clear(l.last)
	}
	at := max(p.at, l.last[p.stream()]+1, l.barrier+1)
	if p.kind() == kindGone {
		at = max(at, l.latest+1)
		l.barrier = at
	}
	l.last[p.stream()] = at
	l.latest = max(l.latest, at)
	return at
}

// link returns the state of the path between the sites of two nodes. A new link is healthy.
func (w *World) link(from, to *Node) *link {
	p := path{from: from.site, to: to.site}
	l := w.links[p]
	if l == nil {
		l = &link{last: map[streamID]int64{}}
		w.links[p] = l
	}
	return l
}

// SetLink sets the behavior of a directed link. A healthy link adds up to 1 ms to Config.Latency. A
// stream that loses a packet waits for its retransmission.
func (w *World) SetLink(from, to *Node, state world.Link) {
	l := w.link(from, to)
	if l.Link == state {
		return
	}
	w.logEvent("link from %s to %s: %+v", from.name, to.name, state)
	if !l.Cut {
		l.underway = len(l.late)
	}
	if state.Interruption != l.Interruption {
		w.endInterruption(l)
	}
	l.Link = state
	w.reportSilence()
	// When a cut ends, TCP retransmits what the link has held back.
	if !state.Cut && len(l.held) > 0 {
		held := l.held
		l.held = nil
		if w.cfg.CutsReset {
			w.send(from, newPacket(kindGone, w.now, to.ip))
		}
		retransmitAt := map[streamID]int64{} // each connection has its own timer
		for _, p := range held {
			if retransmitAt[p.stream()] == 0 {
				retransmitAt[p.stream()] = w.now + xrand.Between[int64](w.rng, 0, retransmitDelayMax)
			}
			w.scheduleArrival(l, p, retransmitAt[p.stream()])
		}
	}
}

// reportSilence sends each process the machines from which it can get no response, if they have changed:
// those without power, and those to or from which the link is cut. The process runs TCP's timers only
// for these machines, so a healthy connection costs no turns. The data is the last byte of each address.
func (w *World) reportSilence() {
	for _, n := range w.nodes {
		var silent []byte
		for _, o := range w.nodes {
			if n.run != nil && (o.poweredOff || w.link(n, o).Cut || w.link(o, n).Cut) {
				silent = append(silent, o.ip[3])
			}
		}
		if !bytes.Equal(silent, n.silent) {
			n.silent = silent
			n.post(kindSilent, silent...)
		}
	}
}

// endInterruption releases the packets that a link's Interruption has held back.
func (w *World) endInterruption(l *link) {
	for _, p := range l.late[:l.underway] {
		w.transmit(l, p, w.now)
	}
	for _, p := range l.late[l.underway:] {
		w.scheduleArrival(l, p, w.now)
	}
	l.progress, l.interrupted = world.InterruptionProgress{}, streamID{}
	l.late, l.underway = nil, 0
}

// PacketCounts returns the cumulative effects of the faults of a link.
func (w *World) PacketCounts(from, to *Node) world.LinkEffects { return w.link(from, to).counts }

// send routes a packet from a process. The packet keeps b. The reports of the process itself,
// such as that of a power loss, are addressed to the world, and only update the node.
func (w *World) send(from *Node, b []byte) {
	ip := [4]byte(b[offsetIP:])
	at := int64(binary.LittleEndian.Uint64(b[offsetTime:]))
	switch data := b[headerSize:]; b[offsetKind] {
	case kindLost:
		from.lost = int(binary.LittleEndian.Uint64(data))
		from.lostPaths = string(data[8:])
		return
	case kindFailed:
		from.noteFileError(string(data))
		return
	case kindAffected:
		from.affectedCalls++
		return
	case kindSyncsOK:
		from.disk.Fails = from.disk.KeepsFailing
		return
	case kindTrapped:
		from.trapped = string(data)
		return
	case kindHeld:
		from.noteHold(string(data))
		return
	case kindUsage:
		from.noteUsage(data)
		return
	}

	// The packet returns to its own node, unless the address is that of the host or another node.
	w.sent++
	p := packet{seq: w.sent, from: from, to: from, b: b}
	if ip == hostIP {
		p.at = at // served before the next turn
		p.to = nil
		w.queue.Push(p.at, p.seq, p)
		return
	}
	if ip[0] != loopbackNet && ip != from.ip {
		p.to = w.byIP[ip]
		if p.to == nil {
			return // unknown destination
		}
		// The receiver sees the source address in place of the destination.
		copy(b[offsetIP:], from.ip[:])
	}
	if p.kind() == kindConnect {
		w.dialed[p.stream().connection] = world.Ports{
			From: binary.LittleEndian.Uint16(b[offsetSourcePort:]),
			To:   binary.LittleEndian.Uint16(b[offsetPort:]),
		}
	}
	if w.cfg.Tap != nil {
		w.tapSent(p, at)
	}
	if l := w.link(from, p.to); l.Interruption.Segment == 0 || !w.interrupt(l, p) {
		w.scheduleArrival(l, p, at)
	}
}

// interrupt applies a link's Interruption to a packet, and reports whether it has consumed the packet.
func (w *World) interrupt(l *link, p packet) (consumed bool) {
	if p.kind() == kindData && l.progress.Count(l.Interruption, p.stream().connection, len(p.b)) {
		l.interrupted = p.stream()
		l.counts.Interrupted++
		l.counts.LastInterrupted = w.portsOf(p.stream())
	}
	hasStream := p.kind() != kindDatagram && p.kind() != kindGone
	if !hasStream || l.interrupted == (streamID{}) || p.stream() != l.interrupted {
		return false
	}
	if !l.Interruption.Reset {
		l.late = append(l.late, p)
		return true
	}
	// Both ends see a reset in place of the data.
	reset := newPacket(kindReset, w.now, p.from.ip)
	reset[offsetSide] = p.b[offsetSide]
	copy(reset[offsetConn:], p.b[offsetConn:offsetIP])
	w.scheduleArrival(l, packet{seq: p.seq, from: p.from, to: p.to, b: reset}, w.now)
	if p.kind() == kindData {
		w.refuse(p)
	}
	return true
}

// portsOf returns the ports of a stream.
func (w *World) portsOf(s streamID) world.Ports {
	ports := w.dialed[s.connection]
	if isToDialer := s.side == 0; isToDialer {
		ports.From, ports.To = ports.To, ports.From
	}
	return ports
}

// refuse resets the connection of a packet at its sender, or reports that a datagram's port is closed.
func (w *World) refuse(p packet) {
	if p.kind() == kindDatagram {
		refusal := newPacket(kindDatagram, w.now, p.from.ip)
		refusal[offsetSide] = datagramRefusal
		copy(refusal[offsetPort:], p.b[offsetSourcePort:headerSize])
		copy(refusal[offsetSourcePort:], p.b[offsetPort:offsetSourcePort])
		w.send(p.to, refusal)
		return
	}
	// The reset names the same connection, and is addressed to its other side.
	refusal := newPacket(kindReset, w.now, p.from.ip)
	refusal[offsetSide] = p.b[offsetSide] ^ 1
	copy(refusal[offsetConn:], p.b[offsetConn:offsetIP])
	w.send(p.to, refusal)
}

// scheduleArrival schedules the arrival of a packet that is sent at the given time, applying the
// link's faults. A stream packet is never dropped, duplicated or overtaken by a later one on its
// connection; faults only delay it.
func (w *World) scheduleArrival(l *link, p packet, at int64) {
	if !l.Cut {
		w.transmit(l, p, at)
		return
	}
	l.counts.Cut++
	if p.kind() == kindReset { // its sender retransmits nothing
		l.held = slices.DeleteFunc(l.held, func(h packet) bool { return h.stream() == p.stream() })
	}
	if p.kind() != kindDatagram {
		l.held = append(l.held, p)
	}
}

// transmit is scheduleArrival for a packet that no cut stops.
func (w *World) transmit(l *link, p packet, at int64) {
	stream := p.kind() != kindDatagram
	if w.withProbability(l.Loss) {
		l.counts.Lost++
		if !stream {
			return
		}
		at += retransmitDelayMax
	}
	if w.withProbability(l.Reorder) {
		l.counts.Reordered++
		at += 2 * jitterMax
	}
	if l.Latency > 0 {
		l.counts.Late++
		at += int64(l.Latency)
	}
	if l.Slowness > 0 {
		at += int64(world.TailDelay(l.Slowness, w.rng.Uint64()))
	}
	if l.Delay > 0 {
		l.counts.Delayed++
		limit := l.Delay
		if stream {
			limit = l.ConnectionDelay(p.stream().connection)
		}
		at += int64(xrand.Between(w.rng, 0, limit))
	}

	p.at = at + int64(w.cfg.Latency) + w.rng.Int64N(jitterMax)
	if stream {
		p.at = l.order(p, w.now)
	} else if w.withProbability(l.Duplicate) {
		l.counts.Duplicated++
		duplicate := p
		duplicate.at += w.rng.Int64N(jitterMax)
		duplicate.b = bytes.Clone(p.b) // deliver writes the arrival time into each copy
		w.queue.Push(duplicate.at, duplicate.seq, duplicate)
	}
	w.queue.Push(p.at, p.seq, p)
}

// withProbability returns true with a probability of p percent. It consumes no randomness if p is
// 0.
func (w *World) withProbability(p uint64) bool { return p > 0 && w.rng.Uint64N(100) < p }

// deliver queues an arriving packet for the receiver's next turn.
func (w *World) deliver(p packet) {
	to := p.to
	switch {
	case to == nil:
		w.serveHost(p)
	case to.run != nil:
		binary.LittleEndian.PutUint64(p.b[offsetTime:], uint64(p.at))
		to.inbox = append(to.inbox, p.b)
		if w.cfg.Tap != nil {
			w.cfg.Tap.Arrived(p.seq, time.Duration(p.at-epoch))
		}
	case to.poweredOff:
		if p.kind() == kindConnect { // the dialer retries until the node has power
			to.pendingConnects = append(to.pendingConnects, p)
		}
	case p.from.run != nil && p.provokesRefusal():
		w.refuse(p) // the machine is up without a process, so its kernel does that
	}
}

// serveHost handles a request that a process sent to the host.
func (w *World) serveHost(p packet) {
	if w.serve != nil && p.kind() == kindDatagram && p.from.run != nil {
		w.serve(p.from, int(binary.LittleEndian.Uint16(p.b[offsetSourcePort:])), p.b[headerSize:])
	}
}

// Send sends a datagram from HostAddr to a port of the node's process. It arrives in the next turn.
func (n *Node) Send(port int, data []byte) {
	if n.run == nil {
		return
	}
	b := newPacket(kindDatagram, n.w.now, hostIP, data...)
	binary.LittleEndian.PutUint16(b[offsetPort:], uint16(port))
	binary.LittleEndian.PutUint16(b[offsetSourcePort:], hostPort)
	n.inbox = append(n.inbox, b)
}
