package sim

import (
	"ordeal/world"
	"ordeal/world/pacing"
)

// hold holds the messages that a link has not sent yet; see package pacing. They are in the sender's
// memory, so a crash loses them and a pause delays them.
type hold struct {
	pacing pacing.Link
	events []event
	// bytes is the total size of their payloads.
	bytes int
}

// pace transmits a one-way message, or holds it as its slack allows.
func (w *World) pace(ev *event, slack world.Slack) {
	from, h := ev.src, &w.link(ev.src, ev.to).hold
	ev.sharesPacket = len(h.events) > 0
	h.events = append(h.events, *ev)
	h.bytes += len(ev.payload)
	switch sendNow, startTimer := h.pacing.Admit(slack, h.bytes); {
	case sendNow || ev.to == from:
		w.flush(h)
	case startTimer:
		fire := func() { w.release(from, h, true /* isTimeout */) }
		w.queue.push(w.timeAfter(pacing.HoldMax), &event{kind: kindUntraced, fn: fire})
	}
}

// release is called when a message has arrived from the destination of a link of n, or the link's timer
// has fired.
func (w *World) release(n *node, h *hold, isTimeout bool) {
	if n.paused {
		n.deferred = append(n.deferred, func() { w.release(n, h, isTimeout) })
	} else if h.pacing.Release(isTimeout) {
		w.flush(h)
	}
}

// flush transmits the held messages.
func (w *World) flush(h *hold) {
	for i := range h.events {
		w.transmit(&h.events[i])
	}
	clear(h.events)
	h.events, h.bytes = h.events[:0], 0
}
