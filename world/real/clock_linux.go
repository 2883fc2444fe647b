package real

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// jumpMin is how far the wall clock must move relative to the monotonic clock to suggest that
	// the machine was suspended. Both run at the same rate, including NTP adjustments, and diverge
	// only on a suspension or when the time is set.
	jumpMin = int64(time.Millisecond)
	// recheckInterval is the longest interval between two reads of the boot clock. It bounds how
	// long a suspension stays undetected if the wall clock is set back at the same time.
	recheckInterval = int64(100 * time.Millisecond)
)

// detectSuspension advances the world's time by the duration for which the machine was suspended.
// Go's monotonic clock stops during a suspension, so a resumed leader would otherwise trust an
// expired lease. The check runs on every turn, and reading the boot clock takes a system call that
// is too expensive to make that often. The boot clock is therefore read only if the wall clock has
// jumped, or if recheckInterval has passed.
func (w *World) detectSuspension() {
	now := time.Now()
	elapsed := int64(now.Sub(w.start))
	wallOffset := now.UnixNano() - elapsed
	gained := wallOffset - w.wallOffset.Load()
	steady := -jumpMin < gained && gained < jumpMin
	if steady && elapsed < w.lastChecked.Load()+recheckInterval {
		return
	}

	boot := sinceBoot()
	// The monotonic clock is read second, so this never overestimates, and the world's time neither
	// jumps ahead nor goes back.
	suspended := boot - w.bootOffset - int64(time.Since(w.start))
	// Actors may get here concurrently, so keep the maximum.
	for {
		old := w.suspended.Load()
		if suspended <= old || w.suspended.CompareAndSwap(old, suspended) {
			break
		}
	}
	w.wallOffset.Store(wallOffset)
	w.lastChecked.Store(elapsed)
}

// sinceBoot returns the nanoseconds since the machine booted, including suspensions.
func sinceBoot() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic(fmt.Sprintf("real: read CLOCK_BOOTTIME: %v", err)) // available since Linux 2.6.39
	}
	return t.Nano()
}
