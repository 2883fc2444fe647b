package simproc

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
)

// Policy specifies how a process schedules its goroutines. One goroutine runs at a time, and can lose its
// processor at any point: before an allocation, a lock, a channel operation or an atomic operation, and after
// it has started or woken another goroutine. With the zero value, each goroutine runs until it blocks.
type Policy struct {
	// PreemptOdds is the mean number of points after which the running goroutine lets all others pass. That
	// takes no time in a standalone process, and otherwise up to 2 ms. The other fields require it.
	PreemptOdds int
	// PriorityOdds, if not 0, makes the runnable goroutine with the highest of some random priorities run.
	// A goroutine gets a new one at one in this many of its synchronizations.
	PriorityOdds int
	// StallOdds, if not 0, stalls a goroutine at one in this many points that are seldom reached. Frequent
	// points have a smaller chance.
	StallOdds int
	// StallMax bounds the length of a stall. All stalls together take at most a quarter of any period, plus
	// twice that bound.
	StallMax time.Duration
}

const (
	// The values of Policy.PreemptOdds, for a calm policy and for all others.
	calmPreemptOdds = 500
	busyPreemptOdds = 60
)

// RandomPolicy returns a policy whose stalls last at most stallMax, which may be 0. No single policy finds most
// bugs, so it is one of three kinds:
//
//   - Calm, in one of eight cases. The order of the goroutines is close to that of an idle machine.
//   - Random priorities, in three. They find the bugs that need an unlikely order.
//   - Stalls, in four. They find the bugs that need a goroutine to be later than a timer or a message.
func RandomPolicy(rng *rand.Rand, stallMax time.Duration) Policy {
	priorityOdds := xrand.Pick(rng, 1, 1, 2, 8)
	switch kind := rng.IntN(8); {
	case kind == 0:
		return Policy{PreemptOdds: calmPreemptOdds}
	case kind < 4 || stallMax == 0:
		return Policy{PreemptOdds: busyPreemptOdds, PriorityOdds: priorityOdds}
	}
	return Policy{
		PreemptOdds:  busyPreemptOdds,
		PriorityOdds: xrand.Pick(rng, 0, priorityOdds),
		// The best odds are about the number of the program's rare points, which is unknown.
		StallOdds: xrand.Pick(rng, 4, 16, 64, 256),
		StallMax:  stallMax,
	}
}

// setting returns the environment variable with all fields except PreemptOdds. That one is a part of the
// variable SIM, where the executables of earlier builds expect it.
func (p Policy) setting() string {
	return fmt.Sprint("SIM_POLICY=", p.PriorityOdds, " ", p.StallOdds, " ", int64(p.StallMax))
}
