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
	// TimerOdds, if not 0, chooses one in this many of the timers that a Go test seldom sets, and adds stalls
	// while such a timer is pending. It requires StallOdds.
	TimerOdds int
	// StallMax bounds the length of a stall. Consecutive stalls last at most three times as long, and in the
	// long run, they take at most a quarter of the time.
	StallMax time.Duration
}

const (
	// LastingPreemptOdds is the value to which a lower Policy.PreemptOdds grows within 4,000 preemptions.
	LastingPreemptOdds = 60
	// calmPreemptOdds is that of a calm policy.
	calmPreemptOdds = 500
)

// RandomPolicy returns a policy whose stalls last at most stallMax, which may be 0. No single policy finds most
// bugs, so it is one of three kinds:
//
//   - Calm, in one of ten cases. The order of the goroutines is close to that of an idle machine.
//   - Random priorities, in two. They find the bugs that need an unlikely order.
//   - Stalls, in seven. They find the bugs that need a goroutine to be later than a timer or a message.
//     Most of these policies have priorities too.
func RandomPolicy(rng *rand.Rand, stallMax time.Duration) Policy {
	p := Policy{PreemptOdds: xrand.Pick(rng, 3, 5, 12), PriorityOdds: xrand.Pick(rng, 1, 1, 2, 8)}
	switch kind := rng.IntN(10); {
	case kind == 0:
		return Policy{PreemptOdds: calmPreemptOdds}
	case kind < 3 || stallMax == 0:
		return p
	case kind < 5: // the best odds are about the number of the program's rare points, which is unknown
		p.StallOdds = xrand.Pick(rng, 8, 32, 128)
	default:
		p.StallOdds, p.TimerOdds = 256, xrand.Pick(rng, 1, 1, 2, 4)
	}
	p.StallMax = stallMax
	if xrand.OneIn(rng, 3) {
		p.PriorityOdds = 0
	}
	return p
}

// setting returns the environment variable with all fields except PreemptOdds. That one is a part of the
// variable SIM, where the executables of earlier builds expect it.
func (p Policy) setting() string {
	return fmt.Sprint("SIM_POLICY=", p.PriorityOdds, " ", p.StallOdds, " ", p.TimerOdds, " ", int64(p.StallMax))
}
