package nemesis

import (
	"fmt"
	"sync" //tidy:sync clients read the clock while the runner stops it
	"time"

	"ordeal/internal/phrase"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// WaitMax returns the longest time for which the schedule can stop its clock.
func (s Schedule) WaitMax() (total time.Duration) {
	for _, e := range s {
		if f, ok := e.Fault.(catalog.Await); ok {
			total += f.Within
		}
	}
	return total
}

// Procs that wait for a stopped clock read it at these intervals. A simulated server pays more for each
// wake-up, and its network is slower anyway.
const (
	clockPoll           = time.Millisecond
	concurrentClockPoll = 10 * time.Millisecond
)

// A Clock tells how far a schedule lags behind the world, because of its [catalog.Await] entries. A [Runner] stops
// and starts its clock, which others may read. It is safe for concurrent use, and the
// zero value has no lag.
type Clock struct {
	// mu guards the fields below.
	mu sync.Mutex
	// begun is set once the first schedule has begun, at began.
	begun bool
	began world.Time
	// lag is the total length of the waits that have ended.
	lag time.Duration
	// stopped is set during a wait, which began at stoppedAt.
	stopped   bool
	stoppedAt world.Time
	// poll is the shortest result of Until during a wait.
	poll time.Duration
}

// begin records the start of a schedule, unless an earlier one has used the clock.
func (c *Clock) begin(now world.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.begun {
		c.begun, c.began = true, now
	}
}

// origin returns the start of the first schedule, and reports whether that has begun.
func (c *Clock) origin() (began world.Time, begun bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.began, c.begun
}

// lagAt returns the time for which the clock has been stopped until now.
func (c *Clock) lagAt(now world.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		return c.lag + max(0, now.Sub(c.stoppedAt))
	}
	return c.lag
}

// Until returns how long a proc may sleep before something is due, which would be due at the given time
// if the clock had never stopped. The result is positive until then, and the proc must ask again after
// it has slept.
func (c *Clock) Until(due, now world.Time) time.Duration {
	left := due.Add(c.lagAt(now)).Sub(now)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped && left > 0 {
		return max(left, c.poll)
	}
	return left
}

func (c *Clock) stop(now world.Time, poll time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	c.stoppedAt = now
	c.poll = poll
}

// start starts the clock, and returns the length of the wait.
func (c *Clock) start(now world.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	waited := now.Sub(c.stoppedAt)
	c.stopped = false
	c.lag += waited
	return waited
}

// stopClock performs the Await of an entry. It blocks the event loop until the wait is over.
func (r *Runner) stopClock(row *fault.Row, f catalog.Await) {
	if why := fault.UnsupportedCondition(target.Condition{State: f.State}, r.t); why != "" {
		r.skip(row, why)
		return
	}
	var isOver bool
	var cancel func()
	var onMatch func(world.Proc, target.Match)
	onMatch = func(p world.Proc, seen target.Match) {
		r.mu.Lock()
		defer r.mu.Unlock()
		switch {
		case isOver:
		case f.Store != 0 && uint64(seen.Store) != f.Store:
			cancel, _ = target.OnState(r.t, f.State, 0 /* region */, onMatch) // it has accepted this state before
		default:
			isOver = true
			waited := r.startClock(p.Now())
			row.Conclude(fault.WithEffect("occurred after %s", phrase.Seconds(waited.Truncate(time.Microsecond))))
			r.log(row.Record())
		}
	}
	cancel, err := target.OnState(r.t, f.State, 0 /* region */, onMatch)
	if err != nil {
		r.skip(row, err.Error())
		return
	}

	due := r.p.Now().Add(f.Within)
	poll := clockPoll
	if target.IsConcurrent(r.t) {
		poll = concurrentClockPoll
	}
	r.Clock.stop(r.p.Now(), poll)
	for !isOver && r.p.Now() < due {
		r.sleep(min(poll, due.Sub(r.p.Now())))
	}
	if !isOver {
		isOver = true
		cancel()
		r.startClock(r.p.Now())
		r.skip(row, fmt.Sprintf("waited %s for %s, which did not occur", phrase.Seconds(f.Within), f.State))
	}
}

// startClock starts the clock, postpones all that the runner has planned by the length of the wait, and
// returns that length.
func (r *Runner) startClock(now world.Time) time.Duration {
	waited := r.Clock.start(now)
	r.start = r.start.Add(waited)
	for i := range r.active {
		r.active[i].due = r.active[i].due.Add(waited)
	}
	for i := range r.waiting {
		r.waiting[i].due = r.waiting[i].due.Add(waited)
	}
	return waited
}
