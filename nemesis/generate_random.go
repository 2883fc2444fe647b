package nemesis

import (
	"cmp"
	"math"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Patterns and variants share these random choices of times, indexes, regions and stores.

const (
	// ordinalLimit is the exclusive upper bound on generated indexes. Indexes wrap around, so any
	// value is valid.
	ordinalLimit = 64
	// lastOrdinal is an index that selects the last item of any list with up to 22 items. This
	// works because indexes wrap around, and lastOrdinal is one less than the least common multiple
	// of the numbers 1 to 22.
	lastOrdinal = 232792560 - 1
	// In half of the runs of a system with regions, the faults focus on the first or the last
	// region, and only one fault in unfocusedOdds targets a random region. The first and last regions
	// keep their positions across splits and merges, so focused faults also interact more often.
	unfocusedOdds = 4
	// A seed scales each variant's weight by up to 2^skew in either direction.
	skew = 2
)

// rates returns the variants' weights, each scaled by a random factor.
func (g *generator) rates(variants []Variant) []float64 {
	rates := weightsOf(variants)
	for i := range rates {
		rates[i] *= math.Exp2((2*g.rng.Float64() - 1) * skew)
	}
	return rates
}

func weightsOf(variants []Variant) []float64 {
	return xslices.Map(variants, func(v Variant) float64 { return cmp.Or(v.weight, 1) })
}

// gap returns an exponentially distributed time to the next fault, truncated to milliseconds and at
// least 1 ms.
func (g *generator) gap(mean time.Duration) time.Duration {
	return max(time.Millisecond, time.Duration(g.rng.ExpFloat64()*float64(mean)).Truncate(time.Millisecond))
}

// logUniform returns a duration in [lo, hi], truncated to milliseconds. It is often one of the
// bounds, and otherwise log-uniform.
func (g *generator) logUniform(lo, hi time.Duration) time.Duration {
	return max(time.Millisecond, xrand.LogBetween(g.rng, lo, hi).Truncate(time.Millisecond))
}

// between returns a number in [lo, hi]. It is often one of the bounds, and otherwise uniform.
func (g *generator) between(lo, hi uint64) uint64 { return xrand.Between(g.rng, lo, hi) }

// weightedIndex returns a random index with probability proportional to its rate.
func (g *generator) weightedIndex(rates []float64) int {
	sum := 0.0
	for _, r := range rates {
		sum += r
	}
	x := g.rng.Float64() * sum
	for i, r := range rates {
		x -= r
		if x < 0 {
			return i
		}
	}
	return len(rates) - 1 // reached only through rounding
}

// An option is one possible result of choose.
type option[T any] struct {
	weight float64
	value  T
}

func weighted[T any](weight float64, value T) option[T] {
	return option[T]{weight: weight, value: value}
}

// choose returns the value of a random option. Choices are uniform unless there is a reason, so use
// xrand.Pick instead, or give the reason for the weights in a comment.
//
// If an option needs further random choices, the values must be functions, so that only the chosen
// one makes them.
func choose[T any](g *generator, options ...option[T]) T {
	weights := xslices.Map(options, func(o option[T]) float64 { return o.weight })
	return options[g.weightedIndex(weights)].value
}

// ordinal returns a random index for a list whose length is unknown until the fault is injected.
func (g *generator) ordinal() uint64 { return g.rng.Uint64N(ordinalLimit) }

// extremity selects the first or last item of a sequence, or neither.
type extremity uint8

const (
	noEnd extremity = iota
	firstEnd
	lastEnd
)

// randomExtremity returns firstEnd and lastEnd with probability 1/4 each.
func (g *generator) randomExtremity() extremity {
	return xrand.Pick(g.rng, noEnd, noEnd, firstEnd, lastEnd)
}

func (g *generator) region() uint64 {
	switch {
	case g.pinnedRegion != nil:
		return *g.pinnedRegion
	case g.focus == firstEnd && !xrand.OneIn(g.rng, unfocusedOdds):
		return 0
	case g.focus == lastEnd && !xrand.OneIn(g.rng, unfocusedOdds):
		return lastOrdinal
	case len(g.opts.BusyRegions) == 0:
		return g.ordinal()
	case xrand.OneIn(g.rng, 2):
		return xrand.Pick(g.rng, g.opts.BusyRegions...)
	default:
		return g.rng.Uint64N(g.opts.Regions)
	}
}

func (g *generator) store() Selector {
	if g.pinned.Kind != 0 {
		return g.pinned
	}
	return g.storeAt(g.rng.IntN(g.stores))
}

// storeAt returns a selector for the i-th store, counting from 0.
func (g *generator) storeAt(i int) Selector {
	if g.opts.target == nil {
		return Store(world.NodeID(1 + i))
	}
	return Store(storesOf(g.opts.target)[i])
}

// leader returns a selector for a random region's leader, or for any store if the target cannot
// identify leaders.
func (g *generator) leader() Selector {
	if g.pinned.Kind != 0 {
		return g.pinned
	}
	k := g.region()
	if !g.opts.supports(needLeader) {
		return Selector{Kind: SelectAny, N: k}
	}
	return leaderSelector(k)
}

// randomNodeSelector selects PD members with a probability of one in pdOdds, and otherwise a
// region's leader or any store.
func (g *generator) randomNodeSelector(pdOdds int) Selector {
	if xrand.OneIn(g.rng, pdOdds) {
		return g.pdMember()
	}
	return g.leaderOrStore(2)
}

// pdMember selects PD's leader or any one of its members.
func (g *generator) pdMember() Selector {
	if g.opts.PDs < 2 {
		return everyPDMember
	}
	return xrand.Pick(g.rng, Selector{Kind: SelectPDLeader}, pdMemberSelector(g.ordinal()))
}

// pdMembers selects PD's leader, any one of its members, or all of them.
func (g *generator) pdMembers() Selector {
	if xrand.OneIn(g.rng, 3) {
		return everyPDMember
	}
	return g.pdMember()
}

// leaderOrStore selects a leader with a probability of one in odds, and otherwise any store.
func (g *generator) leaderOrStore(odds int) Selector {
	if xrand.OneIn(g.rng, odds) {
		return g.leader()
	}
	return g.store()
}

// maybeLeader selects a leader with a probability of one in odds, and otherwise returns other.
func (g *generator) maybeLeader(odds int, other Selector) Selector {
	if xrand.OneIn(g.rng, odds) {
		return g.leader()
	}
	return other
}

// mask returns a random non-empty subset of n nodes, which is a proper subset if n > 1. It often
// has one node, or all but one.
func (g *generator) mask(n int) (m uint64) {
	n = min(max(n, 1), 64)
	size := xrand.Between(g.rng, 1, max(1, n-1))
	for _, i := range g.rng.Perm(n)[:size] {
		m |= 1 << i
	}
	return m
}
