package workloads

import (
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// Hold pauses the clients of a node, for faults that need the node to receive no requests. All
// clients share one Hold. It is designed to expose stale reads: no client contacts the node until
// another node has accepted a write, and then the held clients read that key. The other writers use
// a short timeout, so that the write happens as early as possible.
type Hold struct {
	// isHeld reports whether a client is held. It is nil if no client is held.
	isHeld func(client int) bool
	// since is the time from which writes are tracked, or 0 before Follow.
	since world.Time
	// written is the key of the first tracked write, or "" if there is none yet.
	written string
	// reads counts the reads of the held clients since Begin.
	reads uint64
}

const (
	// heldTimeout is the request timeout of held clients. It allows for a response that is seconds
	// late.
	heldTimeout = 4 * time.Second
	// unheldTimeout is the request timeout of the other clients, which makes them move on quickly
	// from an unreachable leader to its successor.
	unheldTimeout = 200 * time.Millisecond
	// holdPollInterval is the interval at which held clients poll for a write.
	holdPollInterval = 5 * time.Millisecond
	// otherHoldPollInterval is the interval at which clients poll for the end of Ctx.OtherHold.
	otherHoldPollInterval = 50 * time.Millisecond
)

// Begin pauses the clients for which held returns true.
func (h *Hold) Begin(held func(client int) bool) { *h = Hold{isHeld: held} }

// Follow makes the held clients read the first key that another client writes from now on.
func (h *Hold) Follow(now world.Time) { h.since = now }

// End releases all clients and returns the number of reads that the held clients made.
func (h *Hold) End() (reads uint64) {
	reads = h.reads
	*h = Hold{}
	return reads
}

func (h *Hold) holds(client int) bool { return h != nil && h.isHeld != nil && h.isHeld(client) }

// recordWrite records an acknowledged operation if it is the first tracked write.
func (h *Hold) recordWrite(client int, op *checker.Op) {
	if h == nil || h.isHeld == nil {
		return
	}
	tracked := h.since != 0 && op.Invoke >= h.since
	if !tracked || h.written != "" || h.isHeld(client) {
		return
	}
	if op.Kind.Writes() && !op.Refused() {
		h.written = op.Key
	}
}

// stepIfHeld reports whether the client is held, and if so performs one step of a held client.
// It also sets the client's request timeout for the current state of the Hold.
func (c *Ctx) stepIfHeld() bool {
	if c.OtherHold.holds(c.ID) {
		c.Proc.Sleep(otherHoldPollInterval)
		return true
	}
	h := c.Hold
	if h == nil || c.Final != nil {
		// A held client reads keys, which only workloads without a Final do.
		return false
	}
	switch {
	case h.isHeld == nil:
		c.timeout = 0
		return false
	case !h.isHeld(c.ID):
		c.timeout = unheldTimeout
		if c.isReadOnly() {
			c.timeout = 0 // a server may repeat a read only while its client waits
		}
		return false
	}
	c.timeout = heldTimeout
	if h.written == "" {
		c.Proc.Sleep(holdPollInterval)
	} else {
		h.reads++
		c.get(h.written)
	}
	return true
}
