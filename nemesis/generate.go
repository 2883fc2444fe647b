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
	// singleFamily is set if independent faults come from only one family.
	singleFamily bool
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
// number of stores. rng determines which families participate, how frequent each is, and how long
// faults last. Every fault ends before the phase does. Unavailable families are omitted;
// [Family.Unavailable] gives the reason. The same rng state yields the same schedule.
func Generate(rng *rand.Rand, families []Family, duration time.Duration, stores int, opts Options) Schedule {
	s, _ := GenerateEpisodes(rng, families, duration, stores, opts)
	return s
}

// GenerateEpisodes is like Generate, but also returns the episodes of the schedule, in order. The
// faults of a rolling upgrade, and power losses of all stores, may belong to none of them.
func GenerateEpisodes(
	rng *rand.Rand, families []Family, duration time.Duration, stores int, opts Options,
) (Schedule, []Episode) {
	g := newGenerator(rng, duration, stores, opts)
	if g.end < time.Millisecond {
		return nil, nil
	}
	enabled := filter(families, func(f Family) bool { return f.hasEntries() && f.unavailableOnNodes(stores, opts) == "" })
	s, episodes := g.schedule(filter(enabled, g.isEpisodic))
	// These families come last, so that the other faults are the same as without them.
	if includes(enabled, upgrades.Name) {
		s = append(s, g.rollout(enabled)...)
	}
	if includes(enabled, interruptions.Name) && (len(enabled) <= fewFamilies || !xrand.OneIn(g.rng, uninterruptedOdds)) {
		s = append(s, g.interruptions()...)
	}
	if includes(enabled, targetedCrashes.Name) && g.hasSimulatedDisks() {
		s = append(g.fileCrashes(enabled), s...)
	}
	if includes(enabled, reconfigurations.Name) {
		s = append(s, g.reconfigurations(len(enabled) <= fewFamilies)...)
	}
	if includes(enabled, fileErrors.Name) {
		s = append(g.fileErrors(enabled), s...)
	}
	// A user who names few families expects all their faults, and so does one who has no others.
	isCertain := len(s) == 0 || (g.opts.supports(needProcesses) && len(families) <= fewFamilies)
	ofClients := g.clientFaults(families, isCertain)
	maySpareNodes := opts.Lease > 0 && len(ofClients) > 0 && !includes(enabled, upgrades.Name)
	if maySpareNodes && xrand.OneIn(g.rng, sparedNodesOdds) {
		return ofClients, nil
	}
	return append(s, ofClients...), episodes
}

// One in sparedNodesOdds runs with leases has only faults of clients. While the nodes are unavailable, no
// other client can take over a lease that has expired.
const sparedNodesOdds = 2

// isEpisodic reports whether a family's faults take part in episodes and patterns.
func (g *generator) isEpisodic(f Family) bool {
	if f.Name == targetedCrashes.Name {
		return !g.hasSimulatedDisks()
	}
	return f.hasEntries() && f.Name != upgrades.Name && f.Name != interruptions.Name &&
		f.Name != reconfigurations.Name && f.Name != fileErrors.Name
}

// newGenerator returns a generator for a chaos phase of the given duration. It sorts the crash
// points, so that their order does not affect the schedule.
func newGenerator(rng *rand.Rand, duration time.Duration, stores int, opts Options) *generator {
	opts.CrashPoints = slices.Sorted(slices.Values(opts.CrashPoints))
	opts.Clients = cmp.Or(opts.Clients, clientsDefault)
	pace := timeScaleOf(opts.target)
	quiet := min(duration/quietShare, pace.scale(quietMax))
	return &generator{
		rng:               rng,
		stores:            stores,
		opts:              opts,
		pace:              pace,
		end:               duration - quiet,
		episodeEnd:        duration - quiet,
		episodeEntriesMax: expectedEntriesMax,
		quiet:             quiet,
	}
}

// schedule generates the faults of the given families, which must be available.
func (g *generator) schedule(families []Family) (Schedule, []Episode) {
	if len(families) == 0 {
		return nil, nil
	}
	if g.isSharded() && len(g.opts.BusyRegions) == 0 {
		g.focus = g.randomExtremity()
	}
	remaining := g.omitExits(families)
	s, episodes := g.episodes(remaining)
	s = g.dropLate(s)
	s = g.ensureEffect(remaining, s)
	s = append(s, g.blackout(families, s)...)
	return g.withLeaseFaults(families, s), episodes
}

// One in noExitOdds runs has no fault that ends a process.
const noExitOdds = 4

// omitExits makes some runs of a target with processes omit the faults that end one, and returns the
// families that remain. Those faults mask other bugs: a restart erases wrong state in memory and
// closes the clients' streams.
func (g *generator) omitExits(all []Family) []Family {
	g.noExits = g.opts.supports(needProcesses) && xrand.OneIn(g.rng, noExitOdds)
	remaining := filter(all, func(f Family) bool { return !g.noExits || g.fault(f) != nil })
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

// fewFaults is the number of different faults below which a schedule must include one that is guaranteed
// to take effect.
const fewFaults = 8

// ensureEffect adds a fault halfway through the run if all faults of s might have no effect. Such a
// run would test nothing.
func (g *generator) ensureEffect(families []Family, s Schedule) Schedule {
	isEffective := func(f Fault) bool { return traitsOf(f)&alwaysEffective != 0 }
	different := map[string]bool{}
	for _, e := range s {
		different[Text(e.Fault)] = true
	}
	if len(different) < fewFaults {
		s = g.ensureFault(families, s, isEffective)
	}
	needsNoSpareStore := func(f Fault) bool { return traitsOf(f)&needsSpareStore == 0 }
	if g.opts.FullyReplicated {
		s = g.ensureFault(families, s, needsNoSpareStore)
	}
	return s
}

// ensureTries is the number of faults of each family among which ensureFault searches. It is large,
// because only a rare form of a family may qualify.
const ensureTries = 256

// ensureFault adds a fault that satisfies want, unless s has one or the families yield none that
// fits.
func (g *generator) ensureFault(families []Family, s Schedule, want func(Fault) bool) Schedule {
	if slices.ContainsFunc(s, func(e Entry) bool { return want(e.Fault) }) {
		return s
	}
	for range faultTries {
		f := g.sampleFault(families, ensureTries*len(families), want)
		if f == nil {
			break
		}
		if e, ok := g.entryOf(f, (g.end / 2).Truncate(time.Millisecond), g.randomLength); ok {
			return append(s, e)
		}
	}
	return s
}
