package generate

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

// The following functions generate single faults and their entries. The patterns combine them.

// Durations are log-uniform, so that every order of magnitude is equally likely.
const (
	// faultDurationMin and faultDurationMax bound the duration of most faults.
	faultDurationMin = 50 * time.Millisecond
	faultDurationMax = 3 * time.Second
	// longFaultMin and longFaultMax bound faults that must outlast timeouts, such as a disk stall
	// or the loss of a leader.
	longFaultMin = 500 * time.Millisecond
	longFaultMax = 6 * time.Second
)

// entryOf returns the entry of a fault that starts at the given time. length chooses its duration, given the
// usual range and the time that remains. ok is false if f is nil, or does not fit at that time.
func (g *generator) entryOf(
	f fault.Fault, at time.Duration, length func(low, high, remaining time.Duration) time.Duration,
) (e fault.Entry, ok bool) {
	e = fault.Entry{At: at, Fault: f}
	if e.Fault == nil {
		return e, false
	}
	remaining := g.faultsEnd() - at
	if w, waits := e.Fault.(fault.DelayedFault); waits {
		e.Fault, ok = w.Fit(g.Dice, remaining)
		if !ok {
			return e, false
		}
		remaining -= fault.StartDelayOf(e.Fault)
	}
	if !fault.HasDuration(e.Fault) {
		return e, true
	}
	if remaining < time.Millisecond {
		return e, false
	}
	low, high := g.durationRange(e.Fault)
	e.For = length(low, high, remaining)
	if !g.fits(e) {
		return e, false
	}
	g.timedEntries = append(g.timedEntries, e)
	return e, true
}

// plannedEntry returns the entry of a fault whose times a pattern has chosen. It returns nil if f
// is nil, belongs to none of the variants, or is not possible at that time. lasts applies only if f
// has a duration.
func (g *generator) plannedEntry(variants []fault.Variant, f fault.Fault, at, lasts time.Duration) nemesis.Schedule {
	if f == nil || !nemesis.Includes(variants, fault.VariantOf(f)) || !g.allows(f) {
		return nil
	}
	e := fault.Entry{At: at, Fault: f}
	if fault.HasDuration(f) {
		e.For = lasts
		if e.End() > g.End || !g.fits(e) {
			return nil
		}
		g.timedEntries = append(g.timedEntries, e)
	}
	return nemesis.Schedule{e}
}

// faultsEnd returns the time by which a fault of the current episode must end. In a system with a
// single group, a fault that outlasted its episode would take the quorum from the next pattern.
func (g *generator) faultsEnd() time.Duration {
	if g.isSharded() {
		return g.End
	}
	return g.episodeEnd
}

// randomLength returns a log-uniform duration in [low, high], capped at the remaining time.
func (g *generator) randomLength(low, high, remaining time.Duration) time.Duration {
	return g.LogUniform(min(low, remaining), min(high, remaining))
}

// faultTries is the number of attempts to generate a fault that the target supports.
const faultTries = 32

// fault generates a fault of a variant that the target supports, or returns nil.
func (g *generator) fault(v fault.Variant) fault.Fault {
	for range faultTries {
		if f := v.Generate(g.Dice); g.allows(f) {
			return f
		}
	}
	return nil
}

// allows reports whether the selection permits f, the target supports it, and the run does not omit it.
func (g *generator) allows(f fault.Fault) bool {
	omitted := g.noExits && endsProcess(f)
	return !omitted && g.selection.Permits(f) && g.Options.UnsupportedReason(f) == ""
}

func (g *generator) durationRange(f fault.Fault) (low, high time.Duration) {
	if delayed, ok := f.(catalog.DelayedLeader); ok {
		return delayed.Round(), delayed.Round()
	}
	isServer := g.Options.Supports(fault.NeedProcesses)
	switch takes := fault.TraitsOf(f); {
	case takes&fault.OutlastsTimeouts != 0 && isServer:
		return g.Election() / 2, g.Election() * fault.AboveElection
	case takes&fault.OutlastsTimeouts != 0:
		return g.ScaleRange(longFaultMin, longFaultMax)
	case takes&fault.TakesStores != 0:
		// This range is not scaled. A short outage exercises recovery as well as a long one does,
		// and clients are blocked during the outage.
		return faultDurationMin, faultDurationMax
	case isServer:
		return g.ElectionRange()
	}
	return g.ScaleRange(faultDurationMin, faultDurationMax)
}

// randomShortLength returns a duration from the low end of a fault's range, or 0 if the fault has
// none.
func (g *generator) randomShortLength(f fault.Fault) time.Duration {
	if !fault.HasDuration(f) {
		return 0
	}
	low, high := g.durationRange(f)
	if fault.VariantOf(f) == catalog.Kills.Name {
		low = faultDurationMin // recovery does not depend on the downtime
	} else if g.Options.Supports(fault.NeedProcesses) {
		return g.LogUniform(low, max(g.Election(), min(high, 4*low)))
	}
	return g.LogUniform(low, min(high, 4*low))
}

// faultOn generates a fault with a duration that targets a store, starts at once in any
// state, and satisfies want. It returns nil if it finds none.
func (g *generator) faultOn(variants []fault.Variant, store fault.Selector, want func(fault.Fault) bool) fault.Fault {
	g.PinnedStore = store
	defer func() { g.PinnedStore = fault.Selector{} }()
	lasting := xslices.Filter(variants, func(v fault.Variant) bool { return v.Lasts })
	return g.matchingFault(lasting, func(f fault.Fault) bool {
		return want(f) && fault.HasDuration(f) && isRepeatable(f) && targets(f, g.PinnedStore)
	})
}

// isRepeatable reports whether a fault starts at once, and can be injected again as soon as it has
// ended.
func isRepeatable(f fault.Fault) bool {
	_, waits := f.(fault.DelayedFault)
	return !waits && !needsHealth(f) && fault.TraitsOf(f)&fault.LosesReplicas == 0
}

// targets reports whether a fault names the given selector.
func targets(f fault.Fault, sel fault.Selector) bool {
	return strings.Contains(fault.Text(f), sel.String())
}

// matchingFault generates a fault that satisfies want, or returns nil if it finds none.
func (g *generator) matchingFault(variants []fault.Variant, want func(fault.Fault) bool) fault.Fault {
	return g.sampleFault(variants, faultTries*len(variants), want)
}

// sampleFault generates up to n faults, and returns the first that satisfies want, or nil.
func (g *generator) sampleFault(variants []fault.Variant, n int, want func(fault.Fault) bool) fault.Fault {
	weights := weightsOf(variants)
	for range n {
		f := variants[g.WeightedIndex(weights)].Generate(g.Dice)
		if want(f) && g.allows(f) {
			return f
		}
	}
	return nil
}

// withCause returns e, followed by a second fault if e's variant names one. The second fault either
// brings about the state or failpoint that e waits for, or creates a situation in which the stale
// messages from e can do harm. Without it, the condition would rarely occur in time, especially in
// schedules with few faults.
func (g *generator) withCause(e fault.Entry) nemesis.Schedule {
	s := nemesis.Schedule{e}
	causeOf := fault.FormOf(e.Fault).Variant.Cause
	if causeOf == nil || catalog.IsInterruption(e.Fault) { // clients reach their steps unaided
		return s
	}
	cause := causeOf(g.Dice, e.Fault)
	if _, isTrap := e.Fault.(catalog.CrashAt); isTrap && cause != "" {
		// The cause is a part of the trap, which could not have an effect without it.
		defer func(selection nemesis.Selection) { g.selection = selection }(g.selection)
		g.selection = append(slices.Clip(g.selection), cause)
	}
	if second, ok := g.entryOf(g.cause(cause), e.At+time.Millisecond, g.randomLength); ok {
		s = append(s, second)
	}
	return s
}

// cause generates a fault that fits a description in the format of TriggerState.By. It returns nil if
// the description is empty, or if no such fault is selected and supported.
func (g *generator) cause(description string) fault.Fault {
	name, wanted, _ := strings.Cut(description, " ")
	variants := xslices.Filter(g.enabled(), func(v fault.Variant) bool { return v.Name == name })
	return g.matchingFault(variants, func(f fault.Fault) bool {
		return strings.HasPrefix(fault.Text(f), fault.VerbOf(f)+" "+wanted)
	})
}

// causeVariant returns the name of the variant in a description in the format of TriggerState.By.
func causeVariant(description string) string {
	name, _, _ := strings.Cut(description, " ")
	return name
}

// fits reports whether e may overlap the faults generated so far.
func (g *generator) fits(e fault.Entry) bool {
	needsHealth := func(f fault.Fault) bool { return fault.TraitsOf(f)&fault.TakesAll != 0 }
	return g.keepsMajority(e) && (!needsHealth(e.Fault) || g.countOverlaps(e, needsHealth) == 0)
}

// countOverlaps returns the number of faults generated so far that overlap e and satisfy match.
func (g *generator) countOverlaps(e fault.Entry, match func(fault.Fault) bool) (n int) {
	end := e.End()
	for _, o := range g.timedEntries {
		if o.At <= end && e.At <= o.End() && match(o.Fault) {
			n++
		}
	}
	return n
}

// keepsMajority reports whether a majority of stores stays up if e is added to the schedule. Faults
// that cut the power of all stores are ignored.
func (g *generator) keepsMajority(e fault.Entry) bool {
	mayStopStore := func(f fault.Fault) bool { return stopsStore(f) || fault.ArmsFailpoint(f) }
	return !mayStopStore(e.Fault) || g.countOverlaps(e, mayStopStore) < g.StoppedMax()
}

// dropLate returns the entries of s for which the runner will have time, ordered by their start.
//
// The runner injects one fault at a time, and many faults block it while the system executes their
// commands. Unless some entries were dropped, the delays would add up: the patterns of later episodes
// would lose their timing, and the last faults would be due after the end of the run. dropLate
// estimates the delays from Variant.busy, and drops the entries that would be over one election
// time late. It also drops those that should have ended by then, because the faults of a repetition
// would otherwise pile up. On a concurrent target, all of this applies to each lane separately.
func (g *generator) dropLate(s nemesis.Schedule) (kept nemesis.Schedule) {
	slices.SortStableFunc(s, func(a, b fault.Entry) int { return cmp.Compare(a.At, b.At) })
	// idleAt is when the runner will have dealt with all entries kept so far, by lane.
	idleAt := map[string]time.Duration{}
	concurrent := g.Options.Supports(nemesis.NeedConcurrency)
	for _, e := range s {
		lane := nemesis.NoLane
		if concurrent {
			lane = nemesis.LaneOf(e.Fault)
		}
		lag := idleAt[lane] - e.At
		alreadyOver := e.For > 0 && lag > e.For
		if lag > g.Election() || alreadyOver {
			continue
		}
		kept = append(kept, e)
		idleAt[lane] = max(idleAt[lane], e.At) + g.Pace.Scale(fault.FormOf(e.Fault).Variant.Busy)
	}
	return kept
}

// A seed scales each variant's weight by up to 2^skew in either direction.
const skew = 2

func weightsOf(variants []fault.Variant) []float64 {
	return xslices.Map(variants, func(v fault.Variant) float64 { return cmp.Or(v.Weight, 1) })
}

// rates returns the variants' weights, each scaled by a random factor.
func (g *generator) rates(variants []fault.Variant) []float64 {
	rates := weightsOf(variants)
	for i := range rates {
		rates[i] *= math.Exp2((2*g.Rand.Float64() - 1) * skew)
	}
	return rates
}

// gap returns an exponentially distributed time to the next fault, truncated to milliseconds and at
// least 1 ms.
func (g *generator) gap(mean time.Duration) time.Duration {
	return max(time.Millisecond, time.Duration(g.Rand.ExpFloat64()*float64(mean)).Truncate(time.Millisecond))
}
