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
	storesMin: 3, takes: takesPoint | asksRoom, heal: disarm, needs: []Capability{needFailpoints}, draw: drawCrashAt,
	cause: func(_ *generator, f Fault) string { return leadsTo(f.(CrashAt).Point) },
	forms: []form{
		{text: "crash-at {Point} {Nodes}", is: CrashAt{}, about: "when the store next comes to the failpoint, it loses power"},
		{text: fmt.Sprintf("delay-at {Point} {Nodes} by {Act.By:1ns..%v}", delayMax), is: CrashAt{Act: Act{Kind: ActDelay}},
			about: "it stands still there"},
		{text: "error-at {Point} {Nodes}", is: CrashAt{Act: Act{Kind: ActError}},
			about: "the operation fails there; the names of such failpoints begin with error"},
	},
	in:    func(o Options) bool { return len(o.CrashPoints) > 0 },
	lacks: "crash points",
}

// Act is what happens to a store at a failpoint.
type Act struct {
	Kind ActKind
	// By is how long it stands still.
	By time.Duration
}

// ActKind is a kind of Act.
type ActKind uint8

// The kinds. A store loses power, or stands still, once. Operations fail as long as the failpoint is armed.
const (
	ActCrash ActKind = iota
	ActDelay
	ActError
)

// errorPrefix begins the names of failpoints at which an operation can fail; crashPrefix those of others.
const (
	errorPrefix = "error"
	crashPrefix = "crash"
)

// delayMax is the longest that a store stands still.
const delayMax = 10 * time.Second

// CrashAt arms a failpoint on a store: when the store comes to it, in the middle of its work, it loses power, or stands
// still, or its operation fails. Of several stores the first that is up is armed. Armed on all, it hits the first store
// that comes to it, or, for errors, every one.
type CrashAt struct {
	// Point is a name of FailpointControl.Failpoints.
	Point string
	Nodes Selector
	Act   Act
}

func (f CrashAt) holdUp() (still, slow time.Duration) { return f.Act.By, 0 }

// Apply arms the point. Whether a store came to it is known only when it is disarmed.
func (f CrashAt) Apply(_ world.Proc, t Target) (Evidence, error) {
	why := cannotArm(t, f.Point)
	if why == "" && f.Act.Kind == ActError && !strings.HasPrefix(f.Point, errorPrefix) {
		why = fmt.Sprintf("nothing can fail at %s, only at %s", f.Point,
			strings.Join(withPrefix(failpointsOf(t), errorPrefix), ", "))
	}
	if why != "" {
		return skipped("%s", why)
	}
	up, why := f.Nodes.up(t)
	if why != "" {
		return skipped("%s", why)
	}
	n, where := up[0], names(t, up[:1])
	if f.Nodes.Kind == SelectAll {
		n, where = AnyNode, "all"
	}
	if err := capability[FailpointControl](t).Arm(f.Point, n, f.Act); err != nil {
		return Evidence{}, fmt.Errorf("arm %s on node %d: %w", f.Point, n, err)
	}
	return Evidence{Text: "armed on " + where}, nil
}

// cannotArm says why a failpoint can't be armed, empty if it can.
func cannotArm(t Target, point string) string {
	points := failpointsOf(t)
	if len(points) == 0 {
		return "this system has no failpoints"
	}
	if !slices.Contains(points, point) {
		return fmt.Sprintf("no failpoint %s is compiled in, only %s", point, strings.Join(points, ", "))
	}
	return ""
}

// SplitPoints separates the failpoints at which a node can crash from those at which operations can fail.
func SplitPoints(all []string) (crashes, errors []string) {
	return withPrefix(all, crashPrefix), withPrefix(all, errorPrefix)
}

// withPrefix returns the names that begin in such a way.
func withPrefix(names []string, prefix string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n, prefix) })
}

// disarm disarms all failpoints and starts every store that is down. Only now is it known which points were hit.
func disarm(f Fault, _ world.Proc, t Target) (Evidence, error) {
	hits := capability[FailpointControl](t).Disarm()
	r, err := restartStores(t)
	r.Hits = hits
	return f.(CrashAt).judge(r), err
}

// judge turns the heal of all failpoints into the evidence of this one.
func (f CrashAt) judge(healed Evidence) Evidence {
	verdict := Evidence{TookEffect: slices.Contains(healed.Hits, f.Point), Text: "not reached"}
	if verdict.TookEffect {
		verdict.Text = "hit"
	}
	healed.TookEffect = false
	return verdict.and(healed)
}

// leadsTo returns the family of faults that brings stores to a failpoint, "" if they come by it all the time.
func leadsTo(point string) string {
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

// Stalls are drawn between stallMin and stallMax: from what a busy machine does all the time to beyond what many
// election timeouts allow.
const (
	stallMin = 5 * time.Millisecond
	stallMax = 500 * time.Millisecond
)

// drawAct draws what a failpoint does. Power loss comes more often than the others: it finds most.
func (d *generator) drawAct(f *CrashAt) {
	switch d.weighted([]float64{4, 1, 1}) {
	case 1:
		f.Act = Act{Kind: ActDelay, By: min(delayMax, d.logUniform(d.spread(stallMin, stallMax)))}
	case 2:
		if n := len(d.opts.ErrorPoints); n > 0 {
			f.Point, f.Act = d.opts.ErrorPoints[d.rng.IntN(n)], Act{Kind: ActError}
		}
	}
}

func drawCrashAt(d *generator) Fault {
	f := CrashAt{Point: d.opts.CrashPoints[d.rng.IntN(len(d.opts.CrashPoints))], Nodes: d.store()}
	d.drawAct(&f)
	switch d.rng.IntN(4) {
	case 0:
		f.Nodes = d.leader()
	case 1, 2:
		// Many points are rare: some store comes to it sooner than a chosen one.
		f.Nodes = Selector{Kind: SelectAll}
	}
	return f
}
