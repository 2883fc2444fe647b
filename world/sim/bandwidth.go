package sim

import (
	"math"
	"time"

	"ordeal/world"
)

// A link stands for a TCP connection. It transmits one message at a time, so every byte, including
// that of a retransmission, delays all later messages on that link. The busy links of a node share
// its bandwidth equally in each direction, so a backlog on one link slows the others down, but does
// not block them. A message's latency, and any fault of the link, apply once its last byte is sent.

const (
	// segmentTime is the longest time for which a link keeps its rate. It then recomputes its share.
	segmentTime = 5 * time.Millisecond
	// backlogBytesMax bounds the payload that waits on one link. Further messages are lost, as they
	// are when the send queue of a real connection is full.
	backlogBytesMax = 64 << 20
)

// port is the network interface of a node.
type port struct {
	// bandwidth is the rate in each direction, in bytes per second, or 0 if it is unlimited.
	bandwidth uint64
	// sending counts the node's outgoing links that have a backlog.
	sending uint64
	// receiving counts the node's incoming links that have a backlog.
	receiving uint64
}

// backlog holds the messages of a link that are not yet transmitted completely.
type backlog struct {
	// events[head:] are the messages, oldest first.
	events []event
	head   int
	// bytes is the total size of their payloads.
	bytes int
	// remaining is the number of bytes of the first message that no segment has covered yet.
	remaining float64
	// endSegment is the callback for the end of a segment. It is allocated once.
	endSegment func()
}

func (b *backlog) isEmpty() bool { return b.head == len(b.events) }

// pop removes and returns the oldest message.
func (b *backlog) pop() event {
	ev := b.events[b.head]
	b.head++
	b.bytes -= len(ev.payload)
	if 2*b.head >= len(b.events) {
		n := copy(b.events, b.events[b.head:])
		clear(b.events[n:])
		b.events = b.events[:n]
		b.head = 0
	}
	return ev
}

// SetBandwidth replaces Config.Bandwidth for one node: the node can send bytesPerSecond, and receive
// as much. 0 means no limit. The setting persists across crashes, and applies to messages that are
// already waiting.
func (w *World) SetBandwidth(id world.NodeID, bytesPerSecond uint64) {
	w.mustNotStep("SetBandwidth")
	n := w.node(id)
	n.port.bandwidth = bytesPerSecond
	w.traceNet(n)
}

// enqueue transmits ev on l after the messages that are already waiting.
func (w *World) enqueue(l *link, ev *event) {
	b := &l.backlog
	idle := b.isEmpty()
	switch {
	case idle && ev.src.port.bandwidth == 0 && ev.to.port.bandwidth == 0:
		w.propagate(l, ev)
		return
	case !idle && b.bytes+len(ev.payload) > backlogBytesMax:
		w.trace(KindLost, ev, 0)
		return
	}

	b.events = append(b.events, *ev)
	b.bytes += len(ev.payload)
	if !idle {
		return
	}
	if b.endSegment == nil {
		b.endSegment = func() { w.endSegment(l) }
	}
	ev.src.port.sending++
	ev.to.port.receiving++
	b.remaining = float64(len(ev.payload))
	w.startSegment(b)
}

// startSegment transmits the next part of the first message, at the link's current share of both
// ports.
func (w *World) startSegment(b *backlog) {
	ev := &b.events[b.head]
	rate := min(ev.src.port.share(ev.src.port.sending), ev.to.port.share(ev.to.port.receiving))
	duration := segmentTime
	if seconds := b.remaining / rate; seconds <= segmentTime.Seconds() {
		duration = time.Duration(seconds * float64(time.Second))
		b.remaining = 0
	} else {
		// The conversion prevents a fused operation, whose rounding depends on the processor.
		b.remaining -= float64(rate * segmentTime.Seconds())
	}
	w.queue.push(w.timeAfter(duration), &event{kind: kindUntraced, fn: b.endSegment})
}

// endSegment passes on the first message of l if it is complete, and starts the next segment.
func (w *World) endSegment(l *link) {
	b := &l.backlog
	if b.remaining <= 0 {
		ev := b.pop()
		w.propagate(l, &ev)
		if b.isEmpty() {
			ev.src.port.sending--
			ev.to.port.receiving--
			return
		}
		b.remaining = float64(len(b.events[b.head].payload))
	}
	w.startSegment(b)
}

// share returns the rate of each of n busy links, in bytes per second.
func (p *port) share(n uint64) float64 {
	if p.bandwidth == 0 {
		return math.Inf(1)
	}
	return float64(p.bandwidth) / float64(n)
}
