package simproc

import (
	"encoding/binary"
	"time"

	"ordeal/world"
)

// HoldsMax is the number of goroutines of one process that may be held at a time.
const HoldsMax = 16

// Visit is the arrival of a goroutine at a place, which is an operation of the program together with
// the calls that have led to it. Operations deep within the standard library are no places, except for
// those on files.
type Visit struct {
	// At is the time of the visit, on the clock of World.Now.
	At time.Duration
	// Point is the operation that the goroutine is about to perform.
	Point world.Point
	// Stack has the form of Delay.Stack.
	Stack []string
	// Earlier is the number of earlier visits of the place in this process.
	Earlier uint64
	// Idle is the time since the last of them, or else since the start of the process.
	Idle time.Duration
	// Goroutine numbers the goroutines of the process, from 1.
	Goroutine uint64
	// Age is the time since the goroutine's start.
	Age time.Duration
	// IsCallback is set if the standard library has started the goroutine, as for an HTTP handler.
	IsCallback bool
}

// Verdict is the response to a Visit. With the zero value, the goroutine continues, and the place is not
// reported again until the next call of Node.SetWatch.
type Verdict struct {
	// Hold, if not 0, blocks the goroutine until Node.EndHold is called with this ID.
	Hold uint64
	// Mute, if it is at least a millisecond, is the time after which the place is reported again,
	// regardless of calls of Node.SetWatch.
	Mute time.Duration
}

// Watch selects the visits that a process reports.
type Watch struct {
	// IdleMin omits the visits that follow another one of their place within this time.
	IdleMin time.Duration
	// OnVisit is called in the middle of the process's turn, while the process waits. It may call
	// SetWatch, EndHold and Send of any node. If it is nil, nothing is reported.
	OnVisit func(Visit) Verdict
}

// SetWatch replaces the node's watch. It applies to later processes too, from their second turn.
func (n *Node) SetWatch(w Watch) {
	n.watch = w
	var isOn byte
	if w.OnVisit != nil {
		isOn = 1
	}
	n.post(kindWatch, append(encodeWords(uint64(w.IdleMin)), isOn)...)
}

// EndHold continues the goroutine that a Verdict has held, unless its process has ended.
func (n *Node) EndHold(id uint64) { n.post(kindEndHold, encodeWords(id)...) }

// respondToVisit sends the verdict on a visit. The report and the response are:
//
//	[8] time [8] idle [8] age [8] point [8] earlier visits [8] goroutine [8] is a callback, stack
//	[8] hold [8] mute in ms
func (n *Node) respondToVisit(data []byte) {
	const words = 7
	word := func(i int) uint64 { return binary.LittleEndian.Uint64(data[8*i:]) }
	var verdict Verdict
	if n.watch.OnVisit != nil { // the process learns of a change only in its next turn
		verdict = n.watch.OnVisit(Visit{
			At:         time.Duration(int64(word(0)) - epoch),
			Idle:       time.Duration(word(1)),
			Age:        time.Duration(word(2)),
			Point:      world.Point(word(3)),
			Earlier:    word(4),
			Goroutine:  word(5),
			IsCallback: word(6) != 0,
			Stack:      splitNames(string(data[8*words:])),
		})
	}
	response := encodeWords(verdict.Hold, uint64(verdict.Mute.Milliseconds()))
	_, _ = n.run.to.Write(response) // finishTurn detects an exited process
}
