package nemesis

import (
	"time"

	"ordeal/world"
)

// After an admin command is accepted, a fault polls for its effect settlePolls times, at intervals
// of settleInterval scaled by the target's pace. This also bounds the delay of a fault that waits
// for it.
const (
	settlePolls    = 10
	settleInterval = 20 * time.Millisecond
)

// waitUntil calls done at the given interval until it reports true, or until the time limit has
// passed. It returns the last result.
func waitUntil(p world.Proc, limit, every time.Duration, done func() bool) bool {
	for end := p.Now().Add(limit); !done(); p.Sleep(every) {
		if p.Now() >= end {
			return false
		}
	}
	return true
}

// awaitRegion polls the region until the changed function returns true, at most settlePolls times,
// and returns the region's last state. ok is false if the change was not observed. Callers pass
// wait=false after a failed command. The region is then still checked once, because a failed
// command may have had an effect.
func awaitRegion(p world.Proc, t Target, id uint64, wait bool, changed func(Region) bool) (now Region, ok bool) {
	every := timeScaleOf(t).scale(settleInterval)
	for poll := 0; ; poll++ {
		if r, exists := regionByID(t, id); exists {
			now = r
			if changed(r) {
				return now, true
			}
		}
		if !wait || poll == settlePolls {
			return now, false
		}
		p.Sleep(every)
	}
}
