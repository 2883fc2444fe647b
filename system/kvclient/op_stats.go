package kvclient

import "time"

// OpStats is how much an operation has asked for.
type OpStats struct {
	// Attempts is how many there were, for so many Parts, each of which goes to a region of its own.
	Attempts, Parts int
	// Timeouts is how many of them a store did not answer in time.
	Timeouts int
	Took     time.Duration
}

// LastOpStats is about the last operation, which has ended just now.
func (c *Client) LastOpStats() OpStats {
	o := c.last
	if o == nil {
		return OpStats{}
	}
	return OpStats{Attempts: o.attempts, Parts: o.parts, Timeouts: o.timeouts, Took: c.p.Now().Sub(o.start)}
}

// TriesMax is how many attempts an operation makes at most, whatever it meets: a client that is sent from one store to the
// next and back must not keep them busy. Each part may go on AtOnceMax times without a wait; then waits double up to
// BackoffMax, and half of each may be taken off.
func (o Options) TriesMax(parts int, took time.Duration) int {
	o = o.withDefaults()
	each := 1 + o.AtOnceMax
	wait := o.BackoffMin
	for ; wait < o.BackoffMax; wait *= 2 {
		each++
	}
	return parts*each + int(took/(o.BackoffMax/2)) + 1
}
