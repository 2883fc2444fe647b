package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/world"
)

var failpointFaults = Family{
	Name: "crash-at", About: "power loss, a stall or an error at a failpoint in the code", Weight: 3,
	storesMin: 3, traits: takesPoint | needsSpareStore, heal: disarm, needs: []Capability{needFailpoints}, generate: randomCrashAt,
	cause: func(_ *generator, f Fault) string { return familyForFailpoint(f.(CrashAt).Point) },
	forms: []form{
		{text: "crash-at {Point} {Nodes}", prototype: CrashAt{}, about: "the store loses power when it next reaches the failpoint"},
		{text: fmt.Sprintf("delay-at {Point} {Nodes} by {Act.By:1ns..%v}", delayMax), prototype: CrashAt{Act: Act{Kind: ActDelay}},
			about: "the store stalls at the failpoint"},
		{text: "error-at {Point} {Nodes}", prototype: CrashAt{Act: Act{Kind: ActError}},
			about: "the operation fails at the failpoint, whose name must start with error"},
	},
	precondition:     func(o Options) bool { return len(o.CrashPoints) > 0 },
	preconditionText: "crash points",
}

// Act is the action of an armed failpoint.
type Act struct {
	Kind ActKind
	// By is the duration of an ActDelay.
	By time.Duration
}

// ActKind is a kind of Act.
type ActKind uint8

// The kinds of Act. A crash or delay happens once; operations keep failing while the failpoint is
// armed.
const (
	ActCrash ActKind = iota
	ActDelay
	ActError
)

// Failpoints at which an operation can fail have names that start with errorPrefix. All others
// start with crashPrefix.
const (
	errorPrefix = "error"
	crashPrefix = "crash"
)

// delayMax is the maximum stall at a failpoint.
const delayMax = 10 * time.Second

// CrashAt arms a failpoint on a store. When the store reaches it, the store loses power or stalls,
// or the operation fails. If several stores are selected, the first one that is up is armed. If all
// are selected, the failpoint affects the first store to reach it or, for errors, every store.
type CrashAt struct {
	// Point is one of the names returned by FailpointControl.Failpoints.
	Point string
	Nodes Selector
	Act   Act
}

func (f CrashAt) maxDelays() (stall, network time.Duration) { return f.Act.By, 0 }

// apply arms the failpoint. Whether it was hit is only known when it is disarmed.
func (f CrashAt) apply(_ world.Proc, t Target) (Evidence, error) {
	skipFor(unarmableReason(t, f.Point))
	if f.Act.Kind == ActError && !strings.HasPrefix(f.Point, errorPrefix) {
		skipf("failpoint %s cannot inject errors (valid: %s)", f.Point,
			strings.Join(withPrefix(failpointsOf(t), errorPrefix), ", "))
	}
	up := f.Nodes.resolveUp(t)
	n, where := up[0], formatNodes(t, up[:1])
	if f.Nodes.Kind == SelectAll {
		n, where = AnyNode, "all"
	}
	if err := capability[FailpointControl](t).Arm(f.Point, n, f.Act); err != nil {
		return Evidence{}, fmt.Errorf("arm %s on node %d: %w", f.Point, n, err)
	}
	return Evidence{Text: "failpoint armed on " + where}, nil
}

// unarmableReason returns the reason why a failpoint cannot be armed, or "".
func unarmableReason(t Target, point string) string {
	points := failpointsOf(t)
	if len(points) == 0 {
		return "this system has no failpoints"
	}
	if !slices.Contains(points, point) {
		return fmt.Sprintf("unknown failpoint %s (valid: %s)", point, strings.Join(points, ", "))
	}
	return ""
}

// SplitPoints separates the failpoints at which a node can crash from those at which operations can
// fail.
func SplitPoints(all []string) (crashes, errors []string) {
	return withPrefix(all, crashPrefix), withPrefix(all, errorPrefix)
}

// withPrefix returns the names that start with prefix.
func withPrefix(names []string, prefix string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n, prefix) })
}

// disarm disarms all failpoints, records which were hit, and restarts every store that is down.
func disarm(f Fault, _ world.Proc, t Target) (Evidence, error) {
	hits := capability[FailpointControl](t).Disarm()
	r, err := restartStores(t)
	r.Hits = hits
	return f.(CrashAt).ownEvidence(r), err
}

// ownEvidence derives this fault's evidence from the result of disarming all failpoints.
func (f CrashAt) ownEvidence(healed Evidence) Evidence {
	verdict := Evidence{TookEffect: slices.Contains(healed.Hits, f.Point), Text: "failpoint not reached"}
	if verdict.TookEffect {
		verdict.Text = "failpoint reached"
	}
	healed.TookEffect = false
	return verdict.merge(healed)
}

// familyForFailpoint returns the fault family that drives stores to a failpoint, or "" if they reach it in
// normal operation.
func familyForFailpoint(point string) string {
	for _, way := range []struct{ what, family string }{
		{"Merge", "merge"}, {"Split", "batch-split"}, {"Snapshot", "replace"}, {"Destroy", "replace"},
		{"ConfChange", "conf-change"},
	} {
		if strings.Contains(point, way.what) {
			return way.family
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
func (g *generator) chooseAct(f *CrashAt) {
	switch g.weightedIndex([]float64{4, 1, 1}) {
	case 1:
		f.Act = Act{Kind: ActDelay, By: min(delayMax, g.logUniform(g.scaleRange(stallMin, stallMax)))}
	case 2:
		if n := len(g.opts.ErrorPoints); n > 0 {
			f.Point, f.Act = g.opts.ErrorPoints[g.rng.IntN(n)], Act{Kind: ActError}
		}
	}
}

func randomCrashAt(d *generator) Fault {
	f := CrashAt{Point: d.opts.CrashPoints[d.rng.IntN(len(d.opts.CrashPoints))], Nodes: d.store()}
	d.chooseAct(&f)
	switch d.rng.IntN(4) {
	case 0:
		f.Nodes = d.leader()
	case 1, 2:
		// Many failpoints are rarely reached, so arming all stores is more likely to hit.
		f.Nodes = Selector{Kind: SelectAll}
	}
	return f
}
