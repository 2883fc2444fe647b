package wait

import (
	"context"
	"sync"
	"sync/atomic"
)

// Repeater repeats faults in the background and counts them. Its zero value is ready for use.
type Repeater struct {
	// endMu is held during End, so that a concurrent call waits for the repetitions too.
	endMu sync.Mutex
	// mu guards stops. It is not held while End waits, because a repetition may need a lock whose holder
	// calls Repeat.
	mu sync.Mutex
	// stops has a function for each repetition, which cancels it and waits for it.
	stops []func()
	// count is the number of faults since it was last reset.
	count atomic.Uint64
	// last holds the description of the latest fault, as a string.
	last atomic.Value
}

// Repeat calls inject until End is called. inject describes its fault, or returns "" if there was
// none. It must block for some time.
func (r *Repeater) Repeat(inject func(context.Context) string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	stop := Background(context.Background(), func(ctx context.Context) {
		for ctx.Err() == nil {
			if description := inject(ctx); description != "" {
				r.last.Store(description)
				r.count.Add(1)
			}
		}
	})
	r.stops = append(r.stops, stop)
}

// Group returns a repeater with counts of its own. It can end separately, and ends with r at the latest.
func (r *Repeater) Group() *Repeater {
	r.mu.Lock()
	defer r.mu.Unlock()
	group := new(Repeater)
	r.stops = append(r.stops, func() { group.End() })
	return group
}

// End stops all repetitions, including those that begin while it waits. It returns the number of faults
// and the description of the last one.
func (r *Repeater) End() (count uint64, last string) {
	r.endMu.Lock()
	defer r.endMu.Unlock()
	for stop := r.takeStop(); stop != nil; stop = r.takeStop() {
		stop()
	}
	return r.Take()
}

// takeStop removes and returns the oldest element of r.stops, or nil if there is none.
func (r *Repeater) takeStop() (stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.stops) > 0 {
		stop, r.stops = r.stops[0], r.stops[1:]
	}
	return stop
}

// Take returns the number of faults since the previous call, and the description of the last fault,
// which is "" if there has never been one.
func (r *Repeater) Take() (count uint64, last string) {
	count = r.count.Swap(0)
	last, _ = r.last.Load().(string)
	return count, last
}
