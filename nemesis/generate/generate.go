package generate

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// Every system gets its schedules from this generator. A schedule is built in four stages:
//
//  1. The run is divided into episodes. The faults of an episode follow one pattern, such as a
//     chain or a repetition.
//  2. Faults for which the runner would have no time are dropped; see dropLate.
//  3. Power losses of all stores, and faults that outlast leases, are added.
//  4. So are the other faults that belong to no episode: a rolling upgrade, interruptions of clients,
//     crashes at file operations, restarts with other settings, late connections, slowdowns, and faults
//     of single clients.
//
// The target's capabilities decide which faults are generated. Its election time only stretches
// durations.
//
// Adding, removing or reordering a call of the random generator changes all later faults of every
// seed, and with them the samples in the manual.

const (
	// The chaos phase ends with a quiet period, so that recovery is also tested under load. It
	// takes 1/quietShare of the phase.
	quietShare = 5
	// quietMax bounds the quiet period, at the pace of a simulated system.
	quietMax       = 2 * time.Second
	clientsDefault = 8
)

type generator struct {
	*fault.Dice
	// selection bounds the faults; see allows.
	selection nemesis.Selection
	// episodeEnd is the end of the current episode. No fault of the episode starts later.
	episodeEnd time.Duration
	// heldUntil is the end of the latest round with a hold, which delays the next episode.
	heldUntil time.Duration
	// episodeEntriesMax is the number of entries that each episode may have.
	episodeEntriesMax int
	// quiet is the length of the quiet period at the end of the chaos phase.
	quiet time.Duration
	// timedEntries holds the entries so far that have a duration. New entries must be compatible
	// with those that they overlap.
	timedEntries []fault.Entry
	// slow holds the slowdowns of the run. They are chosen first, so that patterns can allow for them.
	slow nemesis.Schedule
	// noExits is set if the run omits the faults that end a process.
	noExits bool
}

// Schedule generates a schedule for a chaos phase of the given duration on a cluster with the given
// number of stores. rng determines which variants participate, how frequent each is, and how long
// faults last. Every fault ends before the phase does. Unavailable variants are omitted;
// [fault.Variant.Unavailable] gives the reason. The same rng state yields the same schedule.
func Schedule(
	rng *rand.Rand, selection nemesis.Selection, duration time.Duration, stores int, opts fault.Options,
) nemesis.Schedule {
	s, _ := Episodes(rng, selection, duration, stores, opts)
	return s
}

// Episodes is like Schedule, but also returns the episodes of the schedule, in order. The
// faults of a rolling upgrade, and power losses of all stores, may belong to none of them.
func Episodes(
	rng *rand.Rand, selection nemesis.Selection, duration time.Duration, stores int, opts fault.Options,
) (nemesis.Schedule, []Episode) {
	g := newGenerator(rng, selection, duration, stores, opts)
	if g.End < time.Millisecond {
		return nil, nil
	}
	s, episodes := g.allFaults()
	return g.ensureCrash(s), episodes
}

// allFaults generates the episodes, and the faults that belong to none.
func (g *generator) allFaults() (nemesis.Schedule, []Episode) {
	enabled := g.enabled()
	if s, pattern := g.uniformRun(enabled); len(s) > 0 {
		return s, []Episode{{Pattern: pattern}}
	}
	g.slow = g.slowdowns(enabled)
	s, episodes := g.schedule(xslices.Filter(enabled, g.isEpisodic))
	// These variants come last, so that the other faults are the same as without them.
	if nemesis.Includes(enabled, catalog.Upgrades.Name) {
		s = append(s, g.rollout(enabled)...)
	}
	if nemesis.Includes(enabled, catalog.Interruptions.Name) &&
		(hasFewFamilies(enabled) || !xrand.OneIn(g.Rand, uninterruptedOdds)) {
		s = append(s, g.interruptions()...)
	}
	if nemesis.Includes(enabled, catalog.TargetedCrashes.Name) && g.HasSimulatedDisks() {
		s = append(g.fileCrashes(enabled), s...)
	}
	if nemesis.Includes(enabled, catalog.Reconfigurations.Name) {
		s = append(s, g.reconfigurations(hasFewFamilies(enabled))...)
	}
	if nemesis.Includes(enabled, catalog.FileErrors.Name) {
		s = append(g.fileErrors(enabled), s...)
	}
	s = append(s, g.lateConnections(enabled, s)...)
	s = append(g.slow, s...)
	// A user who names few families expects all their faults, and so does one who has no others.
	isChosen := g.Options.Supports(fault.NeedProcesses) && hasFewFamilies(g.selection.Variants())
	isCertain := isChosen || len(s) == 0
	ofClients := g.clientFaults(enabled, isCertain)
	maySpareNodes := g.Options.Lease > 0 && len(ofClients) > 0 && !nemesis.Includes(enabled, catalog.Upgrades.Name)
	if maySpareNodes && xrand.OneIn(g.Rand, sparedNodesOdds) {
		return ofClients, nil
	}
	return append(s, ofClients...), episodes
}

// uniformRunElectionsMax bounds the length of a run of uniformRun, whose entries must last until its end.
const uniformRunElectionsMax = 60

// uniformRun returns the schedule and the pattern of a run that has only one kind of rounds, or nil for any other
// run. A user who names few families, or who tests an upgrade or leases, expects those faults in each run.
func (g *generator) uniformRun(enabled []fault.Variant) (_ nemesis.Schedule, pattern string) {
	needsOthers := hasFewFamilies(enabled) || nemesis.Includes(enabled, catalog.Upgrades.Name) || g.Options.Lease > 0
	if !g.isLongRun() || g.End > uniformRunElectionsMax*g.Election() || needsOthers || g.Options.Light {
		return nil, ""
	}
	episodic := xslices.Filter(enabled, g.isEpisodic)
	switch draw := g.Rand.Float64(); {
	case draw < heldRunShare && nemesis.Includes(enabled, catalog.GoroutinePauses.Name):
		return g.dropLate(g.windows(g.omitExits(episodic), 0 /* at */)), windowPattern
	case draw >= 1-reshuffledRunShare:
		return g.dropLate(g.rounds(episodic, 0 /* at */, (*round).reshuffles)), successionPattern
	}
	return nil, ""
}

// One in sparedNodesOdds runs with leases has only faults of clients. While the nodes are unavailable, no
// other client can take over a lease that has expired.
const sparedNodesOdds = 2

// isEpisodic reports whether a variant's faults take part in episodes and patterns.
func (g *generator) isEpisodic(v fault.Variant) bool {
	switch v.Name {
	case catalog.TargetedCrashes.Name:
		return !g.HasSimulatedDisks()
	case catalog.Upgrades.Name, catalog.Interruptions.Name, catalog.Reconfigurations.Name, catalog.FileErrors.Name:
		return false
	}
	return v.IsGenerated() && !slowsDown(v)
}

// newGenerator returns a generator for a chaos phase of the given duration. It sorts the crash
// points, so that their order does not affect the schedule, and omits the states whose causes are not
// selected.
func newGenerator(
	rng *rand.Rand, selection nemesis.Selection, duration time.Duration, stores int, opts fault.Options,
) *generator {
	opts.CrashPoints = slices.Sorted(slices.Values(opts.CrashPoints))
	opts.States = xslices.Filter(opts.States, func(s target.TriggerState) bool {
		cause := causeVariant(s.By)
		return !nemesis.Includes(catalog.Variants, cause) || selection.Includes(cause)
	})
	opts.Clients = cmp.Or(opts.Clients, clientsDefault)
	pace := target.TimeScaleOf(opts.Target)
	quiet := min(duration/quietShare, pace.Scale(quietMax))
	g := &generator{
		Dice:              &fault.Dice{Rand: rng, StoreCount: stores, Options: opts, Pace: pace, End: duration - quiet},
		selection:         selection,
		episodeEnd:        duration - quiet,
		episodeEntriesMax: expectedEntriesMax,
		quiet:             quiet,
	}
	g.IsSelected = func(v fault.Variant) bool { return g.selection.Has(v) } // withCause extends the selection

	if g.isLongRun() { // its last faults mostly end long before their limits
		g.quiet = g.Election()
		g.End, g.episodeEnd = duration-g.quiet, duration-g.quiet
	}
	return g
}

// enabled returns the selected variants that are available, and generate faults of nodes.
func (g *generator) enabled() []fault.Variant {
	return xslices.Filter(g.selection.Variants(), func(v fault.Variant) bool {
		return v.IsGenerated() && v.Unavailable(g.StoreCount, g.Options) == ""
	})
}

// schedule generates the faults of the given variants, which must be available.
func (g *generator) schedule(variants []fault.Variant) (nemesis.Schedule, []Episode) {
	if len(variants) == 0 {
		return nil, nil
	}
	if g.isSharded() && len(g.Options.BusyRegions) == 0 {
		g.Focus = g.RandomExtremity()
	}
	remaining := g.omitExits(variants)
	s, episodes := g.episodes(g.withConditions(remaining))
	s = g.dropLate(append(s, g.installationFaults(remaining, episodes)...))
	s = g.ensureEffect(remaining, s)
	s = slices.Concat(s, g.certainTrap(remaining), g.blackouts(variants))
	return g.withLeaseFaults(variants, s), episodes
}

// One in noExitOdds runs has no fault that ends a process.
const noExitOdds = 4

// omitExits makes some runs of a target with processes omit the faults that end one, and returns the
// variants that remain. Those faults mask other bugs: a restart erases wrong state in memory and
// closes the clients' streams.
func (g *generator) omitExits(all []fault.Variant) []fault.Variant {
	g.noExits = g.Options.Supports(fault.NeedProcesses) && xrand.OneIn(g.Rand, noExitOdds) && !g.mustCrash()
	remaining := xslices.Filter(all, func(v fault.Variant) bool { return !g.noExits || g.fault(v) != nil })
	if len(remaining) > 0 {
		return remaining
	}
	// Every requested fault ends a process, and the run must not be empty.
	g.noExits = false
	return all
}

func endsProcess(f fault.Fault) bool {
	switch f := fault.UnwrapWhen(f).(type) {
	case catalog.CrashAt:
		return f.Act.Kind == target.ActCrash
	case catalog.DeposedLeader:
		return !f.Transfer
	case catalog.Restart, catalog.Reconfigure, catalog.ReplaceMember:
		return true
	}
	return fault.TraitsOf(f)&(fault.TakesStore|fault.TakesStores) != 0
}
