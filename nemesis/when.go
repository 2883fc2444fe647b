package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/world"
)

var awaitingFaults = Family{
	Name: "when", About: "faults that wait for a state of a region, or for a failpoint", Weight: 4,
	storesMin: 3, takes: asksRoom, needs: []Capability{needStates}, draw: drawWhen, cause: causeOfState,
	forms: []form{{text: fmt.Sprintf("when {Cond} within {Within:1ns..%v}: {Fault}", whenMax), is: When{},
		about: "the fault strikes when a store comes to a state with a region, such as merging, or, with at, to a failpoint. Behind the state region(N) may stand: then only that region counts"}},
	in:    func(o Options) bool { return len(o.States) > 0 },
	lacks: "states that can be seen: there are none",
}

// Condition is what a fault can wait for: a state of a store with one of its regions, or a failpoint.
type Condition struct {
	// State is a name of StateWatch.States or, with At, of FailpointControl.Failpoints.
	State string
	At    bool
	// One says that only one region counts: the one numbered Region, by start key, when the wait begins. Otherwise any
	// region does.
	One    bool
	Region uint64
}

// String is the source text.
func (c Condition) String() string {
	text := c.State
	if c.At {
		text = "at " + text
	}
	if c.One {
		text += fmt.Sprintf(" region(%d)", c.Region)
	}
	return text
}

func (c *Condition) read(s *scanner) bool {
	start := s.pos
	if c.State = s.word(); c.State == "at" {
		s.space()
		start = s.pos
		*c = Condition{State: s.word(), At: true}
	}
	if c.State == "" || c.State == "within" || c.At && strings.Contains(c.State, "-") {
		s.pos = start
		return s.miss(start, "the name of a state, or at and the name of a failpoint")
	}
	s.space()
	if s.literal("region") {
		c.One = true
		return s.literal("(") && s.number(&c.Region, ordinal) && s.literal(")")
	}
	return true
}

// needs returns the powers that it takes to wait for it.
func (c Condition) needs() []Capability {
	if c.At {
		return []Capability{needFailpoints}
	}
	return nil
}

// Match is where a condition came true.
type Match struct {
	// Store is the store that came to it, 0 if it was none of them.
	Store world.NodeID
	// Region is the region that came to it. Other is another region that has to do with it, such as the target of a
	// merge or the child of a split. Both are 0 if there is none.
	Region, Other uint64
}

// String continues a text that ends with the name of the state. It is "" if nothing is known.
func (s Match) String() string {
	var words []string
	if s.Region != 0 {
		words = append(words, fmt.Sprintf("of region %d", s.Region))
	}
	if s.Other != 0 {
		words = append(words, fmt.Sprintf("with region %d", s.Other))
	}
	if s.Store != 0 {
		words = append(words, fmt.Sprintf("on s%d", s.Store))
	}
	return strings.Join(words, " ")
}

// When is a fault that waits for a condition. It strikes at the moment when the condition comes true, whatever else the
// nemesis is doing then. If that does not happen in time, it is skipped. In its text the selectors matched-store,
// its-leader and other-leader name stores by what was seen, and ordinals of regions count from the region that was
// seen.
type When struct {
	Cond Condition
	// Within is how long it waits at most.
	Within time.Duration
	Fault  Fault
}

// whenMax is the longest wait.
const whenMax = time.Hour

// Apply strikes without waiting, so nothing was seen. The runner waits first.
func (f When) Apply(p world.Proc, t Target) (Evidence, error) { return f.Fault.Apply(p, t) }

// Unknown says why the target can't wait for the condition, empty if it can.
func (c Condition) Unknown(t Target) string {
	names, what := statesOf(t), "state"
	if c.At {
		names, what = failpointsOf(t), "failpoint"
	}
	switch {
	case slices.Contains(names, c.State):
		return ""
	case len(names) == 0 && c.At:
		return "this system has no failpoints"
	case len(names) == 0:
		return "states are seen in the simulated world only"
	}
	return fmt.Sprintf("there is no %s %s, only %s", what, c.State, strings.Join(names, ", "))
}

// matchTarget is the target of a fault that has waited. It knows what was seen, and its regions begin with the one that
// was seen.
type matchTarget struct {
	Target
	seen Match
}

// Unwrap lets As find the powers of the target.
func (t matchTarget) Unwrap() Target { return t.Target }

// Regions implements RegionMap.
func (t matchTarget) Regions() []Region {
	regions := regionsOf(t.Target)
	i := slices.IndexFunc(regions, func(r Region) bool { return r.ID == t.seen.Region })
	if i <= 0 {
		return regions
	}
	return append(slices.Clone(regions[i:]), regions[:i]...)
}

// resolveSeen looks up a store by what was seen.
func (w Selector) resolveSeen(t Target) (nodes []world.NodeID, why string) {
	s, ok := As[matchTarget](t)
	if !ok {
		return nil, fmt.Sprintf("%v names no store: the fault did not wait for anything", w)
	}
	if w.Kind == SelectMatchedStore {
		if s.seen.Store == 0 {
			return nil, "it was seen on no store"
		}
		return []world.NodeID{s.seen.Store}, ""
	}
	id := s.seen.Region
	if w.Kind == SelectOtherLeader {
		id = s.seen.Other
	}
	if id == 0 {
		return nil, fmt.Sprintf("what was seen has no %v", w)
	}
	for _, r := range regionsOf(t) {
		if r.ID == id && r.Leader != 0 && t.Up(r.Leader) {
			return []world.NodeID{r.Leader}, ""
		}
	}
	return nil, fmt.Sprintf("region %d has no known leader", id)
}

// How long a fault waits for its condition.
const (
	withinMin = 500 * time.Millisecond
	withinMax = 5 * time.Second
)

// drawWhen waits for any region to come to a state: a chosen one would hardly ever do so in time.
func drawWhen(d *generator) Fault {
	f := When{Fault: d.strike()}
	points := len(d.opts.CrashPoints)
	if points > 0 && d.rng.IntN(4) == 0 && !arms(f.Fault) {
		f.Cond = Condition{State: d.opts.CrashPoints[d.rng.IntN(points)], At: true}
		return f
	}
	f.Cond = Condition{State: d.opts.States[d.rng.IntN(len(d.opts.States))].State}
	if strings.HasPrefix(f.Cond.State, ofPD) && d.rng.IntN(4) > 0 {
		f.Fault = KillPD{d.member(3, 1, 2)}
	}
	return f
}

// ofPD is what the names of PD's states begin with. No store has to do with them: what is struck then is mostly PD.
const ofPD = "pd-"

// fit implements delayedFault.
func (f When) fit(d *generator, room time.Duration) (Fault, bool) {
	if room < 2*time.Millisecond {
		return f, false
	}
	low, high := d.spread(withinMin, withinMax)
	f.Within = d.logUniform(min(low, room/2), min(high, room/2))
	return f, true
}

func (f When) wait() time.Duration { return f.Within }

// causeOfState names the family that brings about what a fault waits for.
func causeOfState(d *generator, fault Fault) string {
	f := fault.(When)
	if f.Cond.At {
		return leadsTo(f.Cond.State)
	}
	return d.opts.States[slices.IndexFunc(d.opts.States, func(a Awaited) bool { return a.State == f.Cond.State })].By
}

// strike draws what happens when a condition has come true, mostly to a store that has to do with it.
func (d *generator) strike() Fault {
	near := d.rng.Uint64N(2) // the region that was seen, or the one behind it, with which that may have to do
	switch d.weighted([]float64{5, 3, 2, 2, 2, 1, 1}) {
	case 0:
		if d.downMax() == 0 || d.rng.IntN(8) == 0 {
			return Kill{Selector{Kind: SelectAll}}
		}
		return Kill{d.relatedStore()}
	case 1:
		f := Partition{First: d.relatedStore(), Second: Selector{Kind: SelectRest}, Clients: SideBoth}
		f.OneWay = d.rng.IntN(4) == 0
		f.PD = []Side{SideOut, SideIn, SideBoth}[d.rng.IntN(3)]
		return f
	case 2:
		if len(d.opts.CrashPoints) == 0 {
			return Kill{d.relatedStore()}
		}
		f := CrashAt{Point: d.opts.CrashPoints[d.rng.IntN(len(d.opts.CrashPoints))], Nodes: d.relatedStore()}
		d.drawAct(&f)
		return f
	case 3:
		return TransferLeader{Region: near, To: d.ordinal()}
	case 4:
		return ConfChange{Kind: RemoveReplica, Region: near, From: d.ordinal()}
	case 5:
		return Split{Region: near}
	default:
		return Merge{Region: 0, Right: d.rng.IntN(2) == 0}
	}
}

// relatedStore draws a selector of a store that has to do with what was seen.
func (d *generator) relatedStore() Selector {
	kinds := []SelectorKind{SelectMatchedStore, SelectItsLeader, SelectOtherLeader}
	return Selector{Kind: kinds[d.weighted([]float64{3, 3, 1})]}
}
