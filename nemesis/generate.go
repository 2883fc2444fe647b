package nemesis

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
)

// Every system gets its schedules from this generator. A schedule is built in four steps:
//
//  1. The run is divided into episodes (generate_episodes.go). The faults of an episode follow one
//     pattern, such as a chain or a repetition (generate_patterns.go).
//  2. Faults for which the runner would have no time are dropped (generate_fit.go).
//  3. Power losses of all stores, and faults that outlast leases, are added (generate_systems.go).
//  4. A rolling upgrade (generate_rollout.go) and interruptions of clients
//     (generate_interruptions.go) are added, and so are the crashes of a simulated store at its file
//     operations (generate_file_crashes.go), restarts with other settings (reconfigure.go), and faults of
//     single clients (client_fault.go).
//
// The target's capabilities decide which faults are generated. Its election time only stretches
// durations.
//
// Failures are reported by seed, so a seed should yield the same schedule in later builds. Adding,
// removing or reordering a call of the random generator changes all later faults.

const (
	// The chaos phase ends with a quiet period, so that recovery is also tested under load. It
	// takes 1/quietShare of the phase.
	quietShare = 5
	// quietMax bounds the quiet period, at the pace of a simulated system.
	quietMax = 2 * time.Second
	// clientsDefault is the default of Options.Clients.
	clientsDefault = 8
)

// generator holds the state of schedule generation.
type generator struct {
	// rng is the source of all choices.
	rng *rand.Rand
	// selection bounds the faults; see allows.
	selection Selection
	// stores is the number of stores at the start of the run.
	stores int
	// opts has its defaults filled in.
	opts Options
	// pace is the target's time scale.
	pace timeScale
	// end is the time by which all faults end.
	end time.Duration
	// episodeEnd is the end of the current episode. No fault of the episode starts later.
	episodeEnd time.Duration
	// episodeEntriesMax is the number of entries that each episode may have.
	episodeEntriesMax int
	// quiet is the length of the quiet period at the end of the chaos phase.
	quiet time.Duration
	// singleVariant is set if independent faults come from only one variant.
	singleVariant bool
	// focus selects the region that most faults target, if any.
	focus extremity
	// pinned, if set, is the result of store and leader. It lets faultOn aim any fault at one
	// store.
	pinned Selector
	// pinnedRegion, if not nil, is the result of region. It aims all faults of a race at one region.
	pinnedRegion *uint64
	// timedEntries holds the entries so far that have a duration. New entries must be compatible
	// with those that they overlap.
	timedEntries []Entry
	// noExits is set if the run omits the faults that end a process.
	noExits bool
}

// Generate generates a schedule for a chaos phase of the given duration on a cluster with the given
// number of stores. rng determines which variants participate, how frequent each is, and how long
// faults last. Every fault ends before the phase does. Unavailable variants are omitted;
// [Variant.Unavailable] gives the reason. The same rng state yields the same schedule.
func Generate(rng *rand.Rand, selection Selection, duration time.Duration, stores int, opts Options) Schedule {
	s, _ := GenerateEpisodes(rng, selection, duration, stores, opts)
	return s
}

// GenerateEpisodes is like Generate, but also returns the episodes of the schedule, in order. The
// faults of a rolling upgrade, and power losses of all stores, may belong to none of them.
func GenerateEpisodes(
	rng *rand.Rand, selection Selection, duration time.Duration, stores int, opts Options,
) (Schedule, []Episode) {
	g := newGenerator(rng, selection, duration, stores, opts)
	if g.end < time.Millisecond {
		return nil, nil
	}
	enabled := g.enabled()
	s, episodes := g.schedule(filter(enabled, g.isEpisodic))
	// These variants come last, so that the other faults are the same as without them.
	if includes(enabled, upgrades.Name) {
		s = append(s, g.rollout(enabled)...)
	}
	if includes(enabled, interruptions.Name) && (hasFewFamilies(enabled) || !xrand.OneIn(g.rng, uninterruptedOdds)) {
		s = append(s, g.interruptions()...)
	}
	if includes(enabled, targetedCrashes.Name) && g.hasSimulatedDisks() {
		s = append(g.fileCrashes(enabled), s...)
	}
	if includes(enabled, reconfigurations.Name) {
		s = append(s, g.reconfigurations(hasFewFamilies(enabled))...)
	}
	if includes(enabled, fileErrors.Name) {
		s = append(g.fileErrors(enabled), s...)
	}
	// A user who names few families expects all their faults, and so does one who has no others.
	isCertain := len(s) == 0 || (g.opts.supports(needProcesses) && hasFewFamilies(selection.Variants()))
	ofClients := g.clientFaults(enabled, isCertain)
	maySpareNodes := opts.Lease > 0 && len(ofClients) > 0 && !includes(enabled, upgrades.Name)
	if maySpareNodes && xrand.OneIn(g.rng, sparedNodesOdds) {
		return ofClients, nil
	}
	return append(s, ofClients...), episodes
}

// One in sparedNodesOdds runs with leases has only faults of clients. While the nodes are unavailable, no
// other client can take over a lease that has expired.
const sparedNodesOdds = 2

// isEpisodic reports whether a variant's faults take part in episodes and patterns.
func (g *generator) isEpisodic(v Variant) bool {
	if v.Name == targetedCrashes.Name {
		return !g.hasSimulatedDisks()
	}
	return v.isGenerated() && v.Name != upgrades.Name && v.Name != interruptions.Name &&
		v.Name != reconfigurations.Name && v.Name != fileErrors.Name
}

// newGenerator returns a generator for a chaos phase of the given duration. It sorts the crash
// points, so that their order does not affect the schedule, and omits the states whose causes are not
// selected.
func newGenerator(rng *rand.Rand, selection Selection, duration time.Duration, stores int, opts Options) *generator {
	opts.CrashPoints = slices.Sorted(slices.Values(opts.CrashPoints))
	opts.States = filter(opts.States, func(s TriggerState) bool {
		cause := causeVariant(s.By)
		return !includes(allVariants, cause) || selection.Includes(cause)
	})
	opts.Clients = cmp.Or(opts.Clients, clientsDefault)
	pace := timeScaleOf(opts.target)
	quiet := min(duration/quietShare, pace.scale(quietMax))
	return &generator{
		rng:               rng,
		selection:         selection,
		stores:            stores,
		opts:              opts,
		pace:              pace,
		end:               duration - quiet,
		episodeEnd:        duration - quiet,
		episodeEntriesMax: expectedEntriesMax,
		quiet:             quiet,
	}
}

// enabled returns the selected variants that are available, and generate faults of nodes.
func (g *generator) enabled() []Variant {
	return filter(g.selection.Variants(), func(v Variant) bool {
		return v.isGenerated() && v.Unavailable(g.stores, g.opts) == ""
	})
}

// schedule generates the faults of the given variants, which must be available.
func (g *generator) schedule(variants []Variant) (Schedule, []Episode) {
	if len(variants) == 0 {
		return nil, nil
	}
	if g.isSharded() && len(g.opts.BusyRegions) == 0 {
		g.focus = g.randomExtremity()
	}
	remaining := g.omitExits(variants)
	s, episodes := g.episodes(g.withConditions(remaining))
	s = g.dropLate(s)
	s = g.ensureEffect(remaining, s)
	s = append(s, g.blackout(variants, s)...)
	return g.withLeaseFaults(variants, s), episodes
}

// One in noExitOdds runs has no fault that ends a process.
const noExitOdds = 4

// omitExits makes some runs of a target with processes omit the faults that end one, and returns the
// variants that remain. Those faults mask other bugs: a restart erases wrong state in memory and
// closes the clients' streams.
func (g *generator) omitExits(all []Variant) []Variant {
	g.noExits = g.opts.supports(needProcesses) && xrand.OneIn(g.rng, noExitOdds)
	remaining := filter(all, func(v Variant) bool { return !g.noExits || g.fault(v) != nil })
	if len(remaining) > 0 {
		return remaining
	}
	// Every requested fault ends a process, and the run must not be empty.
	g.noExits = false
	return all
}

// endsProcess reports whether a fault makes a store's process exit.
func endsProcess(f Fault) bool {
	switch f := unwrapWhen(f).(type) {
	case crashAt:
		return f.Act.Kind == ActCrash
	case deposedLeader:
		return !f.Transfer
	case restartFault, reconfigureFault, replaceMember:
		return true
	}
	return traitsOf(f)&(takesStore|takesStores) != 0
}

// fewFaults is the number of different unconditional faults below which a schedule must include one that
// is guaranteed to take effect.
const fewFaults = 8

// ensureEffect adds a fault halfway through the run if all faults of s might have no effect. Such a
// run would test nothing.
func (g *generator) ensureEffect(variants []Variant, s Schedule) Schedule {
	isEffective := func(f Fault) bool { return traitsOf(f)&alwaysEffective != 0 }
	different := map[string]bool{}
	for _, e := range s {
		if !isConditional(e.Fault) {
			different[Text(e.Fault)] = true
		}
	}
	if len(different) < fewFaults {
		s = g.ensureFault(variants, s, isEffective)
	}
	if slices.ContainsFunc(s, func(e Entry) bool { return isConditional(e.Fault) }) {
		s = g.ensureFault(variants, s, func(f Fault) bool { return !isConditional(f) })
	}
	needsNoSpareStore := func(f Fault) bool { return traitsOf(f)&needsSpareStore == 0 }
	if g.opts.FullyReplicated {
		s = g.ensureFault(variants, s, needsNoSpareStore)
	}
	return s
}

// ensureTries is the number of faults of each variant among which ensureFault searches. It is large,
// because only a rare form of a variant may qualify.
const ensureTries = 256

// ensureFault adds a fault that satisfies want, unless s has one or the variants yield none that
// fits.
func (g *generator) ensureFault(variants []Variant, s Schedule, want func(Fault) bool) Schedule {
	if slices.ContainsFunc(s, func(e Entry) bool { return want(e.Fault) }) {
		return s
	}
	for range faultTries {
		f := g.sampleFault(variants, ensureTries*len(variants), want)
		if f == nil {
			break
		}
		if e, ok := g.entryOf(f, (g.end / 2).Truncate(time.Millisecond), g.randomLength); ok {
			return append(s, e)
		}
	}
	return s
}
