package workloads

import "ordeal/world"

// historyClock gives the times of a history. Simulated time stands still while a client runs, so its next
// operation begins at the instant at which the last one ended, and a checker would take the two for
// concurrent. The clock therefore puts an invocation a nanosecond after every completion that preceded it.
type historyClock struct {
	// earliestInvocation and earliestReturn are the lower bounds of the next results.
	earliestInvocation, earliestReturn world.Time
}

// invocation returns the time of an invocation that happens now.
func (h *historyClock) invocation(now world.Time) world.Time {
	h.earliestReturn = max(now, h.earliestInvocation)
	return h.earliestReturn
}

// completion returns the time of a completion that happens now.
func (h *historyClock) completion(now world.Time) world.Time {
	at := max(now, h.earliestReturn)
	h.earliestInvocation = at + 1
	return at
}

func (c *Ctx) invocationTime() world.Time { return c.Keys.records.clock.invocation(c.Proc.Now()) }

func (c *Ctx) completionTime() world.Time { return c.Keys.records.clock.completion(c.Proc.Now()) }
