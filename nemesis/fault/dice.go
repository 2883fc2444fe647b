package fault

import (
	"math"
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Dice makes the random choices of a generated fault: its times, indexes, regions and stores. The
// generator of a schedule sets the fields, and a variant only reads them.
type Dice struct {
	Rand *rand.Rand
	// StoreCount is the number of stores at the start of the run.
	StoreCount int
	// Options has its defaults filled in.
	Options Options
	// Pace is the target's time scale.
	Pace target.TimeScale
	// End is the time by which all faults end.
	End time.Duration
	// SingleVariant is set if independent faults come from only one variant.
	SingleVariant bool
	// Focus selects the region that most faults target, if any.
	Focus Extremity
	// PinnedStore, if set, is the result of Store and Leader. It aims any fault at one store.
	PinnedStore Selector
	// PinnedRegion, if not nil, is the result of Region. It aims all faults of a race at one region.
	PinnedRegion *uint64
	// IsSelected reports whether the user has selected a variant.
	IsSelected func(Variant) bool
}

const (
	// OrdinalLimit is the exclusive upper bound on generated indexes. Indexes wrap around, so any
	// value is valid.
	OrdinalLimit = 64
	// LastOrdinal is an index that selects the last item of any list with up to 22 items. This
	// works because indexes wrap around, and LastOrdinal is one less than the least common multiple
	// of the numbers 1 to 22.
	LastOrdinal = 232792560 - 1
	// In half of the runs of a system with regions, the faults focus on the first or the last
	// region, and only one fault in unfocusedOdds targets a random region. The first and last regions
	// keep their positions across splits and merges, so focused faults also interact more often.
	unfocusedOdds = 4
)

// LogUniform returns a duration in [lo, hi], truncated to milliseconds. It is often one of the
// bounds, and otherwise log-uniform.
func (d *Dice) LogUniform(lo, hi time.Duration) time.Duration {
	return max(time.Millisecond, xrand.LogBetween(d.Rand, lo, hi).Truncate(time.Millisecond))
}

// Between returns a number in [lo, hi]. It is often one of the bounds, and otherwise uniform.
func (d *Dice) Between(lo, hi uint64) uint64 { return xrand.Between(d.Rand, lo, hi) }

// WeightedIndex returns a random index with probability proportional to its rate.
func (d *Dice) WeightedIndex(rates []float64) int {
	sum := 0.0
	for _, r := range rates {
		sum += r
	}
	x := d.Rand.Float64() * sum
	for i, r := range rates {
		x -= r
		if x < 0 {
			return i
		}
	}
	return len(rates) - 1 // reached only through rounding
}

// An Option is one possible result of choose.
type Option[T any] struct {
	weight float64
	value  T
}

// Weighted returns an option for Choose.
func Weighted[T any](weight float64, value T) Option[T] {
	return Option[T]{weight: weight, value: value}
}

// Choose returns the value of a random option. Choices are uniform unless there is a reason, so use
// xrand.Pick instead, or give the reason for the weights in a comment.
//
// If an option needs further random choices, the values must be functions, so that only the chosen
// one makes them.
func Choose[T any](d *Dice, options ...Option[T]) T {
	weights := xslices.Map(options, func(o Option[T]) float64 { return o.weight })
	return options[d.WeightedIndex(weights)].value
}

// Ordinal returns a random index for a list whose length is unknown until the fault is injected.
func (d *Dice) Ordinal() uint64 { return d.Rand.Uint64N(OrdinalLimit) }

// Extremity selects the first or last item of a sequence, or neither.
type Extremity uint8

// The ends of a sequence.
const (
	NoEnd Extremity = iota
	FirstEnd
	LastEnd
)

// RandomExtremity returns FirstEnd and LastEnd with probability 1/4 each.
func (d *Dice) RandomExtremity() Extremity {
	return xrand.Pick(d.Rand, NoEnd, NoEnd, FirstEnd, LastEnd)
}

// Region returns the index of a random region.
func (d *Dice) Region() uint64 {
	switch {
	case d.PinnedRegion != nil:
		return *d.PinnedRegion
	case d.Focus == FirstEnd && !xrand.OneIn(d.Rand, unfocusedOdds):
		return 0
	case d.Focus == LastEnd && !xrand.OneIn(d.Rand, unfocusedOdds):
		return LastOrdinal
	case len(d.Options.BusyRegions) == 0:
		return d.Ordinal()
	case xrand.OneIn(d.Rand, 2):
		return xrand.Pick(d.Rand, d.Options.BusyRegions...)
	default:
		return d.Rand.Uint64N(d.Options.Regions)
	}
}

// Store returns a selector for a random store.
func (d *Dice) Store() Selector {
	if d.PinnedStore.Kind != 0 {
		return d.PinnedStore
	}
	return d.StoreAt(d.Rand.IntN(d.StoreCount))
}

// StoreAt returns a selector for the i-th store, counting from 0.
func (d *Dice) StoreAt(i int) Selector {
	if d.Options.Target == nil {
		return Store(world.NodeID(1 + i))
	}
	return Store(target.StoresOf(d.Options.Target)[i])
}

// Leader returns a selector for a random region's leader, or for any store if the target cannot
// identify leaders.
func (d *Dice) Leader() Selector {
	if d.PinnedStore.Kind != 0 {
		return d.PinnedStore
	}
	k := d.Region()
	if !d.Options.Supports(NeedLeader) {
		return Selector{Kind: SelectAny, N: k}
	}
	return LeaderSelector(k)
}

// RandomNodeSelector selects PD members with a probability of one in pdOdds, and otherwise a
// region's leader or any store.
func (d *Dice) RandomNodeSelector(pdOdds int) Selector {
	if xrand.OneIn(d.Rand, pdOdds) {
		return d.PDMember()
	}
	return d.LeaderOrStore(2)
}

// PDMember selects PD's leader or any one of its members.
func (d *Dice) PDMember() Selector {
	if d.Options.PDs < 2 {
		return EveryPDMember
	}
	return xrand.Pick(d.Rand, Selector{Kind: SelectPDLeader}, PDMemberSelector(d.Ordinal()))
}

// PDMembers selects PD's leader, any one of its members, or all of them.
func (d *Dice) PDMembers() Selector {
	if xrand.OneIn(d.Rand, 3) {
		return EveryPDMember
	}
	return d.PDMember()
}

// LeaderOrStore selects a leader with a probability of one in odds, and otherwise any store.
func (d *Dice) LeaderOrStore(odds int) Selector {
	if xrand.OneIn(d.Rand, odds) {
		return d.Leader()
	}
	return d.Store()
}

// MaybeLeader selects a leader with a probability of one in odds, and otherwise returns other.
func (d *Dice) MaybeLeader(odds int, other Selector) Selector {
	if xrand.OneIn(d.Rand, odds) {
		return d.Leader()
	}
	return other
}

// Mask returns a random non-empty subset of n nodes, which is a proper subset if n > 1. It often
// has one node, or all but one.
func (d *Dice) Mask(n int) (m uint64) {
	n = min(max(n, 1), 64)
	size := xrand.Between(d.Rand, 1, max(1, n-1))
	for _, i := range d.Rand.Perm(n)[:size] {
		m |= 1 << i
	}
	return m
}

// Election returns the time that the target needs to elect a leader.
func (d *Dice) Election() time.Duration { return d.Pace.Scale(target.SimElectionTime) }

// ScaleRange stretches a range of times for a slow system, as far as the length of the run permits.
func (d *Dice) ScaleRange(low, high time.Duration) (time.Duration, time.Duration) {
	high = max(time.Millisecond, min(d.Pace.Scale(high), max(high, d.End/scaledFaultsMin)))
	return min(d.Pace.Scale(low), high/spreadMin), high
}

// scaledFaultsMin is the minimum number of faults that must fit in a slow system's schedule. It
// limits the scaling of gaps and durations.
const scaledFaultsMin = 6

// spreadMin is the smallest ratio of the bounds of a scaled range. Without it, the limit on the upper
// bound would leave a slow system with a single value.
const spreadMin = 5

// Nothing is known about a real server's timeouts except its election time. Its durations range from
// that time divided by BelowElection to that time multiplied by AboveElection.
const (
	BelowElection = 32
	AboveElection = 4
)

// ElectionRange returns those bounds.
func (d *Dice) ElectionRange() (low, high time.Duration) {
	return (d.Election() / BelowElection).Truncate(time.Millisecond), d.Election() * AboveElection
}

// AroundElection returns a duration in ElectionRange for a fault that needs several durations to fit
// at once. It is the geometric mean of two log-uniform ones, which makes the extremes rare.
func (d *Dice) AroundElection() time.Duration {
	first := d.LogUniform(d.ElectionRange())
	second := d.LogUniform(d.ElectionRange())
	return time.Duration(math.Sqrt(float64(first) * float64(second))).Truncate(time.Millisecond)
}

// DownMax returns the number of stores that may be down at the same time. Any of them may be
// a voter.
func (d *Dice) DownMax() int {
	return (d.StoreCount - len(target.NonVotersOf(d.Options.Target)) - 1) / 2
}

// StoppedMax is like DownMax, but lets faults stop a single store. It has no majority to keep, and would
// otherwise never get the faults that may end a process.
func (d *Dice) StoppedMax() int {
	if d.StoreCount == 1 {
		return 1
	}
	return d.DownMax()
}

// HeldLeaderOdds is the number of holds among which one is on the leader of its region, and not on a follower.
const HeldLeaderOdds = 3

// ReplicaOf returns a selector for the store of one of a region's replicas, or for any store if the
// target cannot identify leaders.
func (d *Dice) ReplicaOf(region uint64) Selector {
	switch {
	case d.PinnedStore.Kind != 0 || !d.Options.Supports(NeedLeader):
		return d.Store()
	case d.StoreCount == 1 || xrand.OneIn(d.Rand, HeldLeaderOdds):
		return LeaderSelector(region)
	}
	return Selector{Kind: SelectFollower, N: region}
}

// HasSimulatedDisks reports whether the target's stores are no processes. Such a store recovers in no
// time, so that its targeted crashes can overlap any other fault.
func (d *Dice) HasSimulatedDisks() bool { return !d.Options.Supports(NeedProcesses) }
