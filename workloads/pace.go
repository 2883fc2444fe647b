package workloads

import (
	"fmt"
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
	if c.isSparse() {
		return c.sparsePause()
	}
	if c.Burst == nil {
		return 0
	}
	limit := c.randomDuration(c.Burst.PauseMax)
	return c.Burst.untilNext(c.Proc.Now(), limit)
}

// RateMin and RateMax bound Knobs.Rate, in operations per second.
const (
	RateMin = 10
	RateMax = 10_000
)

// CheckRate returns an error if rate is neither 0, which means unlimited, nor between RateMin and
// RateMax.
func CheckRate(rate int) error {
	if rate != 0 && (rate < RateMin || rate > RateMax) {
		return fmt.Errorf("invalid rate of %d operations per second: want %d to %d, or 0 for unlimited",
			rate, RateMin, RateMax)
	}
	return nil
}

// RateLimiter schedules the operations of all clients that share it at even intervals. Any client
// can take the next slot, so oversleeping does not accumulate, and the other clients continue while
// one waits for a response.
type RateLimiter struct {
	// interval is the time between two slots.
	interval time.Duration
	// next is the time of the first free slot. It is in the past while clients are behind.
	next world.Time
}

// NewRateLimiter returns a RateLimiter for rate operations per second, or nil if rate is 0.
func NewRateLimiter(rate int) *RateLimiter {
	if rate == 0 {
		return nil
	}
	return &RateLimiter{interval: time.Second / time.Duration(rate)}
}

const (
	// backlogMax bounds the backlog of late operations, so that a system is not flooded after a
	// long stall.
	backlogMax = 200 * time.Millisecond
	// stopPollInterval is the interval at which a waiting client checks whether to stop.
	stopPollInterval = 50 * time.Millisecond
)

// reserve reserves the next slot for the caller and returns its time.
func (l *RateLimiter) reserve(now world.Time) world.Time {
	due := max(l.next, now.Add(-backlogMax))
	l.next = due.Add(l.interval)
	return due
}

// waitForRateLimit waits until this client's next operation is due. It returns early if the client
// should stop.
func (c *Ctx) waitForRateLimit() {
	if c.Pace == nil {
		return
	}
	due := c.Pace.reserve(c.Proc.Now())
	for {
		wait := due.Sub(c.Proc.Now())
		if wait <= 0 {
			return
		}
		c.Proc.Sleep(min(wait, stopPollInterval))
		if c.Stop() {
			return
		}
	}
}
