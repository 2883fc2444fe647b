package simproc

import (
	"encoding/binary"
	"time"

	"ordeal/world"
)

// Delay is a period in which one goroutine of a process does not run, because the simulation has
// paused it or because it waits for the disk.
type Delay struct {
	// At is the start of the delay, on the clock of World.Now.
	At time.Duration
	// Length is 0 for a file operation other than a sync, which takes no time.
	Length time.Duration
	// Point is the operation that follows the delay.
	Point world.Point
	// Chosen is set if Node.SetPauses has caused the delay.
	Chosen bool
	// stack holds the names of the functions, each followed by a zero byte.
	stack string
}

// Stack returns the functions of the goroutine, innermost first, in the form of world.Site.Function.
// It omits the standard library.
func (d Delay) Stack() []string { return splitNames(d.stack) }

// noteDelay passes the report of a delay to Command.OnDelay. Its data is:
//
//	[8] time [8] length in ns [8] point [8] chosen, stack
func (n *Node) noteDelay(data []byte) {
	if n.command.OnDelay == nil {
		return
	}
	const words = 4
	word := func(i int) int64 { return int64(binary.LittleEndian.Uint64(data[8*i:])) }
	n.command.OnDelay(Delay{
		At:     time.Duration(word(0) - epoch),
		Length: time.Duration(word(1)),
		Point:  world.Point(word(2)),
		Chosen: word(3) != 0,
		stack:  string(data[8*words:]),
	})
}

// SetPauses replaces the pauses of the node's goroutines. They apply to later processes too, from
// their second turn.
func (n *Node) SetPauses(pauses []world.GoroutinePause) {
	n.pauses = pauses
	// Each pause is: [1] point [8] odds [8] length in ns, function, caller. Both names end in a zero byte.
	var data []byte
	for _, p := range pauses {
		data = append(data, byte(p.Point))
		data = append(data, encodeWords(max(p.Odds, 1), uint64(p.Length))...)
		data = append(data, p.Function+"\x00"+p.Caller+"\x00"...)
	}
	n.post(kindPauses, data...)
}

// Time returns the time on the clock of World.Now at which a process's monotonic or unadjusted wall
// clock shows t.
func Time(t time.Time) time.Duration { return time.Duration(t.UnixNano() - epoch) }
