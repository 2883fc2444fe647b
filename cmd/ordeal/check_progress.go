package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/harness/search"
)

// checkProgress displays the phase of `ordeal check` and the elapsed time. It uses a timer, because
// the search for a linearization of one key can take long without completing any unit of work.
type checkProgress struct {
	// phase describes the current work.
	phase atomic.Pointer[string]
	// stop ends the display and erases the status line. It may be called more than once.
	stop func()
}

// startCheckProgress updates the status of console once a second, so a short check prints nothing.
func startCheckProgress(console *search.Console) *checkProgress {
	p := &checkProgress{}
	p.enter("reading the history")
	start := time.Now()
	stopped := make(chan struct{})
	var display sync.WaitGroup
	display.Go(func() {
		defer console.Done()
		for ticks := time.Tick(time.Second); ; {
			select {
			case <-ticks:
				console.Status(fmt.Sprintf("%s, %.0f s", *p.phase.Load(), time.Since(start).Seconds()))
			case <-stopped:
				return
			}
		}
	})
	p.stop = sync.OnceFunc(func() {
		close(stopped)
		display.Wait()
	})
	return p
}

// enter sets the phase. It does nothing if p is nil.
func (p *checkProgress) enter(phase string) {
	if p != nil {
		p.phase.Store(&phase)
	}
}
