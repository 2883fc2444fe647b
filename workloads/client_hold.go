package workloads

import (
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// Hold holds back the clients of a node, for faults that need them to be silent. All clients share it. They do what
// finds a stale read: nobody asks the node until another one has taken a write; then its clients ask for that. The
// others soon give up and try again, so that the write comes as early as it can.
type Hold struct {
	// held says whether a client is held back, nil if none is.
	held func(client int) bool
	// since is when clients began to look for a write, 0 before.
	since world.Time
	// written is the key of the first one, "" before there is one.
	written string
	reads   uint64
}

const (
	// longPatience is that of clients that are held back: long enough for an answer that is seconds late.
	longPatience = 4 * time.Second
	// shortPatience is that of the others: requests to a leader that does not hear them are soon sent to its successor.
	shortPatience = 200 * time.Millisecond
	// holdLook is how often who is held back looks whether somebody has written.
	holdLook = 5 * time.Millisecond
)

// Begin makes some clients fall silent.
func (h *Hold) Begin(held func(client int) bool) { *h = Hold{held: held} }

// Follow lets them read what others write from now on.
func (h *Hold) Follow(now world.Time) { h.since = now }

// End lets all do again what they did before, and returns how often those that were held back have read.
func (h *Hold) End() (reads uint64) {
	reads = h.reads
	*h = Hold{}
	return reads
}

// wrote notes a write that was done.
func (h *Hold) wrote(client int, op *checker.Op) {
	if h == nil || h.held == nil || h.since == 0 || h.written != "" || op.Invoke < h.since || h.held(client) {
		return
	}
	compares := op.Kind == checker.CAS || op.Kind == checker.CAD
	if op.Kind.Writes() && (!compares || op.Swapped) {
		h.written = op.Key
	}
}

// isHeld does what the client has to do while it is held back, and says whether it is.
func (c *Ctx) isHeld() bool {
	h := c.Hold
	if h == nil || c.Final != nil { // a held client reads keys, which only workloads without a Final do
		return false
	}
	switch {
	case h.held == nil:
		c.timeout = 0
		return false
	case !h.held(c.ID):
		c.timeout = shortPatience
		return false
	}
	if c.timeout = longPatience; h.written == "" {
		c.Proc.Sleep(holdLook)
	} else {
		h.reads++
		c.get(h.written)
	}
	return true
}
