package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// conditionsName stands for conditions in an Episode, and in the record of an Await.
const conditionsName = "condition"

// conditions declares the syntax of conditions, and lets them take part in episodes as a variant does.
// It belongs to no family and cannot be selected: a conditional fault has the variant of its inner fault.
var conditions = Variant{
	Name:      conditionsName,
	About:     "faults triggered by a state of a store or by a failpoint",
	storesMin: 3,
	anyStores: needServerStates,
	traits:    needsSpareStore,
	needs:     []requirement{needStates},
	generate:  randomWhen,
	cause:     causeOfState,
	forms: []form{{
		text:      fmt.Sprintf("when {Cond} [until {Until}] within {Within:1ns..%v}: {Fault}", whenMax),
		prototype: When{},
		about: "injects FAULT when a store reaches the given state (such as merging) in any region, or, " +
			"with \"at\", the given failpoint. Append region(N) to the state to restrict it to one " +
			"region, `then STATE` to wait for a second state, `skip(N)` to pass over N occurrences of that one, " +
			"and `after TIME` to delay the fault. With `until`, the fault ends early at a further condition",
		step: "waits for \"{Cond}\", and then {Fault}[, until \"{Until}\"]",
	}, awaitForm},
	precondition:     func(o Options) bool { return len(o.States) > 0 },
	preconditionText: "observable states, but there are none",
}

// readCondition parses a condition such as "merging", "merging region(2)", "at POINT" or "client STEP".
func readCondition(c *target.Condition, s *scanner) bool {
	start := s.pos
	c.State = s.word()
	if kind := c.State; kind == "at" || kind == "client" {
		s.skipSpace()
		start = s.pos
		*c = target.Condition{State: s.word(), AtFailpoint: kind == "at", AtClient: kind == "client"}
	}
	if c.State == "" || c.State == "within" || c.AtFailpoint && strings.Contains(c.State, "-") {
		s.pos = start
		return s.recordExpected(start, "a state name, or \"at\" followed by a failpoint name")
	}
	s.skipSpace()
	if s.literal("region") {
		c.SingleRegion = true
		if !s.argument(&c.Region, ordinalRange) {
			return false
		}
	}
	return readSequel(c, s)
}

// readSequel parses the optional end of a condition, such as "then joint after 0.010s".
func readSequel(c *target.Condition, s *scanner) bool {
	s.skipSpace()
	if s.literal("then") {
		s.skipSpace()
		start := s.pos
		c.Then = s.word()
		if c.Then == "" || c.Then == "within" {
			s.pos = start
			return s.recordExpected(start, "a state name")
		}
		s.skipSpace()
		if s.literal("skip") && !s.argument(&c.Skip, ordinalRange) {
			return false
		}
		s.skipSpace()
	}
	if s.literal("after") {
		s.skipSpace()
		return s.time(&c.After, "")
	}
	return true
}

// needsOfCondition returns the capabilities required to wait for the condition.
func needsOfCondition(c target.Condition) []requirement {
	if c.AtFailpoint {
		return []requirement{needFailpoints}
	}
	if c.AtClient {
		return []requirement{needClientCalls}
	}
	return nil
}

// describeMatch returns a phrase to follow the state's name, such as "of region 7 on s2", or "" for the
// zero Match.
func describeMatch(t target.Target, m target.Match) string {
	var words []string
	if m.Detail != "" {
		words = append(words, "("+m.Detail+")")
	}
	if m.Region != 0 {
		words = append(words, fmt.Sprintf("of region %d", m.Region))
	}
	if m.Other != 0 {
		words = append(words, fmt.Sprintf("with region %d", m.Other))
	}
	if m.Store != 0 {
		words = append(words, "on "+NameOf(t, m.Store))
	}
	return strings.Join(words, " ")
}

// When is a conditional fault. It injects Fault at the moment Cond becomes true, regardless of what
// else the nemesis is doing, and is skipped if that does not happen in time. Within Fault, the
// selectors matched-store, its-leader and other-leader refer to the [target.Match], and region ordinals
// count from the matched region.
type When struct {
	Cond target.Condition
	// Until, unless it is zero, ends the fault before its duration is over. Its wait begins once the fault
	// has been injected.
	Until target.Condition
	// Within is the maximum time to wait.
	Within time.Duration
	// Fault must not be a When. Its duration starts when the condition becomes true.
	Fault Fault
}

// isConditional reports whether a fault waits for a condition.
func isConditional(f Fault) bool {
	_, ok := f.(When)
	return ok
}

// whenMax is the upper bound on Within.
const whenMax = time.Hour

// apply injects the inner fault immediately, without a match. It is [Run] that waits for the
// condition.
func (f When) apply(p world.Proc, t target.Target) (Evidence, error) { return f.Fault.apply(p, t) }

// UnsupportedCondition returns the reason why t cannot wait for the condition, or "" if it can.
func UnsupportedCondition(c target.Condition, t target.Target) string {
	names, what := statesOf(t), "state"
	if c.AtFailpoint {
		names, what = failpointsOf(t), "failpoint"
	}
	if c.AtClient {
		names, what = callOptional(t, target.Internals.ClientSteps), "client step"
	}
	switch {
	case slices.Contains(names, c.State) && c.Then != "":
		return UnsupportedCondition(target.Condition{State: c.Then}, t)
	case slices.Contains(names, c.State):
		return ""
	case len(names) == 0 && c.AtFailpoint:
		return "this system has no failpoints"
	case len(names) == 0:
		return "states can only be observed in simulation"
	}
	return fmt.Sprintf("unknown %s %s %s", what, c.State, phrase.Suggest(c.State, names))
}

// unsupportedEnd returns the reason why Until cannot end the fault on t, or "".
func (f When) unsupportedEnd(t target.Target) string {
	switch {
	case f.Until.State == "":
		return ""
	case f.Until != target.Condition{State: f.Until.State, After: f.Until.After} || !hasDuration(f):
		return "until needs a fault with a duration, and takes only a state and a delay"
	}
	return UnsupportedCondition(f.Until, t)
}

// matchTarget wraps the target of a conditional fault. It carries the match, and lists regions
// starting at the matched one.
type matchTarget struct {
	target.Target
	match target.Match
}

// Unwrap lets As find the underlying target's capabilities.
func (t matchTarget) Unwrap() target.Target { return t.Target }

// Regions implements RegionMap.
func (t matchTarget) Regions() []target.Region {
	regions := regionsOf(t.Target)
	i := max(0, slices.IndexFunc(regions, func(r target.Region) bool { return r.ID == t.match.Region }))
	return slices.Concat(regions[i:], regions[:i])
}

// resolveMatch resolves a selector that refers to the match.
func (sel Selector) resolveMatch(t target.Target) world.NodeID {
	s, ok := target.As[matchTarget](t)
	if !ok {
		skipf("%v is only valid in a fault with a \"when\" condition", sel)
	}
	if sel.Kind == SelectMatchedStore {
		if s.match.Store == 0 {
			skipf("the triggering event has no store")
		}
		return s.match.Store
	}
	id := s.match.Region
	if sel.Kind == SelectOtherLeader {
		id = s.match.Other
	}
	if id == 0 {
		skipf("the triggering event has no %v", sel)
	}
	r, _ := regionByID(t, id)
	if r.Leader == 0 || !t.Up(r.Leader) {
		skipf("region %d has no known leader", id)
	}
	return r.Leader
}

// Bounds on how long a generated fault waits for its condition.
const (
	withinMin = 500 * time.Millisecond
	withinMax = 5 * time.Second
)

// conditionsShare bounds the weight of conditions, as a fraction of that of the other variants.
const conditionsShare = 1.0 / 6

// withConditions adds conditions to the variants of a run's episodes, if some of their faults can wait
// for a state of the target.
func (g *generator) withConditions(variants []Variant) []Variant {
	if conditions.Unavailable(g.stores, g.opts) != "" || g.fault(conditions) == nil {
		return variants
	}
	total := 0.0
	for _, weight := range weightsOf(variants) {
		total += weight
	}
	scaled := conditions
	scaled.weight = min(1, total*conditionsShare)
	return append(slices.Clip(variants), scaled)
}

// randomWhen returns a random conditional fault. It does not restrict the condition to one region,
// because a particular region would rarely reach the state in time.
func randomWhen(g *generator) Fault {
	if g.opts.supports(needServerStates) {
		state := g.randomState().State
		return When{Cond: g.serverCondition(state), Fault: g.serverInterruption()}
	}
	f := When{Fault: g.triggeredFault()}
	points := len(g.opts.CrashPoints)
	if points > 0 && g.rng.IntN(4) == 0 && !armsFailpoint(f.Fault) {
		f.Cond = target.Condition{State: g.opts.CrashPoints[g.rng.IntN(points)], AtFailpoint: true}
		return f
	}
	f.Cond = target.Condition{State: g.randomState().State}
	if strings.HasPrefix(f.Cond.State, pdStatePrefix) && g.rng.IntN(4) > 0 {
		f.Fault = killFault{g.pdMembers()}
	}
	return f
}

// pdStatePrefix is the prefix of PD's state names. These states involve no store, so their faults
// mostly target PD.
const pdStatePrefix = "pd-"

// fit implements delayedFault. The wait takes at most half of the time, so that the inner fault has
// the rest.
func (f When) fit(g *generator, room time.Duration) (Fault, bool) {
	room -= f.Cond.After
	if room < 2*time.Millisecond {
		return f, false
	}
	low, high := g.scaleRange(withinMin, withinMax)
	f.Within = g.logUniform(min(low, room/2), min(high, room/2))
	return f, true
}

func (f When) startDelay() time.Duration { return f.Within + f.Cond.After }

// causeOfState returns the variant that causes the condition a fault waits for.
func causeOfState(g *generator, fault Fault) string {
	f := fault.(When)
	if f.Cond.AtFailpoint {
		return causeOfFailpoint(f.Cond.State)
	}
	if f.Cond.State == target.AnyState {
		return g.randomState().By
	}
	ways := filter(g.opts.States, func(s target.TriggerState) bool { return s.State == f.Cond.State })
	return ways[g.rng.IntN(len(ways))].By
}

// triggeredFault generates the fault to inject when a condition becomes true, usually on a store
// involved in the match.
func (g *generator) triggeredFault() Fault {
	near := g.rng.Uint64N(2) // the matched region or the next one, which may be involved
	kill := func() Fault {
		if g.downMax() == 0 || g.rng.IntN(8) == 0 {
			return killFault{everyStore}
		}
		return killFault{g.relatedStore()}
	}
	partition := func() Fault {
		f := Partition{First: g.relatedStore(), Second: rest, Clients: SideBoth}
		f.OneWay = g.rng.IntN(4) == 0
		f.PD = xrand.Pick(g.rng, SideOut, SideIn, SideBoth)
		return f
	}
	failpoint := func() Fault {
		if len(g.opts.CrashPoints) == 0 {
			return killFault{g.relatedStore()}
		}
		f := crashAt{Point: xrand.Pick(g.rng, g.opts.CrashPoints...), Nodes: g.relatedStore()}
		g.chooseAct(&f)
		return f
	}
	return g.chooseSelected(
		weighted(1, kill),
		weighted(1, partition),
		weighted(1, failpoint),
		weighted(1, func() Fault { return transferLeaderFault{Region: near, To: g.ordinal()} }),
		weighted(1, func() Fault { return ConfChange{Kind: RemoveReplica, Region: near, From: g.ordinal()} }),
		weighted(1, func() Fault { return splitFault{Region: near} }),
		// Unlike after a kill, the store returns before the others have replaced it as leader.
		weighted(3, func() Fault { return restartFault{Nodes: g.relatedStore(), Times: 1 + g.rng.Uint64N(2)} }),
		weighted(1, func() Fault { return Merge{Region: 0, Right: g.rng.IntN(2) == 0} }),
	)
}

// chooseSelected generates a fault with one of the options. It prefers one that the selection permits.
func (g *generator) chooseSelected(options ...option[func() Fault]) (f Fault) {
	for range faultTries {
		if f = choose(g, options...)(); g.selection.permits(f) {
			break
		}
	}
	return f
}

// relatedStore returns a random selector for a store involved in the match. Only a few states
// involve a second region, without which a fault of its leader is skipped.
func (g *generator) relatedStore() Selector {
	kind := choose(g, weighted(3, SelectMatchedStore), weighted(3, SelectItsLeader), weighted(1, SelectOtherLeader))
	return Selector{Kind: kind}
}

// This file generates the conditional faults of real servers. Their states are observed from the
// outside, and the vulnerable moment follows at an unknown distance. Most conditions therefore have
// a random delay.

var needServerStates = processOnly(traitRequirement("state-triggered faults",
	func(t target.Traits) bool { return t.Triggers != nil }))

const (
	// One in anyStateOdds conditions begins with AnyState.
	anyStateOdds = 3
	// One in pairOdds conditions waits for a second state.
	pairOdds = 4
	// One in immediateOdds conditions has no delay. The others have one of up to an election time
	// divided by triggerDelayDivisor.
	immediateOdds       = 2
	triggerDelayDivisor = 16
)

// serverCondition returns a condition that usually begins with the given state. Each of its states
// may be AnyState instead, because many particular ones cannot occur with a run's settings.
func (g *generator) serverCondition(state string) target.Condition {
	c := target.Condition{State: state}
	if xrand.OneIn(g.rng, anyStateOdds) {
		c.State = target.AnyState
	}
	if xrand.OneIn(g.rng, pairOdds) {
		c.Then = target.AnyState
		if xrand.OneIn(g.rng, 2) {
			c.Then = g.randomState().State
		}
	}
	if !xrand.OneIn(g.rng, immediateOdds) {
		c.After = g.logUniform(time.Millisecond, g.election()/triggerDelayDivisor)
	}
	return c
}

// randomState returns one of the target's states, of which there must be at least one.
func (g *generator) randomState() target.TriggerState {
	return g.opts.States[g.rng.IntN(len(g.opts.States))]
}

// serverInterruption generates the fault to inject when a server reaches a state. The target need
// not support it.
func (g *generator) serverInterruption() Fault {
	matched := Selector{Kind: SelectMatchedStore}
	partition := func() Fault {
		return Partition{First: matched, Second: rest, Clients: SideBoth, OneWay: xrand.OneIn(g.rng, 2)}
	}
	diskFailure := func() Fault {
		failure := xrand.Pick(g.rng, world.DiskFault{Fails: true}, world.DiskFault{Full: true}, world.DiskFault{NoDescriptors: true})
		return diskFault{Nodes: matched, DiskFault: failure}
	}
	command := func() Fault {
		commands := callOptional(g.opts.target, target.AdminCommands.AdminCommands)
		if len(commands) == 0 {
			return pauseFault{Nodes: matched}
		}
		return adminCommand{What: nth(commands, g.ordinal()), Nodes: matched}
	}
	return g.chooseSelected(
		// This is more precise than a power loss, which waits for a write.
		weighted(3, func() Fault { return killProcess{Nodes: matched} }),
		weighted(1, func() Fault { return killFault{Nodes: matched} }),
		weighted(1, func() Fault { return stopFault{Nodes: matched} }),
		weighted(1, func() Fault { return pauseFault{Nodes: matched} }),
		weighted(1, partition),
		weighted(1, func() Fault { return diskFault{Nodes: matched, DiskFault: world.DiskFault{Stalls: true}} }),
		weighted(1, func() Fault { return transferLeaderFault{To: g.ordinal()} }),
		weighted(1, diskFailure),
		weighted(1, command),
	)
}

// serverRaces generates one race after another. Each causes a state, and interrupts the server in
// it. For example:
//
//	+1.000s for 0.080s when mentions-compaction after 0.004s within 0.500s: kill matched-store process
//	+1.001s admin-command compact store(2)
func (g *generator) serverRaces(all []Variant, at time.Duration) (s Schedule) {
	// A state must follow the end of its cause within this time.
	reaction := g.election() / 4
	for misses := 0; misses < faultTries && len(s) < g.episodeEntriesMax; {
		state := g.randomState()
		cause := Entry{At: at + time.Millisecond}
		if includes(all, causeVariant(state.By)) {
			cause.Fault = g.cause(state.By)
		}
		if cause.Fault != nil && hasDuration(cause.Fault) {
			cause.For = g.logUniform(g.election()/8, g.election())
		}
		f := When{Cond: g.serverCondition(state.State), Within: cause.For + reaction, Fault: g.serverInterruption()}
		race := Entry{At: at, For: g.randomShortLength(f.Fault), Fault: f}
		if !g.allows(f) || race.end() > g.episodeEnd {
			misses++
			continue
		}
		s = append(s, race)
		if cause.Fault != nil {
			s = append(s, cause)
		}
		at = race.end()
	}
	g.timedEntries = append(g.timedEntries, filter(s, func(e Entry) bool { return e.For > 0 })...)
	return s
}
