package sim

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"ordeal/world"
)

// Kind is the type of a trace event.
type Kind uint8

// Event kinds. By default, Ref of a TraceEvent is the call or token and Hash is the hash of the
// payload. The comments note the exceptions.
const (
	KindMessage Kind = iota + 1 // a one-way message reached an inbox
	KindRequest                 // a request reached an inbox
	KindReply                   // a reply reached its caller
	KindRefused                 // a call was refused because the callee was down
	KindReset                   // a call was reset because the callee crashed
	KindTimer                   // a timer reached an inbox
	// an actor stepped: Len events; Ref = disk position after it; Hash = counts of effects
	KindTurn
	// an fsync completed: Ref = durable position, Len = barriers completed
	KindSync
	KindSynced   // a barrier reached an inbox
	KindStart    // a proc started: Ref = proc
	KindWake     // a proc's sleep ended: Ref = proc
	KindTimeout  // a call timed out: Ref = call
	KindCallback // a callback of World.After ran
	KindLost     // the network lost a message
	KindCutDrop  // a cut link dropped a message
	// a message arrived for an actor that is not running, or for an earlier incarnation
	KindVanished
	KindBoot   // a node booted: Ref = incarnation
	KindCrash  // a node went down: Ref = commits kept, Len = commits lost, Hash = 1 if torn
	KindCut    // From.Node to Node was cut
	KindHeal   // one or all cuts were removed
	KindNet    // the network configuration or a link fault changed
	KindPause  // a node was paused
	KindResume // a node resumed: Len = queued events
	KindDisk   // a disk fault was injected or healed
	// a clock jumped by Ref, or changed its drift to Hash parts per million
	KindClock
	// a link has transmitted a part of a message, or its timer has fired
	kindUntraced
)

var kindNames = [...]string{
	KindMessage:  "message",
	KindRequest:  "request",
	KindReply:    "reply",
	KindRefused:  "refused",
	KindReset:    "reset",
	KindTimer:    "timer",
	KindTurn:     "turn",
	KindSync:     "sync",
	KindSynced:   "synced",
	KindStart:    "start",
	KindWake:     "wake",
	KindTimeout:  "timeout",
	KindCallback: "callback",
	KindLost:     "lost",
	KindCutDrop:  "cutdrop",
	KindVanished: "vanished",
	KindBoot:     "boot",
	KindCrash:    "crash",
	KindCut:      "cut",
	KindHeal:     "heal",
	KindNet:      "net",
	KindPause:    "pause",
	KindResume:   "resume",
	KindDisk:     "disk",
	KindClock:    "clock",
}

// String returns the kind's name.
func (k Kind) String() string {
	if k == 0 || int(k) >= len(kindNames) {
		return "kind" + strconv.Itoa(int(k))
	}
	return kindNames[k]
}

// TraceEvent is one entry of the trace.
type TraceEvent struct {
	// N is the event's sequence number, starting at 1.
	N uint64
	// Time is the world's virtual time.
	Time world.Time
	Kind Kind
	// Node is the node of the event's target.
	Node world.NodeID
	// Actor is the target's actor number.
	Actor uint16
	// From is the sender, if any.
	From world.Addr
	// Ref is a call or token. For this field and the next two, see the kinds for exceptions.
	Ref uint64
	// Len is the length of the payload.
	Len int
	// Hash is the xxhash64 of the payload.
	Hash uint64
}

// String formats the event as one line without a trailing newline.
func (e TraceEvent) String() string {
	return fmt.Sprintf("%d %d %s %s from=%s ref=%d len=%d hash=%x",
		e.N, e.Time, e.Kind, world.Addr{Node: e.Node, Actor: e.Actor}, e.From, e.Ref, e.Len, e.Hash)
}

// dumpEvents is the number of recent events that DumpState shows.
const dumpEvents = 32

// tracer hashes all events and retains the most recent ones.
type tracer struct {
	// n is the number of events so far.
	n      uint64
	digest *xxhash.Digest
	record [64]byte // two blocks of the digest, reused for every event
	// last holds event N at index N % dumpEvents.
	last [dumpEvents]TraceEvent
	// onEvent is Config.OnEvent.
	onEvent func(TraceEvent)
}

func newTracer(onEvent func(TraceEvent)) tracer {
	return tracer{digest: xxhash.New(), onEvent: onEvent}
}

// add numbers e and appends it to the trace.
func (t *tracer) add(e TraceEvent) {
	t.n++
	e.N = t.n

	// The layout is part of every trace hash. Bytes 22 and 23 are padding, and stay zero.
	b := t.record[:]
	binary.LittleEndian.PutUint64(b[0:], e.N)
	binary.LittleEndian.PutUint64(b[8:], uint64(e.Time))
	binary.LittleEndian.PutUint16(b[16:], uint16(e.Kind))
	binary.LittleEndian.PutUint16(b[18:], e.Actor)
	binary.LittleEndian.PutUint16(b[20:], e.From.Actor)
	binary.LittleEndian.PutUint64(b[24:], uint64(e.Node))
	binary.LittleEndian.PutUint64(b[32:], uint64(e.From.Node))
	binary.LittleEndian.PutUint64(b[40:], e.Ref)
	binary.LittleEndian.PutUint64(b[48:], uint64(e.Len))
	binary.LittleEndian.PutUint64(b[56:], e.Hash)
	t.digest.Write(b)

	t.last[e.N%dumpEvents] = e
	if t.onEvent != nil {
		t.onEvent(e)
	}
}

// Events returns the number of events in the trace.
func (w *World) Events() uint64 { return w.tracer.n }

// TraceHash returns the hash of all events so far. Identical runs have equal hashes.
func (w *World) TraceHash() uint64 { return w.tracer.digest.Sum64() }

// DumpState describes what the world was doing, including the last events of the trace. Use it to
// report a panic that propagated out of Run.
func (w *World) DumpState() string {
	text := "simulated world at " + w.now.String()
	switch {
	case w.stepping != nil:
		text += ", in a step or the boot of " + world.Addr{Node: w.stepping.id, Actor: w.steppingActor}.String()
	case w.current != nil:
		text += ", in proc " + w.current.String()
	}
	text += "; the last events:\n"
	first := w.tracer.n - min(w.tracer.n, dumpEvents) + 1
	for n := first; n <= w.tracer.n; n++ {
		text += fmt.Sprintf("  %s\n", w.tracer.last[n%dumpEvents])
	}
	return text
}

// trace records the outcome of an event that is no longer in the queue.
func (w *World) trace(kind Kind, ev *event, hash uint64) {
	if w.inspector != nil && ev.src != nil {
		w.inspectEnd(kind, ev)
	}
	w.tracer.add(TraceEvent{
		Time:  w.now,
		Kind:  kind,
		Node:  ev.to.id,
		Actor: ev.actor,
		From:  ev.from,
		Ref:   ev.ref,
		Len:   len(ev.payload),
		Hash:  hash,
	})
}

// TraceDelivery records a packet that the caller has delivered by itself, to or from an actor that it
// steps without the world. The trace and the inspector see it arrive now. kind is KindMessage,
// KindRequest or KindReply.
func (w *World) TraceDelivery(kind Kind, from, to world.NodeID, call world.CallID, payload []byte) {
	if w.inspector != nil {
		packet := world.Packet{At: w.now, From: from, To: to, Kind: packetKinds[kind], Payload: payload}
		w.inspector.Running(to)
		w.inspector.Ended(Journey{Packet: packet, Call: call})
	}
	w.tracer.add(TraceEvent{
		Time: w.now,
		Kind: kind,
		Node: to,
		From: world.Addr{Node: from},
		Ref:  uint64(call),
		Len:  len(payload),
		Hash: xxhash.Sum64(payload),
	})
}
