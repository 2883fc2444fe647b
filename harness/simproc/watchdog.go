package simproc

import (
	"math"
	"sync/atomic"
	"time"
)

// watchdog detects a process that does not end its turn, because it blocks on something that is not
// simulated or spins waiting for time to pass. It counts polls, so that a turn reads no clock.
type watchdog struct {
	// polls is the number of polls in the current turn, or negative between turns.
	polls atomic.Int64
	// stopped ends the polling once the process is gone.
	stopped atomic.Bool
}

// HungStatus is the exit status of a process that did not end its turn within Config.TurnMax.
const HungStatus = "hung without ending its turn; see the goroutine dump in its output"

// watchdogInterval is the watchdog's polling interval.
const watchdogInterval = time.Second

// beginTurn starts to count the polls.
func (d *watchdog) beginTurn() { d.polls.Store(0) }

// endTurn makes the count so negative that further polls never reach the limit.
func (d *watchdog) endTurn() { d.polls.Store(math.MinInt64) }

// watch calls hung once a turn has lasted longer than limit, unless the watchdog is stopped first.
func (d *watchdog) watch(limit time.Duration, hung func()) {
	time.AfterFunc(watchdogInterval, func() {
		// The first poll may come right after the turn has begun, so it does not count.
		waited := d.polls.Add(1) - 1
		if waited > int64(limit/watchdogInterval) {
			hung()
		} else if !d.stopped.Load() {
			d.watch(limit, hung)
		}
	})
}
