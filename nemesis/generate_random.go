package nemesis

import (
	"cmp"
	"math"
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Dice makes the random choices of a generated fault: its times, indexes, regions and stores. The
// generator of a schedule sets the fields, and a variant only reads them.
type Dice struct {
	rng *rand.Rand
	// stores is the number of stores at the start of the run.
	stores int
	// opts has its defaults filled in.
	opts Options
	// pace is the target's time scale.
	pace timeScale
	// end is the time by which all faults end.
	end time.Duration
	// singleVariant is set if independent faults come from only one variant.
	singleVariant bool
	// focus selects the region that most faults target, if any.
	focus extremity
	// pinned, if set, is the result of store and leader. It lets faultOn aim any fault at one
	// store.
	pinned Selector
	// pinnedRegion, if not nil, is the result of region. It aims all faults of a race at one region.
	pinnedRegion *uint64
	// IsSelected reports whether the user has selected a variant.
	IsSelected func(Variant) bool
}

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
)

// A seed scales each variant's weight by up to 2^skew in either direction.
const skew = 2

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
func (d *Dice) logUniform(lo, hi time.Duration) time.Duration {
	return max(time.Millisecond, xrand.LogBetween(d.rng, lo, hi).Truncate(time.Millisecond))
}

// between returns a number in [lo, hi]. It is often one of the bounds, and otherwise uniform.
func (d *Dice) between(lo, hi uint64) uint64 { return xrand.Between(d.rng, lo, hi) }

// weightedIndex returns a random index with probability proportional to its rate.
func (d *Dice) weightedIndex(rates []float64) int {
	sum := 0.0
	for _, r := range rates {
		sum += r
	}
	x := d.rng.Float64() * sum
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
func choose[T any](d *Dice, options ...option[T]) T {
	weights := xslices.Map(options, func(o option[T]) float64 { return o.weight })
	return options[d.weightedIndex(weights)].value
}

// ordinal returns a random index for a list whose length is unknown until the fault is injected.
func (d *Dice) ordinal() uint64 { return d.rng.Uint64N(ordinalLimit) }

// extremity selects the first or last item of a sequence, or neither.
type extremity uint8

const (
	noEnd extremity = iota
	firstEnd
	lastEnd
)

// randomExtremity returns firstEnd and lastEnd with probability 1/4 each.
func (d *Dice) randomExtremity() extremity {
	return xrand.Pick(d.rng, noEnd, noEnd, firstEnd, lastEnd)
}

func (d *Dice) region() uint64 {
	switch {
	case d.pinnedRegion != nil:
		return *d.pinnedRegion
	case d.focus == firstEnd && !xrand.OneIn(d.rng, unfocusedOdds):
		return 0
	case d.focus == lastEnd && !xrand.OneIn(d.rng, unfocusedOdds):
		return lastOrdinal
	case len(d.opts.BusyRegions) == 0:
		return d.ordinal()
	case xrand.OneIn(d.rng, 2):
		return xrand.Pick(d.rng, d.opts.BusyRegions...)
	default:
		return d.rng.Uint64N(d.opts.Regions)
	}
}

func (d *Dice) store() Selector {
	if d.pinned.Kind != 0 {
		return d.pinned
	}
	return d.storeAt(d.rng.IntN(d.stores))
}

// storeAt returns a selector for the i-th store, counting from 0.
func (d *Dice) storeAt(i int) Selector {
	if d.opts.target == nil {
		return Store(world.NodeID(1 + i))
	}
	return Store(storesOf(d.opts.target)[i])
}

// leader returns a selector for a random region's leader, or for any store if the target cannot
// identify leaders.
func (d *Dice) leader() Selector {
	if d.pinned.Kind != 0 {
		return d.pinned
	}
	k := d.region()
	if !d.opts.supports(needLeader) {
		return Selector{Kind: SelectAny, N: k}
	}
	return leaderSelector(k)
}

// randomNodeSelector selects PD members with a probability of one in pdOdds, and otherwise a
// region's leader or any store.
func (d *Dice) randomNodeSelector(pdOdds int) Selector {
	if xrand.OneIn(d.rng, pdOdds) {
		return d.pdMember()
	}
	return d.leaderOrStore(2)
}

// pdMember selects PD's leader or any one of its members.
func (d *Dice) pdMember() Selector {
	if d.opts.PDs < 2 {
		return everyPDMember
	}
	return xrand.Pick(d.rng, Selector{Kind: SelectPDLeader}, pdMemberSelector(d.ordinal()))
}

// pdMembers selects PD's leader, any one of its members, or all of them.
func (d *Dice) pdMembers() Selector {
	if xrand.OneIn(d.rng, 3) {
		return everyPDMember
	}
	return d.pdMember()
}

// leaderOrStore selects a leader with a probability of one in odds, and otherwise any store.
func (d *Dice) leaderOrStore(odds int) Selector {
	if xrand.OneIn(d.rng, odds) {
		return d.leader()
	}
	return d.store()
}

// maybeLeader selects a leader with a probability of one in odds, and otherwise returns other.
func (d *Dice) maybeLeader(odds int, other Selector) Selector {
	if xrand.OneIn(d.rng, odds) {
		return d.leader()
	}
	return other
}

// mask returns a random non-empty subset of n nodes, which is a proper subset if n > 1. It often
// has one node, or all but one.
func (d *Dice) mask(n int) (m uint64) {
	n = min(max(n, 1), 64)
	size := xrand.Between(d.rng, 1, max(1, n-1))
	for _, i := range d.rng.Perm(n)[:size] {
		m |= 1 << i
	}
	return m
}
