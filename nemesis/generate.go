package nemesis

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
)

// Every system gets its schedules from this generator. A schedule is built in four steps:
//
//  1. The run is divided into episodes (generate_episodes.go). The faults of an episode follow one
//     pattern, such as a chain or a repetition (generate_patterns.go).
//  2. Faults for which the runner would have no time are dropped (generate_entries.go).
//  3. Power losses of all stores, and faults that outlast leases, are added (generate_whole_run.go).
//  4. So are the other faults that belong to no episode: a rolling upgrade, interruptions of clients,
//     crashes at file operations, restarts with other settings, late connections, slowdowns, and faults
//     of single clients.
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
	// heldUntil is the end of the latest round with a hold, which delays the next episode.
	heldUntil time.Duration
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
	s = append(s, g.lateConnections(enabled, s)...)
	s = append(g.slow, s...)
	// A user who names few families expects all their faults, and so does one who has no others.
	isCertain := len(s) == 0 || (g.opts.supports(needProcesses) && hasFewFamilies(g.selection.Variants()))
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
	if v.Name == targetedCrashes.Name {
		return !g.hasSimulatedDisks()
	}
	return v.isGenerated() && v.Name != upgrades.Name && v.Name != interruptions.Name &&
		v.Name != reconfigurations.Name && v.Name != fileErrors.Name && !v.slowsDown()
}

// newGenerator returns a generator for a chaos phase of the given duration. It sorts the crash
// points, so that their order does not affect the schedule, and omits the states whose causes are not
// selected.
func newGenerator(rng *rand.Rand, selection Selection, duration time.Duration, stores int, opts Options) *generator {
	opts.CrashPoints = slices.Sorted(slices.Values(opts.CrashPoints))
	opts.States = filter(opts.States, func(s target.TriggerState) bool {
		cause := causeVariant(s.By)
		return !includes(allVariants, cause) || selection.Includes(cause)
	})
	opts.Clients = cmp.Or(opts.Clients, clientsDefault)
	pace := timeScaleOf(opts.target)
	quiet := min(duration/quietShare, pace.scale(quietMax))
	g := &generator{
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
	if g.isLongRun() { // its last faults mostly end long before their limits
		g.quiet = g.election()
		g.end, g.episodeEnd = duration-g.quiet, duration-g.quiet
	}
	return g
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
	s = g.dropLate(append(s, g.installationFaults(remaining, episodes)...))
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
	g.noExits = g.opts.supports(needProcesses) && xrand.OneIn(g.rng, noExitOdds) && !g.mustCrash()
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
		return f.Act.Kind == target.ActCrash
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
	isEffective := func(f Fault) bool { return traitsOf(f)&alwaysEffective != 0 && !needsHeldGoroutine(f) }
	different := map[string]bool{}
	for _, e := range s {
		if !isConditional(e.Fault) && !needsHeldGoroutine(e.Fault) {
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

// mustCrash reports whether the user has chosen the family crash over others, and so expects a crash in every
// run. The family upgrade is no such choice, because adding it must leave the other faults unchanged.
func (g *generator) mustCrash() bool {
	hasAll := slices.Concat(g.selection, Selection{upgrades.Name}).IsAll()
	return slices.Contains(g.selection, crashFamily) && !hasAll
}

// ensureCrash adds a power loss of all stores if the run must have a crash. Any other crash may not happen:
// its event may not occur, or its node may be unknown or already down.
func (g *generator) ensureCrash(s Schedule) Schedule {
	if !g.mustCrash() {
		return s
	}
	blackout := g.lastBlackout()
	if g.opts.supports(needProcesses) {
		// Faults of processes can take so long that all later ones are skipped, so this one comes first. It
		// waits by itself until the clients have written something.
		blackout.At = 0
		return slices.Insert(s, 0, blackout)
	}
	if slices.ContainsFunc(s, func(e Entry) bool { return Text(e.Fault) == Text(blackout.Fault) }) {
		return s
	}
	return append(s, blackout)
}

// needsHeldGoroutine reports whether f holds a goroutine, or is aimed at the node of one. Neither has an effect
// if no goroutine reaches the place of the hold.
func needsHeldGoroutine(f Fault) bool {
	_, isHold := f.(HoldGoroutine)
	return isHold || targets(f, heldStore)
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
	// PDs is the number of PD members. Zero means one, unless Target has no PD.
	PDs int
	// ErrorPoints lists the failpoints at which operations can fail.
	ErrorPoints []string
	// States lists the states that can trigger faults.
	States []target.TriggerState
}

// OptionsFor returns the options that describe t in its current state.
func OptionsFor(t target.Target) Options {
	o := Options{target: t, Clients: len(clientsOf(t)), PDs: len(pdsOf(t)), FullyReplicated: isFullyReplicated(t)}
	o.CrashPoints, o.ErrorPoints = SplitPoints(failpointsOf(t))
	if triggers := target.TraitsOf(t).Triggers; triggers != nil {
		o.States = triggers()
		return o
	}
	for _, s := range statesOf(t) {
		o.States = append(o.States, target.TriggerState{State: s})
	}
	return o
}

// isFullyReplicated reports whether every store holds every region.
func isFullyReplicated(t target.Target) bool {
	stores := storesOf(t)
	return !slices.ContainsFunc(regionsOf(t), func(r target.Region) bool { return len(without(stores, r.Stores())) > 0 })
}

// unsupportedReason describes a capability that f needs and the target lacks, or returns "".
func (o Options) unsupportedReason(f Fault) string { return o.missingCapability(needsOf(f)) }

// missingCapability describes the first of needs that the target lacks, or returns "".
func (o Options) missingCapability(needs []requirement) string {
	for _, p := range needs {
		switch {
		case o.target == nil && p.processOnly:
			return fmt.Sprintf("not available here: simulated systems do not support %v", p)
		case o.target != nil && !p.supportedBy(o.target):
			return fmt.Sprintf("not available here: this system does not support %v", p)
		}
	}
	return ""
}

// supports reports whether the target has a capability.
func (o Options) supports(p requirement) bool {
	if o.target == nil {
		return !p.processOnly
	}
	return p.supportedBy(o.target)
}

// hasRole reports whether the target has nodes of a role.
func (o Options) hasRole(role target.Role) bool {
	return o.target == nil || len(target.NodesOf(o.target, role)) > 0
}

// FromBytes reads one fault from every faultBytes bytes: the gap since the previous fault, the
// duration, the variant, and then the variant's random choices. The size is fixed, so that mutating
// one fault does not change the meaning of those that follow.
const (
	faultBytes = 8
	// fromBytesMax is the maximum number of faults read.
	fromBytesMax = 64
	// timeSteps is the number of time steps in the chaos phase. A gap is up to 255 steps.
	timeSteps = 512
)

// FromBytes decodes arbitrary bytes into a schedule, for fuzzing. It gives the same guarantees as
// [Generate]: all faults end in time, and a majority of stores stays up. Unavailable variants yield
// no faults, and trailing bytes are ignored.
func FromBytes(data []byte, selection Selection, duration time.Duration, stores int, opts Options) Schedule {
	variants := filter(selection.Variants(), Variant.isGenerated)
	if len(variants) > 0 {
		variants = append(variants, conditions)
	}
	if opts.target == nil {
		// Variants that simulated systems do not support must not use up byte values.
		variants = filter(variants, func(v Variant) bool { return v.missingCapability(opts) == "" })
	}
	g := newGenerator(nil, selection, duration, stores, opts)
	var s Schedule
	at := time.Duration(0)
	for n := 0; n < min(len(data)/faultBytes, fromBytesMax) && len(variants) > 0; n++ {
		b := data[n*faultBytes:][:faultBytes]
		gapByte, lengthByte, familyByte, choiceBytes := b[0], b[1], b[2], b[3:]
		at += (time.Duration(gapByte) * g.end / timeSteps).Truncate(time.Millisecond)
		if at >= g.end {
			break
		}
		f := variants[int(familyByte)*len(variants)/(math.MaxUint8+1)]
		if f.Unavailable(stores, g.opts) != "" {
			continue
		}
		g.rng = RandFromBytes(choiceBytes)
		// lengthByte places the duration in its range, on a logarithmic scale.
		length := func(low, high, room time.Duration) time.Duration {
			long := float64(low) * math.Pow(float64(high)/float64(low), float64(lengthByte)/math.MaxUint8)
			return max(time.Millisecond, min(time.Duration(long), room).Truncate(time.Millisecond))
		}
		if e, ok := g.entry(f, at, length); ok {
			s = append(s, e)
		}
	}
	return s
}

// byteRepeater repeats a byte across a uint64, because some of rand's methods use the high bits and
// others the low bits. Most of them reject an all-zero value, so nonzeroBit is always set.
const (
	byteRepeater = 0x0101010101010101
	nonzeroBit   = 1 << 40
)

// byteSource implements rand.Source.
type byteSource struct {
	// data holds the bytes that have not been consumed yet.
	data []byte
	// rest supplies the values once data is exhausted.
	rest *rand.PCG
}

// RandFromBytes returns a random generator whose values are determined by data, so that a fuzzer
// can control random choices. It retains data but does not modify it.
//
// Each value consumes one byte, so mutating a byte changes one decision, and coverage feedback
// guides the fuzzer. When data is exhausted, values come from a fixed-seed generator, because
// rejection sampling would otherwise never terminate.
func RandFromBytes(data []byte) *rand.Rand {
	return rand.New(&byteSource{data: data, rest: rand.NewPCG(0, 0)})
}

// Uint64 implements rand.Source.
func (s *byteSource) Uint64() uint64 {
	if len(s.data) == 0 {
		return s.rest.Uint64()
	}
	b := s.data[0]
	s.data = s.data[1:]
	return uint64(b)*byteRepeater | nonzeroBit
}
