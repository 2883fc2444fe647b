package sim

import (
	"fmt"
	"strconv"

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
	// a link has transmitted a part of a message; such events are not traced
	kindSegment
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
