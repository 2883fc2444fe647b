package fault

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// ConditionsName stands for conditions in an Episode, and in the record of an Await.
const ConditionsName = "condition"

// readCondition parses a condition such as "merging", "merging region(2)", "at POINT" or "client STEP".
func readCondition(c *target.Condition, s *Scanner) bool {
	start := s.Pos
	c.State = s.Word()
	if kind := c.State; kind == "at" || kind == "client" {
		s.SkipSpace()
		start = s.Pos
		*c = target.Condition{State: s.Word(), AtFailpoint: kind == "at", AtClient: kind == "client"}
	}
	if c.State == "" || c.State == "within" || c.AtFailpoint && strings.Contains(c.State, "-") {
		s.Pos = start
		return s.RecordExpected(start, "a state name, or \"at\" followed by a failpoint name")
	}
	s.SkipSpace()
	if s.Literal("region") {
		c.SingleRegion = true
		if !s.argument(&c.Region, ordinalRange) {
			return false
		}
	}
	return readConditionTail(c, s)
}

// readConditionTail parses the optional end of a condition, such as "then joint after 0.010s".
func readConditionTail(c *target.Condition, s *Scanner) bool {
	s.SkipSpace()
	if s.Literal("then") {
		s.SkipSpace()
		start := s.Pos
		c.Then = s.Word()
		if c.Then == "" || c.Then == "within" {
			s.Pos = start
			return s.RecordExpected(start, "a state name")
		}
		s.SkipSpace()
		if s.Literal("skip") && !s.argument(&c.Skip, ordinalRange) {
			return false
		}
		s.SkipSpace()
	}
	if s.Literal("after") {
		s.SkipSpace()
		return s.Time(&c.After, "")
	}
	return true
}

func needsOfCondition(c target.Condition) []Requirement {
	if c.AtFailpoint {
		return []Requirement{NeedFailpoints}
	}
	if c.AtClient {
		return []Requirement{NeedClientCalls}
	}
	return nil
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

// IsConditional reports whether f is a When.
func IsConditional(f Fault) bool {
	_, ok := f.(When)
	return ok
}

// WhenMax is the upper bound on Within.
const WhenMax = time.Hour

// Inject injects the inner fault immediately, without a match. It is the runner that waits for the
// condition.
func (f When) Inject(s *Scope) (Evidence, error) { return f.Fault.Inject(s) }

// UnsupportedCondition returns the reason why t cannot wait for the condition, or "" if it can.
func UnsupportedCondition(c target.Condition, t target.Target) string {
	names, what := target.StatesOf(t), "state"
	if c.AtFailpoint {
		names, what = target.FailpointsOf(t), "failpoint"
	}
	if c.AtClient {
		names, what = target.Optional(t, target.Internals.ClientSteps), "client step"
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

// UnsupportedEnd returns the reason why Until cannot end the fault on t, or "".
func (f When) UnsupportedEnd(t target.Target) string {
	switch {
	case f.Until.State == "":
		return ""
	case f.Until != target.Condition{State: f.Until.State, After: f.Until.After} || !HasDuration(f):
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
	regions := target.RegionsOf(t.Target)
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
		if !slices.Contains(target.StoresOf(s.Target), s.match.Peer) {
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
	r, _ := target.RegionByID(s.Target, id)
	if !target.HasLiveLeader(s.Target, r) {
		s.Skipf("region %d has no known leader", id)
	}
	return r.Leader
}

// Bounds on how long a generated fault waits for its condition.
const (
	withinMin = 500 * time.Millisecond
	withinMax = 5 * time.Second
)

// Fit implements DelayedFault. The wait takes at most half of the time, so that the inner fault has
// the rest.
func (f When) Fit(d *Dice, room time.Duration) (Fault, bool) {
	room -= f.Cond.After
	if room < 2*time.Millisecond {
		return f, false
	}
	low, high := d.ScaleRange(withinMin, withinMax)
	f.Within = d.LogUniform(min(low, room/2), min(high, room/2))
	return f, true
}

// StartDelay implements DelayedFault.
func (f When) StartDelay() time.Duration { return f.Within + f.Cond.After }
