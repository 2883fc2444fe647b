package simproc

import (
	"sync"
	"time"
)

// watchdog ends a process that doesn't give its turn back, because it waits for something that is not simulated, or spins
// until time passes. Before that the process prints what its goroutines do.
type watchdog struct {
	mu    sync.Mutex
	timer *time.Timer
	on    *process
	since time.Time
	limit time.Duration
	done  bool
}

// watchEvery is how often the watchdog looks.
const watchEvery = time.Second

func newWatchdog() *watchdog {
	d := &watchdog{}
	d.timer = time.AfterFunc(watchEvery, d.look)
	return d
}

// watch says whose turn it is now.
func (d *watchdog) watch(p *process, limit time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.on, d.limit, d.since = p, limit, time.Time{}
}

func (d *watchdog) look() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.done {
		return
	}
	if now := time.Now(); d.on != nil && d.since.IsZero() {
		d.since = now
	} else if d.on != nil && now.Sub(d.since) > d.limit {
		d.on.endHung()
		d.on = nil
	}
	d.timer.Reset(watchEvery)
}

func (d *watchdog) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.done = true
	d.timer.Stop()
}
