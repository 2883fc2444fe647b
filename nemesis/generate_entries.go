package nemesis

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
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
	f Fault, at time.Duration, length func(low, high, remaining time.Duration) time.Duration,
) (e Entry, ok bool) {
	e = Entry{At: at, Fault: f}
	if e.Fault == nil {
		return e, false
	}
	remaining := g.faultsEnd() - at
	if w, waits := e.Fault.(delayedFault); waits {
		e.Fault, ok = w.fit(g.Dice, remaining)
		if !ok {
			return e, false
		}
		remaining -= startDelayOf(e.Fault)
	}
	if !hasDuration(e.Fault) {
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
func (g *generator) plannedEntry(variants []Variant, f Fault, at, lasts time.Duration) Schedule {
	if f == nil || !includes(variants, VariantOf(f)) || !g.allows(f) {
		return nil
	}
	e := Entry{At: at, Fault: f}
	if hasDuration(f) {
		e.For = lasts
		if e.end() > g.end || !g.fits(e) {
			return nil
		}
		g.timedEntries = append(g.timedEntries, e)
	}
	return Schedule{e}
}

// faultsEnd returns the time by which a fault of the current episode must end. In a system with a
// single group, a fault that outlasted its episode would take the quorum from the next pattern.
func (g *generator) faultsEnd() time.Duration {
	if g.isSharded() {
		return g.end
	}
	return g.episodeEnd
}

// randomLength returns a log-uniform duration in [low, high], capped at the remaining time.
func (g *generator) randomLength(low, high, remaining time.Duration) time.Duration {
	return g.logUniform(min(low, remaining), min(high, remaining))
}

// faultTries is the number of attempts to generate a fault that the target supports.
const faultTries = 32

// fault generates a fault of a variant that the target supports, or returns nil.
func (g *generator) fault(v Variant) Fault {
	for range faultTries {
		fault := v.generate(g.Dice)
		if g.allows(fault) {
			return fault
		}
	}
	return nil
}

// allows reports whether the selection permits f, the target supports it, and the run does not omit it.
func (g *generator) allows(f Fault) bool {
	omitted := g.noExits && endsProcess(f)
	return !omitted && g.selection.permits(f) && g.opts.unsupportedReason(f) == ""
}

func (g *generator) durationRange(f Fault) (low, high time.Duration) {
	if delayed, ok := f.(delayedLeader); ok {
		return delayed.round(), delayed.round()
	}
	isServer := g.opts.supports(needProcesses)
	switch takes := traitsOf(f); {
	case takes&outlastsTimeouts != 0 && isServer:
		return g.election() / 2, g.election() * aboveElection
	case takes&outlastsTimeouts != 0:
		return g.scaleRange(longFaultMin, longFaultMax)
	case takes&takesStores != 0:
		// This range is not scaled. A short outage exercises recovery as well as a long one does,
		// and clients are blocked during the outage.
		return faultDurationMin, faultDurationMax
	case isServer:
		return g.electionRange()
	}
	return g.scaleRange(faultDurationMin, faultDurationMax)
}

// randomShortLength returns a duration from the low end of a fault's range, or 0 if the fault has
// none.
func (g *generator) randomShortLength(f Fault) time.Duration {
	if !hasDuration(f) {
		return 0
	}
	low, high := g.durationRange(f)
	if VariantOf(f) == kills.Name {
		low = faultDurationMin // recovery does not depend on the downtime
	} else if g.opts.supports(needProcesses) {
		return g.logUniform(low, max(g.election(), min(high, 4*low)))
	}
	return g.logUniform(low, min(high, 4*low))
}

// faultOn generates a fault with a duration that targets a store, starts at once in any
// state, and satisfies want. It returns nil if it finds none.
func (g *generator) faultOn(variants []Variant, store Selector, want func(Fault) bool) Fault {
	g.pinned = store
	defer func() { g.pinned = Selector{} }()
	lasting := xslices.Filter(variants, func(v Variant) bool { return v.lasts })
	return g.matchingFault(lasting, func(f Fault) bool {
		return want(f) && hasDuration(f) && isRepeatable(f) && targets(f, g.pinned)
	})
}

// isRepeatable reports whether a fault starts at once, and can be injected again as soon as it has
// ended.
func isRepeatable(f Fault) bool {
	_, waits := f.(delayedFault)
	return !waits && !needsHealth(f) && traitsOf(f)&losesReplicas == 0
}

// targets reports whether a fault names the given selector.
func targets(f Fault, sel Selector) bool { return strings.Contains(Text(f), sel.String()) }

// matchingFault generates a fault that satisfies want, or returns nil if it finds none.
func (g *generator) matchingFault(variants []Variant, want func(Fault) bool) Fault {
	return g.sampleFault(variants, faultTries*len(variants), want)
}

// sampleFault generates up to n faults, and returns the first that satisfies want, or nil.
func (g *generator) sampleFault(variants []Variant, n int, want func(Fault) bool) Fault {
	weights := weightsOf(variants)
	for range n {
		f := variants[g.weightedIndex(weights)].generate(g.Dice)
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
func (g *generator) withCause(e Entry) Schedule {
	s := Schedule{e}
	causeOf := formOf(e.Fault).variant.cause
	if causeOf == nil || IsInterruption(e.Fault) { // clients reach their steps unaided
		return s
	}
	cause := causeOf(g.Dice, e.Fault)
	if _, isTrap := e.Fault.(crashAt); isTrap && cause != "" {
		// The cause is a part of the trap, which could not have an effect without it.
		defer func(selection Selection) { g.selection = selection }(g.selection)
		g.selection = append(slices.Clip(g.selection), cause)
	}
	if second, ok := g.entryOf(g.cause(cause), e.At+time.Millisecond, g.randomLength); ok {
		s = append(s, second)
	}
	return s
}

// cause generates a fault that fits a description in the format of TriggerState.By. It returns nil if
// the description is empty, or if no such fault is selected and supported.
func (g *generator) cause(description string) Fault {
	name, wanted, _ := strings.Cut(description, " ")
	variants := xslices.Filter(g.enabled(), func(v Variant) bool { return v.Name == name })
	return g.matchingFault(variants, func(f Fault) bool { return strings.HasPrefix(Text(f), verbOf(f)+" "+wanted) })
}

// causeVariant returns the name of the variant in a description in the format of TriggerState.By.
func causeVariant(description string) string {
	name, _, _ := strings.Cut(description, " ")
	return name
}

// fits reports whether e may overlap the faults generated so far.
func (g *generator) fits(e Entry) bool {
	needsHealth := func(f Fault) bool { return traitsOf(f)&takesAll != 0 }
	return g.keepsMajority(e) && (!needsHealth(e.Fault) || g.countOverlaps(e, needsHealth) == 0)
}

// countOverlaps returns the number of faults generated so far that overlap e and satisfy match.
func (g *generator) countOverlaps(e Entry, match func(Fault) bool) (n int) {
	end := e.end()
	for _, o := range g.timedEntries {
		if o.At <= end && e.At <= o.end() && match(o.Fault) {
			n++
		}
	}
	return n
}

// keepsMajority reports whether a majority of stores stays up if e is added to the schedule. Faults
// that cut the power of all stores are ignored.
func (g *generator) keepsMajority(e Entry) bool {
	mayStopStore := func(f Fault) bool { return stopsStore(f) || armsFailpoint(f) }
	return !mayStopStore(e.Fault) || g.countOverlaps(e, mayStopStore) < g.stoppedMax()
}

// stoppedMax is like downMax, but lets faults stop a single store. It has no majority to keep, and would
// otherwise never get the faults that may end a process.
func (d *Dice) stoppedMax() int {
	if d.stores == 1 {
		return 1
	}
	return d.downMax()
}

// downMax returns the number of stores that may be down at the same time. Any of them may be
// a voter.
func (d *Dice) downMax() int { return (d.stores - len(nonVotersOf(d.opts.target)) - 1) / 2 }

// dropLate returns the entries of s for which the runner will have time, ordered by their start.
//
// The runner injects one fault at a time, and many faults block it while the system executes their
// commands. Unless some entries were dropped, the delays would add up: the patterns of later episodes
// would lose their timing, and the last faults would be due after the end of the run. dropLate
// estimates the delays from Variant.busy, and drops the entries that would be over one election
// time late. It also drops those that should have ended by then, because the faults of a repetition
// would otherwise pile up. On a concurrent target, all of this applies to each lane separately.
func (g *generator) dropLate(s Schedule) (kept Schedule) {
	slices.SortStableFunc(s, func(a, b Entry) int { return cmp.Compare(a.At, b.At) })
	// idleAt is when the runner will have dealt with all entries kept so far, by lane.
	idleAt := map[string]time.Duration{}
	concurrent := g.opts.supports(needConcurrency)
	for _, e := range s {
		lane := noLane
		if concurrent {
			lane = laneOf(e.Fault)
		}
		lag := idleAt[lane] - e.At
		alreadyOver := e.For > 0 && lag > e.For
		if lag > g.election() || alreadyOver {
			continue
		}
		kept = append(kept, e)
		idleAt[lane] = max(idleAt[lane], e.At) + g.pace.scale(formOf(e.Fault).variant.busy)
	}
	return kept
}
