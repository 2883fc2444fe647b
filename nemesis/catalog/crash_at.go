package catalog

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// FailpointFaults is the variant of CrashAt.
var FailpointFaults = fault.Variant{
	Name:      "crash/at",
	About:     "power loss, a stall or an error at a failpoint in the code",
	StoresMin: 3,
	AnyStores: needServerFailpoints,
	Lasts:     true,
	Needs:     []fault.Requirement{fault.NeedFailpoints},
	Generate:  randomCrashAt,
	Cause:     func(_ *fault.Dice, f fault.Fault) string { return CauseOfFailpoint(f.(CrashAt).Point) },
	Forms: []fault.Form{
		{
			Text:      "crash-at {Point} {Nodes} [skip({Skip})] [process]",
			Prototype: CrashAt{},
			Traits:    fault.TakesPoint | fault.NeedsSpareStore,
			About:     "the store loses power when it next reaches the failpoint",
			Step: "crashes {Nodes} at the failpoint {Point}[, after {Skip} earlier hits][; only the process " +
				"is killed{Process}]",
		},
		{
			Text:      fmt.Sprintf("delay-at {Point} {Nodes} by {By:1ns..%v} [skip({Skip})]", delayMax),
			Prototype: CrashAt{Act: target.Act{Kind: target.ActDelay}},
			Traits:    fault.TakesPoint | fault.NeedsSpareStore,
			About:     "the store stalls at the failpoint",
			Step:      "stalls {Nodes} for {By} at the failpoint {Point}[, after {Skip} earlier hits]",
		},
		{
			Text:      "error-at {Point} {Nodes}",
			Prototype: CrashAt{Act: target.Act{Kind: target.ActError}},
			Traits:    fault.TakesPoint | fault.NeedsSpareStore,
			About:     "the operation fails at the failpoint, whose name must start with error",
			Step:      "makes the operation at the failpoint {Point} fail on {Nodes}",
		},
		// These faults are long, and may overlap any other, because a store restarts immediately.
		{
			Text:      "crash-at points({Points:0x1..}) {Nodes} rare({Rare:1ms..1h}) [process]",
			Prototype: CrashAt{},
			Traits:    fault.OutlastsTimeouts,
			About: "a real server crashes at most once at each failpoint, preferably at those that it " +
				"reaches less often than every TIME",
			Step: "crashes {Nodes} at rarely reached failpoints[; only the process is killed{Process}]",
		},
		{
			Text: fmt.Sprintf("delay-at points({Points:0x1..}) {Nodes} rare({Rare:1ms..1h}) by {By:1ns..%v}",
				delayMax),
			Prototype: CrashAt{Act: target.Act{Kind: target.ActDelay}},
			Traits:    fault.OutlastsTimeouts,
			About:     "stalls a real server repeatedly and at random at those failpoints instead",
			Step:      "stalls {Nodes} for up to {By} at rarely reached failpoints",
		},
	},
	Precondition:     func(o fault.Options) bool { return len(o.CrashPoints) > 0 || o.Supports(needServerFailpoints) },
	PreconditionText: "crash points",
}

// Needs returns the capabilities that the fields in use require.
func (f CrashAt) Needs() []fault.Requirement {
	if f.Process || f.Skip > 0 || f.Rare > 0 {
		return []fault.Requirement{needServerFailpoints}
	}
	return nil
}

var needServerFailpoints = fault.ProcessOnly(fault.RequiresTrait("gofail failpoints",
	func(t target.Traits) bool { return t.ServerFailpoints }))

// delayMax is the maximum stall at a failpoint.
const delayMax = 10 * time.Second

// CrashAt arms a failpoint on a store. When the store reaches it, the store loses power or stalls,
// or the operation fails. If several stores are selected, the first one that is up is armed. If all
// are selected, the failpoint affects the first store to reach it or, for errors, every store.
type CrashAt struct {
	// Point is one of the names returned by FailpointControl.Failpoints.
	Point string
	// Points selects several failpoints instead: bit i%64 selects the i-th of those names.
	Points uint64
	Nodes  fault.Selector
	target.Act
}

// Inject arms the failpoint. Whether it was hit is only known when it is disarmed.
func (f CrashAt) Inject(s *fault.Scope) (fault.Evidence, error) {
	if f.Points == 0 {
		requireFailpoint(s, f.Point)
	}
	if f.Act.Kind == target.ActError && !strings.HasPrefix(f.Point, target.ErrorPrefix) {
		s.Skipf("failpoint %s cannot inject errors (valid: %s)", f.Point,
			strings.Join(target.WithPrefix(target.FailpointsOf(s.Target), target.ErrorPrefix), ", "))
	}
	up := s.SelectUp(f.Nodes)
	n, where := up[0], s.Names(up[:1])
	if f.Nodes.Kind == fault.SelectAll {
		n, where = target.AnyNode, "all"
	} else {
		s.Narrow(f.Nodes, n)
	}
	if f.Points != 0 {
		points, _ := target.SplitByMask(f.Points, target.FailpointsOf(s.Target))
		err := f.arm(s, points, n)
		return fault.WithoutEffect("%s armed on %s", phrase.Plural(len(points), "failpoint"), where), err
	}
	err := f.arm(s, []string{f.Point}, n)
	armed := fault.WithoutEffect("failpoint armed on %s", where).OnlyIf(err == nil)
	return armed, fault.Wrapf(err, "arm %s on %s", f.Point, where)
}

// arm arms failpoints until the fault ends. A simulated store that crashes at one stays down until then.
func (f CrashAt) arm(s *fault.Scope, points []string, n world.NodeID) error {
	nodes := []world.NodeID{n}
	if f.Kind == target.ActCrash {
		keepsDown := !needServerFailpoints.SupportedBy(s.Target)
		for _, point := range points {
			causes := []target.StopCause{target.StopAtFailpoint(point)}
			s.AddRisk(fault.Risk{Nodes: nodes, Causes: causes, KeepsDown: keepsDown, Once: true})
		}
	}
	disarm, err := s.Capability[target.FailpointControl]().Arm(points, n, f.Act)
	if err != nil {
		return err
	}
	s.Arm(nodes, func() (_ fault.Evidence, isUndated bool) {
		fired := disarm()
		return f.evidenceOf(fired), len(fired) > 0 && f.Kind != target.ActCrash
	})
	if f.Kind == target.ActDelay {
		s.RecordDelay(world.NodeDisturbed, f.By)
	}
	return nil
}

// evidenceOf describes the failpoints that have fired.
func (f CrashAt) evidenceOf(fired []string) fault.Evidence {
	switch {
	case f.Points != 0:
		return fault.Evidence{TookEffect: len(fired) > 0, Text: "fired: " + cmp.Or(strings.Join(fired, ", "), "none")}
	case len(fired) > 0:
		return fault.WithEffect("failpoint reached")
	}
	return fault.WithoutEffect("failpoint not reached")
}

// CauseOfFailpoint returns the variant that drives stores to a failpoint, or "" if they
// reach it in normal operation.
func CauseOfFailpoint(point string) string {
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

// stallMin and stallMax bound generated stalls, from a brief scheduling delay to many election
// timeouts.
const (
	stallMin = 5 * time.Millisecond
	stallMax = 500 * time.Millisecond
)

// chooseAct chooses a failpoint's action. Power loss is the most frequent, because it finds the
// most bugs.
func chooseAct(d *fault.Dice, f *CrashAt) {
	switch fault.Choose(d, fault.Weighted(4, target.ActCrash), fault.Weighted(1, target.ActDelay),
		fault.Weighted(1, target.ActError)) {
	case target.ActDelay:
		f.Act = target.Act{Kind: target.ActDelay, By: min(delayMax, d.LogUniform(d.ScaleRange(stallMin, stallMax)))}
	case target.ActError:
		if n := len(d.Options.ErrorPoints); n > 0 {
			f.Point = d.Options.ErrorPoints[d.Rand.IntN(n)]
			f.Act = target.Act{Kind: target.ActError}
		}
	}
}

// randomServerPoints arms all, half or a quarter of a real server's failpoints. Most of them are
// reached only during a snapshot, a compaction or the like, so arming one at a time would waste
// runs.
func randomServerPoints(d *fault.Dice) fault.Fault {
	allPoints := ^uint64(0) >> max(0, 64-len(target.FailpointsOf(d.Options.Target)))
	f := CrashAt{Points: allPoints, Nodes: d.Store()}
	for range d.Rand.IntN(3) { // each round drops about half of the points, but never all
		f.Points = cmp.Or(f.Points&d.Rand.Uint64(), f.Points)
	}
	if xrand.OneIn(d.Rand, 2) { // only some store will receive a snapshot, for example
		f.Nodes = fault.EveryStore
	}
	if xrand.OneIn(d.Rand, 2) {
		f.Process = xrand.OneIn(d.Rand, 2)
		f.Rare = d.LogUniform(d.Election()/4, 2*d.Election())
		return f
	}
	// With a shorter Rare, the frequent failpoints would stall the store permanently.
	f.Kind = target.ActDelay
	f.By = min(delayMax, d.LogUniform(d.Election()/8, d.Election()))
	f.Rare = d.LogUniform(f.By/2, 4*f.By)
	return f
}

// randomCrashAt arms a set of a real server's failpoints, or a single failpoint of a simulated
// store.
func randomCrashAt(d *fault.Dice) fault.Fault {
	if d.Options.Supports(needServerFailpoints) {
		return randomServerPoints(d)
	}
	f := CrashAt{Point: xrand.Pick(d.Rand, d.Options.CrashPoints...), Nodes: d.Store()}
	chooseAct(d, &f)
	switch d.Rand.IntN(4) {
	case 0:
		f.Nodes = d.Leader()
	case 1, 2:
		// Many failpoints are rarely reached, so arming all stores is more likely to hit.
		f.Nodes = fault.EveryStore
	}
	return f
}

// requireFailpoint skips the fault unless t has the given failpoint.
func requireFailpoint(s *fault.Scope, point string) {
	s.SkipFor(fault.UnsupportedCondition(target.Condition{State: point, AtFailpoint: true}, s.Target))
}
