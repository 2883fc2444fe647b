package xrand

import (
	"math"
	"math/rand/v2"
)

// Bugs cluster at the ends of a range, which a uniform choice from a large range almost never
// yields. The functions in this file make the ends frequent. For example, a power loss that keeps a
// uniformly random prefix of the unsynced commits hardly ever loses the first one after a long
// stall. That hides a candidate whose term is not durable when it requests votes.
//
// Separate choices multiply: if each of ten files loses its writes in one case of four, all do so
// once in a million. A caller should therefore decide first for the whole machine, and only then
// for each file.
//
// A choice among a few values stays uniform, because each is already frequent. So does the offset
// of a clock, because equal offsets would let comparisons of clocks work by accident. Weights that
// are tuned to known bugs cannot be reviewed, and make the unknown bugs rarer.

// The relative frequencies of the results of Fraction.
const (
	// endWeight applies to each of 0 and 1.
	endWeight = 1
	// insideWeight applies to all other values together.
	insideWeight = 4
)

// Fraction returns a number in [0, 1] that is often exactly 0 or 1, and otherwise uniform.
func Fraction(r *rand.Rand) float64 {
	// The conversion prevents a fused operation, whose rounding depends on the processor.
	x := float64(r.Float64() * (endWeight + insideWeight + endWeight))
	return min(max(0, (x-endWeight)/insideWeight), 1)
}

// integer lists the types of counts, offsets and durations.
type integer interface {
	~int | ~int64 | ~uint64
}

// Between returns a number in [low, high] that is often one of the bounds, and otherwise uniform.
// It panics if high is less than low.
func Between[T integer](r *rand.Rand, low, high T) T {
	if high < low {
		panic("xrand: invalid range: the upper bound is less than the lower bound")
	}
	width := high - low
	offset := Fraction(r) * (float64(width) + 1)
	if offset >= float64(width) {
		return high
	}
	return low + T(offset)
}

// LogBetween is like Between, but the other results are log-uniform: each order of magnitude is
// equally likely. The bounds must be positive.
func LogBetween[T integer](r *rand.Rand, low, high T) T {
	fraction := Fraction(r)
	if fraction == 1 {
		return high
	}
	return T(float64(low) * math.Pow(float64(high)/float64(low), fraction))
}

// The relative frequencies of the results of Survivors. The loss of everything is the most
// frequent, because it alone reveals every missing sync.
const (
	noneWeight       = 4
	firstWeight      = 1
	allButLastWeight = 1
	allWeight        = 2
	anyWeight        = 2
)

// Survivors returns how many of n unsynced changes, oldest first, survive a power loss. The result
// is usually none, only the first, all but the last, or all.
func Survivors[T integer](r *rand.Rand, n T) T {
	switch x := r.IntN(noneWeight + firstWeight + allButLastWeight + allWeight + anyWeight); {
	case x < noneWeight || n == 0:
		return 0
	case x < noneWeight+firstWeight:
		return 1
	case x < noneWeight+firstWeight+allButLastWeight:
		return n - 1
	case x < noneWeight+firstWeight+allButLastWeight+allWeight:
		return n
	}
	return T(r.Uint64N(uint64(n) + 1))
}
