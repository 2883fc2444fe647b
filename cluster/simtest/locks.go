package simtest

import (
	"time"

	"ordeal/system/kvclient"
	"ordeal/world"
)

var checkTimestampsAdvance = phaseCheck("PD's timestamps stand still",
	"Timestamps follow the clock, so that locks expire.").countedAs(checkTimestamps)

const (
	// lockMax is longer than the locks of any client stand.
	lockMax = 5 * time.Second
	// timestampsMax is how long PD's timestamps may stand still: seconds for each change of its leader.
	timestampsMax = 120 * time.Second
)

// awaitLocks lets the locks of dead clients expire. They do so by PD's timestamps: each leader of PD begins above all that
// the one before may have given, and stays there until the clock has caught up.
func (r *run) awaitLocks() {
	passed := time.Duration(0)
	r.do("locks", timestampsMax, func(p world.Proc) {
		cl, first := r.cluster.Client(p), uint64(0)
		for end := p.Now().Add(timestampsMax); passed <= lockMax && p.Now() < end; p.Sleep(probePause) {
			now, err := cl.Timestamp()
			if err != nil {
				continue
			}
			if first == 0 {
				first = now
			}
			passed = kvclient.Elapsed(first, now)
		}
	})
	if passed <= lockMax {
		r.violate(checkTimestampsAdvance, "PD's timestamps have advanced by %v in %v", passed, timestampsMax)
	}
}
