package nemesis

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/world"
)

// A schedule is generated in one of two ways; see generator.plan.
//
// A target that implements Pace gets a sequence of episodes (generate_episodes.go), and blackouts
// on top of them (generate_systems.go).
//
// Any other target, such as the simulated store, gets independent faults. The seed first chooses
// the participating families, their rates and the mean gap, and faults then arrive as a Poisson
// process. Scenarios (generate_scenarios.go) and removals of PD members are added on top.
//
// Either way, a rolling upgrade is generated last (generate_rollout.go).
//
// A seed must yield the same schedule in every build, as far as possible, because failures are
// reported by seed. Adding, removing or reordering a call of the random generator changes all later
// faults.

// Parameters of schedule generation. Rates and durations are log-uniform, so that every order of
// magnitude is equally likely.
const (
	// faultDurationMin and faultDurationMax bound the duration of most faults.
	faultDurationMin = 50 * time.Millisecond
	faultDurationMax = 3 * time.Second
	// longFaultMin and longFaultMax bound faults that must outlast timeouts, such as a disk stall
	// or the loss of a leader.
	longFaultMin = 500 * time.Millisecond
	longFaultMax = 6 * time.Second
	// gapMin and gapMax bound the mean time between faults, which is chosen once per run or
	// episode.
	gapMin = 100 * time.Millisecond
	gapMax = 1500 * time.Millisecond
	// builtinGapMin and builtinGapMax replace them for Ordeal's own store.
	builtinGapMin = 60 * time.Millisecond
	builtinGapMax = time.Second
	// lightGap is the factor by which gaps are longer in a light schedule.
	lightGap = 4
	// expectedEntriesMax bounds the expected number of faults in a schedule. Long runs get larger
	// gaps, so that faults continue to the end.
	expectedEntriesMax = generatedMax * 3 / 4
	// entryBatchMax is the maximum number of entries generated together: a conditional fault, the
	// fault that causes its condition, and a fallback in case all others have no effect.
	entryBatchMax = 3
	// A seed scales each family's weight by up to 2^skew in either direction.
	skew = 2
	// One in overlapOdds faults may overlap another of its family.
	overlapOdds = 4

	// The chaos phase ends with a quiet period, so that recovery is also tested under load. It
	// takes 1/quietShare of the phase.
	quietShare = 5
	// quietMax bounds the quiet period, at the pace of a simulated system.
	quietMax = 2 * time.Second

	// ordinalLimit is the exclusive upper bound on generated indexes. Indexes wrap around, so any
	// value is valid.
	ordinalLimit = 64
	// clientsDefault is the default of Options.Clients.
	clientsDefault = 8

	// lastOrdinal is an index that selects the last item of any list with up to 22 items. This
	// works because indexes wrap around, and lastOrdinal is one less than the least common multiple
	// of the numbers 1 to 22.
	lastOrdinal = 232792560 - 1
	// In half of the runs of Ordeal's own store, the faults focus on the first or the last region,
	// and only one fault in unfocusedOdds targets a random region. The first and last regions keep
	// their positions across splits and merges, so focused faults also interact more often.
	unfocusedOdds = 4
)

// generator holds the state of schedule generation.
type generator struct {
	// rng is the source of all choices. Scenarios and PD removals replace it with their own
	// streams.
	rng *rand.Rand
	// stores is the number of stores at the start of the run.
	stores int
	// opts has its defaults filled in.
	opts Options
	// pace is the target's time scale.
	pace timeScale
	// end is the time by which all faults end. During an episode, it is the end of that episode.
	end time.Duration
	// quiet is the length of the quiet period at the end of the chaos phase.
	quiet time.Duration
	// singleFamily is set if independent faults come from only one family.
	singleFamily bool
	// focus selects the region that most faults target, if any.
	focus extremity
	// pinned, if set, is the result of store and leader. It lets faultOn aim any fault at one
	// store.
	pinned Selector
	// timedEntries holds the entries so far that have a duration. New entries must be compatible
	// with those that they overlap.
	timedEntries []Entry
	// noExits is set if the run omits the faults that end a process.
	noExits bool
}

// Plan is a schedule together with the parameters from which it was generated.
type Plan struct {
	Schedule Schedule
	// Gap is the mean time between two faults. Gap and Shares are not set for a real system.
	Gap time.Duration
	// Shares lists the participating families and their expected shares of the faults.
	Shares []Share
}

// Share is a family's expected fraction of the faults, from 0 to 1.
type Share struct {
	Family   string
	Fraction float64
}

// Generate generates a schedule for a chaos phase of the given duration on a cluster with the given
// number of stores. rng determines which families participate, how frequent each is, and how long
// faults last. Every fault ends before the phase does. Unavailable families are omitted;
// [Family.Unavailable] gives the reason. The same rng state yields the same schedule.
func Generate(rng *rand.Rand, families []Family, duration time.Duration, stores int, opts Options) Schedule {
	return GeneratePlan(rng, families, duration, stores, opts).Schedule
}

// GeneratePlan is like Generate, but also returns the parameters of the schedule.
func GeneratePlan(rng *rand.Rand, families []Family, duration time.Duration, stores int, opts Options) (plan Plan) {
	enabled := filter(families, func(f Family) bool { return f.Unavailable(stores, opts) == "" })
	d := newGenerator(rng, duration, stores, opts)
	if d.end < time.Millisecond {
		return plan
	}
	end := d.end // episodes change it
	plan = d.plan(filter(enabled, func(f Family) bool { return f.Name != upgrades.Name }))
	if includes(enabled, upgrades.Name) { // last, so that the other faults are the same as without it
		d.end = end
		plan.Schedule = append(plan.Schedule, d.rollout(enabled)...)
	}
	return plan
}

// plan generates the faults of the enabled families.
func (g *generator) plan(enabled []Family) (plan Plan) {
	if len(enabled) == 0 {
		return plan
	}
	all := slices.DeleteFunc(slices.Clone(enabled), isScenarioOnly)
	if len(all) == 0 {
		return Plan{Schedule: g.addScenarios(enabled, 0)}
	}
	if isPaced(g.opts.Target) {
		return Plan{Schedule: g.withLeaseFaults(all, append(g.episodes(all), g.blackout(all)...))}
	}
	g.singleFamily = len(all) == 1
	if g.opts.Target == nil && len(g.opts.BusyRegions) == 0 {
		g.focus = g.randomExtremity()
	}
	families := g.swarm(all)
	rates := g.rates(families)
	sum := 0.0
	for _, r := range rates {
		sum += r
	}
	for i, f := range families {
		plan.Shares = append(plan.Shares, Share{Family: f.Name, Fraction: rates[i] / sum})
	}
	plan.Gap = g.meanGap()
	plan.Schedule = g.schedule(families, all, rates, 0, plan.Gap)
	plan.Schedule = append(plan.Schedule, g.addScenarios(enabled, len(plan.Schedule))...)
	plan.Schedule = append(plan.Schedule, g.pdRemovals(enabled, len(plan.Schedule))...)
	plan.Schedule = g.withLeaseFaults(all, plan.Schedule)
	return plan
}

// rates returns the families' weights, each scaled by a random factor.
func (g *generator) rates(families []Family) []float64 {
	rates := make([]float64, len(families))
	for i, f := range families {
		rates[i] = float64(f.Weight) * math.Exp2((2*g.rng.Float64()-1)*skew)
	}
	return rates
}

// meanGap returns a random mean time between independent faults.
func (g *generator) meanGap() time.Duration {
	gap := g.logUniform(g.gapRange())
	if g.opts.Light {
		gap *= lightGap
	}
	return max(gap, g.end/expectedEntriesMax)
}

// newGenerator returns a generator for a chaos phase of the given duration. It sorts the crash
// points, so that their order does not affect the schedule.
func newGenerator(rng *rand.Rand, duration time.Duration, stores int, opts Options) *generator {
	opts.CrashPoints = slices.Sorted(slices.Values(opts.CrashPoints))
	opts.Clients = cmp.Or(opts.Clients, clientsDefault)
	pace := timeScaleOf(opts.Target)
	quiet := min(duration/quietShare, pace.scale(quietMax))
	return &generator{rng: rng, stores: stores, opts: opts, pace: pace, end: duration - quiet, quiet: quiet}
}

// schedule generates independent faults of the participating families at the given rates, starting
// at from. all lists every available family.
func (g *generator) schedule(families, all []Family, rates []float64, from, gap time.Duration) (s Schedule) {
	for at := from + g.gap(gap); at < g.end && len(s)+entryBatchMax <= generatedMax; at += g.gap(gap) {
		if e, ok := g.entry(families[g.weightedIndex(rates)], at, g.randomLength); ok {
			s = append(append(s, e), g.causingEntries(e)...)
		}
	}
	for i := 0; len(s) == 0 && i < len(families); i++ {
		// A run that is too short for its rate still gets one fault.
		if e, ok := g.entry(families[i], from, g.randomLength); ok {
			s = append(append(s, e), g.causingEntries(e)...)
		}
	}
	hits := func(f Fault) bool { return traitsOf(f)&alwaysEffective != 0 }
	if len(s) < fewFaults && !slices.ContainsFunc(s, func(e Entry) bool { return hits(e.Fault) }) {
		// With so few faults, all of them might have no effect, and the run would test nothing.
		if e, ok := g.matchingEntry(hits, all, from); ok {
			return append(s, e)
		}
	}
	needsNone := func(f Fault) bool { return traitsOf(f)&needsSpareStore == 0 }
	if g.opts.FullyReplicated && !slices.ContainsFunc(s, func(e Entry) bool { return needsNone(e.Fault) }) {
		// All of these faults might have no effect, so add one that will.
		if e, ok := g.matchingEntry(needsNone, all, from); ok {
			return append(s, e)
		}
	}
	return s
}

// matchingEntry generates a fault that satisfies the given predicate, halfway between from and the
// end. It uses the first family that yields such a fault.
func (g *generator) matchingEntry(want func(Fault) bool, families []Family, from time.Duration) (Entry, bool) {
	for range matchingEntryTries {
		for _, f := range families {
			lasting := g.timedEntries
			if e, ok := g.entry(f, (from+g.end)/2, g.randomLength); ok && want(e.Fault) {
				return e, true
			}
			g.timedEntries = lasting // a discarded fault must not constrain later ones
		}
	}
	return Entry{}, false
}

// matchingEntryTries is the number of attempts per family.
const matchingEntryTries = 8

// fewFaults is the length below which a schedule must include a fault that is guaranteed to take
// effect.
const fewFaults = 8

// swarm chooses the participating families (swarm testing, Groce et al. 2012): all of them in a
// third of the runs, and otherwise each with probability 1/2. A bug that needs two particular
// faults to coincide is masked in runs where ten others interfere.
func (g *generator) swarm(families []Family) []Family {
	if g.rng.IntN(3) == 0 {
		return families
	}
	// One family participates in any case, so that the result is not empty.
	sure := g.rng.IntN(len(families))
	var in []Family
	for i, f := range families {
		if flip := g.rng.IntN(2) == 0; flip || i == sure {
			in = append(in, f)
		}
	}
	return in
}

// entry generates a fault of family f that starts at the given time. ok is false if the fault does
// not fit at that time. The length function chooses the duration, given the fault's usual range and
// the time available.
func (g *generator) entry(
	f Family, at time.Duration, length func(low, high, remaining time.Duration) time.Duration,
) (e Entry, ok bool) {
	e = Entry{At: at, Fault: g.fault(f)}
	if e.Fault == nil {
		return e, false
	}
	remaining := g.end - at
	if w, waits := e.Fault.(delayedFault); waits {
		e.Fault, ok = w.fit(g, remaining)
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

// randomLength returns a log-uniform duration in [low, high], capped at the remaining time.
func (g *generator) randomLength(low, high, remaining time.Duration) time.Duration {
	return g.logUniform(min(low, remaining), min(high, remaining))
}

// faultTries is the number of attempts to generate a fault that the target supports.
const faultTries = 32

// fault generates a fault of a family that the target supports, or returns nil.
func (g *generator) fault(f Family) Fault {
	for range faultTries {
		fault := f.generate(g)
		if g.opts.unsupportedReason(fault) == "" && !(g.noExits && endsProcess(fault)) {
			return fault
		}
	}
	return nil
}

// durationRange returns the range of durations for a fault.
func (g *generator) durationRange(f Fault) (low, high time.Duration) {
	switch takes := traitsOf(f); {
	case takes&takesAll != 0:
		return delayRoundDuration, delayRoundDuration
	case takes&outlastsTimeouts != 0:
		return g.scaleRange(longFaultMin, longFaultMax)
	case takes&takesStores != 0:
		// This range is not scaled. A short outage exercises recovery as well as a long one does,
		// and clients are blocked during the outage.
		return faultDurationMin, faultDurationMax
	}
	return g.scaleRange(faultDurationMin, faultDurationMax)
}

// gap returns an exponentially distributed time to the next fault, truncated to milliseconds and at
// least 1 ms.
func (g *generator) gap(mean time.Duration) time.Duration {
	return max(time.Millisecond, time.Duration(g.rng.ExpFloat64()*float64(mean)).Truncate(time.Millisecond))
}

// logUniform returns a log-uniform duration in [lo, hi], truncated to milliseconds.
func (g *generator) logUniform(lo, hi time.Duration) time.Duration {
	x := float64(lo) * math.Pow(float64(hi)/float64(lo), g.rng.Float64())
	return max(time.Millisecond, time.Duration(x).Truncate(time.Millisecond))
}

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
	return []extremity{noEnd, noEnd, firstEnd, lastEnd}[g.rng.IntN(4)]
}

// region returns a random region ordinal.
func (g *generator) region() uint64 {
	switch {
	case g.focus == firstEnd && g.rng.IntN(unfocusedOdds) > 0:
		return 0
	case g.focus == lastEnd && g.rng.IntN(unfocusedOdds) > 0:
		return lastOrdinal
	case len(g.opts.BusyRegions) == 0:
		return g.ordinal()
	case g.rng.IntN(2) == 0:
		return g.opts.BusyRegions[g.rng.IntN(len(g.opts.BusyRegions))]
	default:
		return g.rng.Uint64N(g.opts.Regions)
	}
}

// store returns a selector for a random store.
func (g *generator) store() Selector {
	if g.pinned.Kind != 0 {
		return g.pinned
	}
	i := g.rng.IntN(g.stores)
	if g.opts.Target != nil {
		return Store(storesOf(g.opts.Target)[i])
	}
	return Store(world.NodeID(1 + i))
}

// leader returns a selector for a random region's leader, or for any store if the target cannot
// identify leaders.
func (g *generator) leader() Selector {
	if g.pinned.Kind != 0 {
		return g.pinned
	}
	k := g.region()
	if g.opts.Target != nil && !needLeader.supportedBy(g.opts.Target) {
		return Selector{Kind: SelectAny, N: k}
	}
	return Leader(k)
}

// mask returns a random non-empty subset of n nodes, which is a proper subset if n > 1.
func (g *generator) mask(n int) uint64 {
	all := ^uint64(0) >> (64 - min(max(n, 1), 64))
	for all > 1 {
		// Only two of the 2^n values are rejected, so this terminates quickly.
		if m := g.rng.Uint64() & all; m != 0 && m != all {
			return m
		}
	}
	return all
}

// causingEntries generates a second fault right after e. The second fault either brings about the
// state or failpoint that e waits for, or creates a situation in which the stale messages from e
// can do harm. Without it, the condition would rarely occur in time, especially in schedules with
// few faults.
func (g *generator) causingEntries(e Entry) []Entry {
	cause := formOf(e.Fault).family.cause
	if cause == nil {
		return nil
	}
	by := cause(g, e.Fault)
	for _, f := range allFamilies {
		if f.Name != by || f.Unavailable(g.stores, g.opts) != "" {
			continue
		}
		if cause, ok := g.entry(f, e.At+time.Millisecond, g.randomLength); ok {
			return []Entry{cause}
		}
	}
	return nil
}
