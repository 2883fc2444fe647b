package simproc

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// Nothing in this file changes a run, so a replay can use it and still have the recorded trace.

// The requests that take the place of the end of a turn. The runtime's overlay shares these values.
const (
	inspectGoroutines = 1
	inspectHold       = 2
)

// The bits of the last number in the variable SIM.
const (
	observesDelays = 1
	observesStart  = 2
)

// HeldFunction is the function that a held process calls once a debugger has released it.
const HeldFunction = "runtime.simHeldHere"

// scheduledCall is a call that World.Before has scheduled.
type scheduledCall struct {
	at int64
	f  func()
}

// Before calls f between two turns, before the first turn that reaches the given time on the clock of
// Now. f may inspect nodes, but must not change the world.
func (w *World) Before(at time.Duration, f func()) {
	w.scheduledCalls = append(w.scheduledCalls, scheduledCall{at: epoch + int64(at), f: f})
}

// runDueCalls makes the calls that are due before a turn that lasts until the given time.
func (w *World) runDueCalls(until int64) {
	isDue := func(a scheduledCall) bool { return a.at <= until }
	for _, a := range w.scheduledCalls {
		if isDue(a) {
			a.f()
		}
	}
	w.scheduledCalls = slices.DeleteFunc(w.scheduledCalls, isDue)
}

// Name returns the argument of World.AddNode.
func (n *Node) Name() string { return n.name }

// Executable returns the real path of the program of the node's latest process.
func (n *Node) Executable() string { return n.w.cfg.Mounts.Real(n.command.Path) }

// CanInspect reports whether the node has a process that is not about to exit.
func (n *Node) CanInspect() bool { return n.run != nil && n.timer != timerExiting }

// requestInspection sends a request to the process, which must be between two turns.
func (n *Node) requestInspection(kind uint64) {
	var turn [turnHeaderSize]byte
	binary.LittleEndian.PutUint64(turn[:], kind)
	_, _ = n.run.to.Write(turn[:]) // awaitInspection detects an exited process
}

// awaitInspection returns the text of the next response to an inspection.
func (n *Node) awaitInspection() (string, error) {
	var head [reportHeaderSize]byte
	text, err := n.run.readReport(head[:])
	if err != nil {
		return "", fmt.Errorf("inspect %s: its process has ended: %w", n.name, err)
	}
	return string(text), nil
}

// Goroutines returns the stacks of the blocked goroutines of the node's process, in the format of a
// panic and at most 16 MiB. Each begins with a line such as "goroutine 7 [chan send, 1500 ms]:", which
// has the simulated time for which it has waited. CanInspect must be true.
func (n *Node) Goroutines() (string, error) {
	n.requestInspection(inspectGoroutines)
	return n.awaitInspection()
}

// An Attacher starts a debugger for the held process with the given ID, and returns without waiting for
// it. The process continues once the debugger has set its variable sim.Released to true. If the debugger
// first sets sim.Origin to the result of Origin, sim.Seconds counts from that time.
type Attacher func(pid int) error

// Origin returns the value of sim.Origin for a time on the clock of World.Now.
func Origin(at time.Duration) int64 { return epoch + int64(at) }

// Hold lets a debugger attach to the node's process, and waits until the debugger has continued it. The
// process has no watchdog from then on. An error ends the simulation. CanInspect must be true.
func (n *Node) Hold(attach Attacher) {
	n.requestInspection(inspectHold)
	n.awaitDebugger(attach)
}

// awaitDebugger implements Hold for a process that is about to wait for a debugger.
func (n *Node) awaitDebugger(attach Attacher) {
	n.run.stopped.Store(true)
	_, err := n.awaitInspection()
	if err == nil {
		err = attach(n.run.pid())
	}
	if err == nil {
		_, err = n.awaitInspection()
	}
	n.w.err = cmp.Or(n.w.err, err)
}

// PacketKind is the kind of a Packet.
type PacketKind byte

// The kinds of packets that a Tap receives.
const (
	// Data carries the bytes of one write to a connection.
	Data PacketKind = kindData
	// Datagram belongs to no connection.
	Datagram PacketKind = kindDatagram
)

// Packet is a packet that a process has sent.
type Packet struct {
	// ID identifies the packet within its world.
	ID   uint64
	Kind PacketKind
	// At is the time at which it was sent, on the clock of World.Now.
	At       time.Duration
	From, To *Node
	// Connection identifies the connection within the world.
	Connection uint64
	// FromDialer is set if From has opened the connection.
	FromDialer bool
	// Data must not be modified.
	Data []byte
}

// A Tap observes the packets between nodes.
type Tap interface {
	// Sent is called for each packet. Those of one direction of a connection are in order.
	Sent(Packet)
	// Arrived is called when a packet reaches a process. That may be never, or twice for a datagram.
	Arrived(id uint64, at time.Duration)
}

// tapSent passes a packet that was sent at the given time to Config.Tap, if its kind is a PacketKind.
func (w *World) tapSent(p packet, at int64) {
	kind := PacketKind(p.kind())
	if kind != Data && (kind != Datagram || p.b[offsetSide] == datagramRefusal) {
		return
	}
	const listenerSide = 1
	w.cfg.Tap.Sent(Packet{
		ID:         p.seq,
		Kind:       kind,
		At:         time.Duration(at - epoch),
		From:       p.from,
		To:         p.to,
		Connection: p.stream().connection,
		FromDialer: p.stream().side == listenerSide,
		Data:       p.b[headerSize:],
	})
}
