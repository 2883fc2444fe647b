package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/phrase"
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
	return readConditionTail(c, s)
}

// readConditionTail parses the optional end of a condition, such as "then joint after 0.010s".
func readConditionTail(c *target.Condition, s *scanner) bool {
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
	if m.Peer != 0 {
		words = append(words, "for "+NameOf(t, m.Peer))
	}
	if m.Store != 0 {
		words = append(words, "on "+NameOf(t, m.Store))
	}
	return strings.Join(words, " ")
}

// When is a conditional fault. It injects Fault at the moment Cond becomes true, regardless of what
// else the nemesis is doing, and is skipped if that does not happen in time. Within Fault, the
// selectors matched-store, matched-peer, its-leader and other-leader refer to the [target.Match], and
// region ordinals count from the matched region.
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

func isConditional(f Fault) bool {
	_, ok := f.(When)
	return ok
}

// whenMax is the upper bound on Within.
const whenMax = time.Hour

// Inject injects the inner fault immediately, without a match. It is [Run] that waits for the
// condition.
func (f When) Inject(s *Scope) (Evidence, error) { return f.Fault.Inject(s) }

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

// Matching returns a scope for a fault that an event has triggered. Its selectors may refer to that match,
// and its region indexes count from the matched region.
func (s Scope) Matching(m target.Match) *Scope {
	s.match, s.unmatched = &m, s.Target
	s.Target = rotatedRegions{Target: s.Target, first: m.Region}
	return &s
}

// Nested is like Matching, for the fault that is a field of this one.
func (s Scope) Nested(m target.Match) *Scope {
	s.choices.nested = new(choices)
	s.choices = s.choices.nested
	return s.Matching(m)
}

// Unmatched returns the event that has triggered the fault, and a scope without it, whose choices do not
// describe the fault. It returns the zero Match and nil if the fault has no condition.
func (s Scope) Unmatched() (target.Match, *Scope) {
	if s.match == nil {
		return target.Match{}, nil
	}
	return *s.match, &Scope{Proc: s.Proc, Target: s.unmatched, row: s.row, choices: new(choices)}
}

// rotatedRegions is a target that lists its regions from the one with the ID first.
type rotatedRegions struct {
	target.Target
	first uint64
}

// Unwrap lets As find the underlying target's capabilities.
func (t rotatedRegions) Unwrap() target.Target { return t.Target }

// Regions implements RegionMap.
func (t rotatedRegions) Regions() []target.Region {
	regions := regionsOf(t.Target)
	i := max(0, slices.IndexFunc(regions, func(r target.Region) bool { return r.ID == t.first }))
	return slices.Concat(regions[i:], regions[:i])
}

// selectMatched resolves a selector that refers to the match.
func (s *Scope) selectMatched(sel Selector) world.NodeID {
	if s.match == nil {
		s.Skipf("%v is only valid in a fault with a \"when\" condition", sel)
	}
	if sel.Kind == SelectMatchedStore {
		if s.match.Store == 0 {
			s.Skipf("the triggering event has no store")
		}
		return s.match.Store
	}
	if sel.Kind == SelectMatchedPeer {
		if !slices.Contains(storesOf(s.Target), s.match.Peer) {
			s.Skipf("the triggering event concerns no member")
		}
		return s.match.Peer
	}
	id := s.match.Region
	if sel.Kind == SelectOtherLeader {
		id = s.match.Other
	}
	if id == 0 {
		s.Skipf("the triggering event has no %v", sel)
	}
	r, _ := regionByID(s.Target, id)
	if !hasLiveLeader(s.Target, r) {
		s.Skipf("region %d has no known leader", id)
	}
	return r.Leader
}

// Bounds on how long a generated fault waits for its condition.
const (
	withinMin = 500 * time.Millisecond
	withinMax = 5 * time.Second
)

// fit implements delayedFault. The wait takes at most half of the time, so that the inner fault has
// the rest.
func (f When) fit(d *Dice, room time.Duration) (Fault, bool) {
	room -= f.Cond.After
	if room < 2*time.Millisecond {
		return f, false
	}
	low, high := d.scaleRange(withinMin, withinMax)
	f.Within = d.logUniform(min(low, room/2), min(high, room/2))
	return f, true
}

func (f When) startDelay() time.Duration { return f.Within + f.Cond.After }
