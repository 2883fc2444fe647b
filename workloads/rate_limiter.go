package workloads

import (
	"fmt"
	"time"

	"ordeal/world"
)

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
