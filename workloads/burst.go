package workloads

import (
	"slices"
	"time"

	"ordeal/world"
)

// Burst makes clients run at full speed around faults and slowly in between. Operations account for
// most of the CPU time of a simulated run, and those far from a fault find few bugs. All clients
// share one Burst.
type Burst struct {
	// Before is how long before a fault a burst starts, so that operations are in flight.
	Before time.Duration
	// After is how long after a fault a burst ends.
	After time.Duration
	// PauseMax is a client's longest pause between bursts.
	PauseMax time.Duration
	// due holds the times at which faults start or end, in ascending order.
	due []world.Time
	// until is the end of the burst of the latest call to Begin.
	until world.Time
}

// Expect sets the times at which faults will start or end. It is a no-op on a nil Burst.
func (b *Burst) Expect(due []world.Time) {
	if b != nil {
		b.due = slices.Sorted(slices.Values(due))
	}
}

// Begin starts a burst at now. It is a no-op on a nil Burst.
func (b *Burst) Begin(now world.Time) {
	if b != nil {
		b.until = now.Add(b.After)
	}
}

// untilNext returns the time until the next burst, capped at limit. It returns 0 during a burst,
// and discards the times whose bursts are over.
func (b *Burst) untilNext(now world.Time, limit time.Duration) time.Duration {
	for len(b.due) > 0 && b.due[0].Add(b.After) <= now {
		b.due = b.due[1:]
	}
	if now < b.until {
		return 0
	}
	if len(b.due) > 0 {
		return min(limit, max(0, b.due[0].Sub(now)-b.Before))
	}
	return limit
}

// pauseBetweenBursts returns how long a client pauses before its next ordinary operation. It is 0 during a
// burst.
func (c *Ctx) pauseBetweenBursts() time.Duration {
	if calm := c.Attention.calmPause(); calm > 0 {
		return c.randomDuration(calm)
	}
	if c.Burst == nil {
		return 0
	}
	limit := c.randomDuration(c.Burst.PauseMax)
	return c.Burst.untilNext(c.Proc.Now(), limit)
}
