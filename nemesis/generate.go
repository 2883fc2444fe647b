package nemesis

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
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
	*Dice
	// selection bounds the faults; see allows.
	selection Selection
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
	timedEntries []Entry
	// slow holds the slowdowns of the run. They are chosen first, so that patterns can allow for them.
	slow Schedule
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
	s, episodes := g.allFaults()
	return g.ensureCrash(s), episodes
}

// allFaults generates the episodes, and the faults that belong to none.
func (g *generator) allFaults() (Schedule, []Episode) {
	enabled := g.enabled()
	if s := g.heldRun(enabled); len(s) > 0 {
		return s, []Episode{{Pattern: windowPattern}}
	}
	g.slow = g.slowdowns(enabled)
	s, episodes := g.schedule(xslices.Filter(enabled, g.isEpisodic))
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
	s = append(s, g.lateConnections(enabled, s)...)
	s = append(g.slow, s...)
	// A user who names few families expects all their faults, and so does one who has no others.
	isChosen := g.opts.supports(needProcesses) && hasFewFamilies(g.selection.Variants())
	isCertain := isChosen || len(s) == 0
	ofClients := g.clientFaults(enabled, isCertain)
	maySpareNodes := g.opts.Lease > 0 && len(ofClients) > 0 && !includes(enabled, upgrades.Name)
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
	switch v.Name {
	case targetedCrashes.Name:
		return !g.hasSimulatedDisks()
	case upgrades.Name, interruptions.Name, reconfigurations.Name, fileErrors.Name:
		return false
	}
	return v.isGenerated() && !v.slowsDown()
}

// newGenerator returns a generator for a chaos phase of the given duration. It sorts the crash
// points, so that their order does not affect the schedule, and omits the states whose causes are not
// selected.
func newGenerator(rng *rand.Rand, selection Selection, duration time.Duration, stores int, opts Options) *generator {
	opts.CrashPoints = slices.Sorted(slices.Values(opts.CrashPoints))
	opts.States = xslices.Filter(opts.States, func(s target.TriggerState) bool {
		cause := causeVariant(s.By)
		return !includes(allVariants, cause) || selection.Includes(cause)
	})
	opts.Clients = cmp.Or(opts.Clients, clientsDefault)
	pace := timeScaleOf(opts.target)
	quiet := min(duration/quietShare, pace.scale(quietMax))
	g := &generator{
		Dice:              &Dice{rng: rng, stores: stores, opts: opts, pace: pace, end: duration - quiet},
		selection:         selection,
		episodeEnd:        duration - quiet,
		episodeEntriesMax: expectedEntriesMax,
		quiet:             quiet,
	}
	g.IsSelected = func(v Variant) bool { return g.selection.has(v) } // withCause extends the selection
	if g.isLongRun() {                                                // its last faults mostly end long before their limits
		g.quiet = g.election()
		g.end, g.episodeEnd = duration-g.quiet, duration-g.quiet
	}
	return g
}

// enabled returns the selected variants that are available, and generate faults of nodes.
func (g *generator) enabled() []Variant {
	return xslices.Filter(g.selection.Variants(), func(v Variant) bool {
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
func (g *generator) omitExits(all []Variant) []Variant {
	g.noExits = g.opts.supports(needProcesses) && xrand.OneIn(g.rng, noExitOdds) && !g.mustCrash()
	remaining := xslices.Filter(all, func(v Variant) bool { return !g.noExits || g.fault(v) != nil })
	if len(remaining) > 0 {
		return remaining
	}
	// Every requested fault ends a process, and the run must not be empty.
	g.noExits = false
	return all
}

func endsProcess(f Fault) bool {
	switch f := unwrapWhen(f).(type) {
	case crashAt:
		return f.Act.Kind == target.ActCrash
	case deposedLeader:
		return !f.Transfer
	case restartFault, reconfigureFault, replaceMember:
		return true
	}
	return traitsOf(f)&(takesStore|takesStores) != 0
}

// Options describes the cluster for which a schedule is generated.
type Options struct {
	// target is the system that the schedule is for. Faults that need a capability it lacks are not
	// generated. Nil means a target with all capabilities of a simulated system and store IDs
	// starting at 1.
	target target.Target
	// Clients is the number of clients, for partitions that divide them. Zero selects a default of
	// 8.
	Clients int
	// CrashPoints lists the failpoints at which a node can crash.
	CrashPoints []string
	// BusyRegions lists the indexes of the regions that clients will use. It is meant for clusters
	// so large that random indexes would rarely hit those regions. Half of the faults target a busy
	// region, and half target any region. If the list is empty, region indexes are generated like
	// all other indexes.
	BusyRegions []uint64
	// Regions is the total number of regions. It must be positive if BusyRegions is not empty.
	Regions uint64
	// Election is the time that the cluster needs to elect a leader. Only the faults of steps follow it.
	// Zero selects the target's Pace.
	Election time.Duration
	// Lease is the duration of the leases that clients hold, or 0 if they hold none. Some faults
	// then outlast it.
	Lease time.Duration
	// InterruptionGap is the typical time between two interruptions of clients. Zero selects a default
	// that suits operations of few steps.
	InterruptionGap time.Duration
	// Light selects only independent faults, four times less frequent than usual, for behavior that
	// takes time to develop.
	Light bool
	// LossyStart lets a plan disturb the messages of the system's start, at times heavily.
	LossyStart bool
	// FullyReplicated is true if every store holds every region, so that no replica can be added.
	FullyReplicated bool
	// PDs is the number of PD members. Zero means one, unless the target has no PD.
	PDs int
	// ErrorPoints lists the failpoints at which operations can fail.
	ErrorPoints []string
	// States lists the states that can trigger faults.
	States []target.TriggerState
	// Unchangeable lists the roles whose nodes have no setting that can change. Uniform also lists those
	// whose nodes must all change at once.
	Unchangeable, Uniform []target.Role
}

// OptionsFor returns the options that describe t in its current state.
func OptionsFor(t target.Target) Options {
	o := Options{target: t, Clients: len(clientsOf(t)), PDs: len(pdsOf(t)), FullyReplicated: isFullyReplicated(t)}
	o.CrashPoints, o.ErrorPoints = SplitPoints(failpointsOf(t))
	o.Unchangeable, o.Uniform = fixedRoles(t)
	if triggers := target.TraitsOf(t).Triggers; triggers != nil {
		o.States = triggers()
		return o
	}
	for _, s := range statesOf(t) {
		o.States = append(o.States, target.TriggerState{State: s})
	}
	return o
}

// fixedRoles returns Options.Unchangeable and Options.Uniform for a target.
func fixedRoles(t target.Target) (unchangeable, uniform []target.Role) {
	roles := []target.Role{target.RoleStore, target.RolePD}
	settings, ok := target.As[target.Reconfigurations](t)
	if !ok {
		return roles, roles
	}
	for _, role := range roles {
		alone, together := settings.Changeable(role)
		if !alone {
			uniform = append(uniform, role)
		}
		if !alone && !together {
			unchangeable = append(unchangeable, role)
		}
	}
	return unchangeable, uniform
}

func isFullyReplicated(t target.Target) bool {
	stores := storesOf(t)
	lacksStore := func(r target.Region) bool { return len(xslices.Difference(stores, r.Stores())) > 0 }
	return !slices.ContainsFunc(regionsOf(t), lacksStore)
}

// unsupportedReason describes a capability that f needs and the target lacks, or returns "".
func (o Options) unsupportedReason(f Fault) string { return o.missingCapability(needsOf(f)) }

// missingCapability describes the first of needs that the target lacks, or returns "".
func (o Options) missingCapability(needs []requirement) string {
	for _, need := range needs {
		switch {
		case o.target == nil && need.processOnly:
			return fmt.Sprintf("not available here: simulated systems do not support %v", need)
		case o.target != nil && !need.supportedBy(o.target):
			return fmt.Sprintf("not available here: this system does not support %v", need)
		}
	}
	return ""
}

func (o Options) supports(need requirement) bool {
	if o.target == nil {
		return !need.processOnly
	}
	return need.supportedBy(o.target)
}

func (o Options) hasRole(role target.Role) bool {
	return o.target == nil || len(target.NodesOf(o.target, role)) > 0
}
