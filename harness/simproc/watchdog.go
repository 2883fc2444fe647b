package simproc

import (
	"sync"
	"time"
)

// watchdog kills a process that does not end its turn, because it blocks on something that is not
// simulated or spins waiting for time to pass. The process dumps its goroutines first.
type watchdog struct {
	mu      sync.Mutex
	timer   *time.Timer
	process *process
	since   time.Time
	limit   time.Duration
	done    bool
}

// HungStatus is the exit status of a process that did not end its turn within Config.TurnMax.
const HungStatus = "hung without ending its turn; see the goroutine dump in its output"

// watchdogInterval is the watchdog's polling interval.
const watchdogInterval = time.Second

func newWatchdog() *watchdog {
	d := &watchdog{}
	d.timer = time.AfterFunc(watchdogInterval, d.poll)
	return d
}

// watch sets the process whose turn is being timed, or nil for none.
func (d *watchdog) watch(p *process, limit time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.process, d.limit, d.since = p, limit, time.Time{}
}

func (d *watchdog) poll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.done {
		return
	}
	if now := time.Now(); d.process != nil && d.since.IsZero() {
		d.since = now
	} else if d.process != nil && now.Sub(d.since) > d.limit {
		d.process.endHung()
		d.process = nil
	}
	d.timer.Reset(watchdogInterval)
}

func (d *watchdog) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.done = true
	d.timer.Stop()
}
