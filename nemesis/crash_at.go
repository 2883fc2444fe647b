package nemesis

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var failpointFaults = Variant{
	Name:      "crash/at",
	About:     "power loss, a stall or an error at a failpoint in the code",
	storesMin: 3,
	anyStores: needServerFailpoints,
	lasts:     true,
	needs:     []requirement{needFailpoints},
	generate:  randomCrashAt,
	cause:     func(_ *Dice, f Fault) string { return causeOfFailpoint(f.(crashAt).Point) },
	forms: []form{
		{
			text:      "crash-at {Point} {Nodes} [skip({Skip})] [process]",
			prototype: crashAt{},
			traits:    takesPoint | needsSpareStore,
			about:     "the store loses power when it next reaches the failpoint",
			step: "crashes {Nodes} at the failpoint {Point}[, after {Skip} earlier hits][; only the process " +
				"is killed{Process}]",
		},
		{
			text:      fmt.Sprintf("delay-at {Point} {Nodes} by {By:1ns..%v} [skip({Skip})]", delayMax),
			prototype: crashAt{Act: target.Act{Kind: target.ActDelay}},
			traits:    takesPoint | needsSpareStore,
			about:     "the store stalls at the failpoint",
			step:      "stalls {Nodes} for {By} at the failpoint {Point}[, after {Skip} earlier hits]",
		},
		{
			text:      "error-at {Point} {Nodes}",
			prototype: crashAt{Act: target.Act{Kind: target.ActError}},
			traits:    takesPoint | needsSpareStore,
			about:     "the operation fails at the failpoint, whose name must start with error",
			step:      "makes the operation at the failpoint {Point} fail on {Nodes}",
		},
		// These faults are long, and may overlap any other, because a store restarts immediately.
		{
			text:      "crash-at points({Points:0x1..}) {Nodes} rare({Rare:1ms..1h}) [process]",
			prototype: crashAt{},
			traits:    outlastsTimeouts,
			about: "a real server crashes at most once at each failpoint, preferably at those that it " +
				"reaches less often than every TIME",
			step: "crashes {Nodes} at rarely reached failpoints[; only the process is killed{Process}]",
		},
		{
			text: fmt.Sprintf("delay-at points({Points:0x1..}) {Nodes} rare({Rare:1ms..1h}) by {By:1ns..%v}",
				delayMax),
			prototype: crashAt{Act: target.Act{Kind: target.ActDelay}},
			traits:    outlastsTimeouts,
			about:     "stalls a real server repeatedly and at random at those failpoints instead",
			step:      "stalls {Nodes} for up to {By} at rarely reached failpoints",
		},
	},
	precondition:     func(o Options) bool { return len(o.CrashPoints) > 0 || o.supports(needServerFailpoints) },
	preconditionText: "crash points",
}

// Needs returns the capabilities that the fields in use require.
func (f crashAt) Needs() []requirement {
	if f.Process || f.Skip > 0 || f.Rare > 0 {
		return []requirement{needServerFailpoints}
	}
	return nil
}

var needServerFailpoints = processOnly(traitRequirement("gofail failpoints",
	func(t target.Traits) bool { return t.ServerFailpoints }))

// Failpoints at which an operation can fail have names that start with errorPrefix. All others
// start with crashPrefix.
const (
	errorPrefix = "error"
	crashPrefix = "crash"
)

// delayMax is the maximum stall at a failpoint.
const delayMax = 10 * time.Second

// crashAt arms a failpoint on a store. When the store reaches it, the store loses power or stalls,
// or the operation fails. If several stores are selected, the first one that is up is armed. If all
// are selected, the failpoint affects the first store to reach it or, for errors, every store.
type crashAt struct {
	// Point is one of the names returned by FailpointControl.Failpoints.
	Point string
	// Points selects several failpoints instead: bit i%64 selects the i-th of those names.
	Points uint64
	Nodes  Selector
	target.Act
}

// Inject arms the failpoint. Whether it was hit is only known when it is disarmed.
func (f crashAt) Inject(s *Scope) (Evidence, error) {
	if f.Points == 0 {
		requireFailpoint(s, f.Point)
	}
	if f.Act.Kind == target.ActError && !strings.HasPrefix(f.Point, errorPrefix) {
		s.Skipf("failpoint %s cannot inject errors (valid: %s)", f.Point,
			strings.Join(withPrefix(failpointsOf(s.Target), errorPrefix), ", "))
	}
	up := s.SelectUp(f.Nodes)
	n, where := up[0], s.Names(up[:1])
	if f.Nodes.Kind == SelectAll {
		n, where = target.AnyNode, "all"
	} else {
		s.Narrow(f.Nodes, n)
	}
	if f.Points != 0 {
		points, _ := splitByMask(f.Points, failpointsOf(s.Target))
		err := f.arm(s, points, n)
		return withoutEffect("%s armed on %s", phrase.Plural(len(points), "failpoint"), where), err
	}
	err := f.arm(s, []string{f.Point}, n)
	return withoutEffect("failpoint armed on %s", where).onlyIf(err == nil), wrapf(err, "arm %s on %s", f.Point, where)
}

// SplitPoints separates the failpoints at which a node can crash from those at which operations can
// fail.
func SplitPoints(all []string) (crashes, errors []string) {
	return withPrefix(all, crashPrefix), withPrefix(all, errorPrefix)
}

func withPrefix(names []string, prefix string) []string {
	return xslices.Filter(names, func(n string) bool { return strings.HasPrefix(n, prefix) })
}

// arm arms failpoints until the fault ends. A simulated store that crashes at one stays down until then.
func (f crashAt) arm(s *Scope, points []string, n world.NodeID) error {
	nodes := []world.NodeID{n}
	if f.Kind == target.ActCrash {
		keepsDown := !needServerFailpoints.supportedBy(s.Target)
		for _, point := range points {
			causes := []target.StopCause{target.StopAtFailpoint(point)}
			s.AddRisk(risk{nodes: nodes, causes: causes, keepsDown: keepsDown, once: true})
		}
	}
	disarm, err := s.Capability[target.FailpointControl]().Arm(points, n, f.Act)
	if err != nil {
		return err
	}
	s.Arm(nodes, func() (_ Evidence, isUndated bool) {
		fired := disarm()
		return f.evidenceOf(fired), len(fired) > 0 && f.Kind != target.ActCrash
	})
	if f.Kind == target.ActDelay {
		s.RecordDelay(world.NodeDisturbed, f.By)
	}
	return nil
}

// evidenceOf describes the failpoints that have fired.
func (f crashAt) evidenceOf(fired []string) Evidence {
	switch {
	case f.Points != 0:
		return Evidence{TookEffect: len(fired) > 0, Text: "fired: " + cmp.Or(strings.Join(fired, ", "), "none")}
	case len(fired) > 0:
		return withEffect("failpoint reached")
	}
	return withoutEffect("failpoint not reached")
}

// causeOfFailpoint returns the variant that drives stores to a failpoint, or "" if they
// reach it in normal operation.
func causeOfFailpoint(point string) string {
	for _, way := range []struct{ what, variant string }{
		{what: "Merge", variant: "merge"},
		{what: "Split", variant: "split/batch"},
		{what: "Snapshot", variant: "conf-change/replace"},
		{what: "Destroy", variant: "conf-change/replace"},
		{what: "ConfChange", variant: "conf-change/simple"},
	} {
		if strings.Contains(point, way.what) {
			return way.variant
		}
	}
	return ""
}

// certainTrap returns a crash at a failpoint that every write reaches, if the user has named few faults
// besides failpoints. The other traps may all miss.
func (g *generator) certainTrap(variants []Variant) Schedule {
	points := xslices.Filter(g.opts.CrashPoints, func(point string) bool { return causeOfFailpoint(point) == "" })
	if !hasFewFamilies(variants) || !includes(variants, failpointFaults.Name) || len(points) == 0 {
		return nil
	}
	trap := crashAt{Point: xrand.Pick(g.rng, points...), Nodes: everyStore}
	from := (g.end * 3 / 4).Truncate(time.Millisecond)
	return Schedule{{At: from, For: g.end - from, Fault: trap}}
}

// stallMin and stallMax bound generated stalls, from a brief scheduling delay to many election
// timeouts.
const (
	stallMin = 5 * time.Millisecond
	stallMax = 500 * time.Millisecond
)

// chooseAct chooses a failpoint's action. Power loss is the most frequent, because it finds the
// most bugs.
func (d *Dice) chooseAct(f *crashAt) {
	switch choose(d, weighted(4, target.ActCrash), weighted(1, target.ActDelay), weighted(1, target.ActError)) {
	case target.ActDelay:
		f.Act = target.Act{Kind: target.ActDelay, By: min(delayMax, d.logUniform(d.scaleRange(stallMin, stallMax)))}
	case target.ActError:
		if n := len(d.opts.ErrorPoints); n > 0 {
			f.Point = d.opts.ErrorPoints[d.rng.IntN(n)]
			f.Act = target.Act{Kind: target.ActError}
		}
	}
}

// randomServerPoints arms all, half or a quarter of a real server's failpoints. Most of them are
// reached only during a snapshot, a compaction or the like, so arming one at a time would waste
// runs.
func (d *Dice) randomServerPoints() Fault {
	allPoints := ^uint64(0) >> max(0, 64-len(failpointsOf(d.opts.target)))
	f := crashAt{Points: allPoints, Nodes: d.store()}
	for range d.rng.IntN(3) { // each round drops about half of the points, but never all
		f.Points = cmp.Or(f.Points&d.rng.Uint64(), f.Points)
	}
	if xrand.OneIn(d.rng, 2) { // only some store will receive a snapshot, for example
		f.Nodes = everyStore
	}
	if xrand.OneIn(d.rng, 2) {
		f.Process = xrand.OneIn(d.rng, 2)
		f.Rare = d.logUniform(d.election()/4, 2*d.election())
		return f
	}
	// With a shorter Rare, the frequent failpoints would stall the store permanently.
	f.Kind = target.ActDelay
	f.By = min(delayMax, d.logUniform(d.election()/8, d.election()))
	f.Rare = d.logUniform(f.By/2, 4*f.By)
	return f
}

// randomCrashAt arms a set of a real server's failpoints, or a single failpoint of a simulated
// store.
func randomCrashAt(d *Dice) Fault {
	if d.opts.supports(needServerFailpoints) {
		return d.randomServerPoints()
	}
	f := crashAt{Point: xrand.Pick(d.rng, d.opts.CrashPoints...), Nodes: d.store()}
	d.chooseAct(&f)
	switch d.rng.IntN(4) {
	case 0:
		f.Nodes = d.leader()
	case 1, 2:
		// Many failpoints are rarely reached, so arming all stores is more likely to hit.
		f.Nodes = everyStore
	}
	return f
}

// requireFailpoint skips the fault unless t has the given failpoint.
func requireFailpoint(s *Scope, point string) {
	s.SkipFor(UnsupportedCondition(target.Condition{State: point, AtFailpoint: true}, s.Target))
}
