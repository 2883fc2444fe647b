// Package opclock assigns the times of the operations in a history. They keep the order of each
// client even within one instant of simulated time.
package opclock

import "ordeal/world"

// Clock gives the times of a history. Simulated time stands still while a client runs, so its next
// operation begins at the instant at which the last one ended, and a checker would take the two for
// concurrent. The clock therefore puts an invocation a nanosecond after every completion that preceded it.
type Clock struct {
	// earliestInvocation and earliestReturn are the lower bounds of the next results.
	earliestInvocation, earliestReturn world.Time
}

// Invocation returns the time of an invocation that happens now.
func (c *Clock) Invocation(now world.Time) world.Time {
	c.earliestReturn = max(now, c.earliestInvocation)
	return c.earliestReturn
}

// Completion returns the time of a completion that happens now.
func (c *Clock) Completion(now world.Time) world.Time {
	at := max(now, c.earliestReturn)
	c.earliestInvocation = at + 1
	return at
}
