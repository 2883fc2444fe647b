package harness

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/internal/stacks"
	"ordeal/internal/xslices"
	"ordeal/world/sim"
)

// An invariant runs inside the turn of the node that it watches. The stack on which it creates a
// violation therefore has the lines of both.

// reporterPattern matches the names of functions that report a violation on behalf of their callers.
var reporterPattern = regexp.MustCompile(`^([Ff]ail|[Vv]iolat(e|ion)|verify|verifyStore|accuse)$`)

// publisherPattern matches the names of functions that publish an event on behalf of their callers.
var publisherPattern = regexp.MustCompile(`^(publish\w*|record\w*State|addHooks)$`)

// checkFramesMax bounds the frames of a check. The second one tells apart the callers of a shared function.
const checkFramesMax = 2

// framesOf returns the frames of a result of runtime.Callers.
func framesOf(callers []uintptr) []stacks.Frame {
	var text strings.Builder
	for frames, more := runtime.CallersFrames(callers), len(callers) > 0; more; {
		var f runtime.Frame
		f, more = frames.Next()
		fmt.Fprintf(&text, "%s()\n\t%s:%d\n", f.Function, f.File, f.Line)
	}
	return stacks.Parse(text.String())
}

// checkFrames returns the frames of the check on a stack that has created a violation.
func checkFrames(stack []stacks.Frame) (frames []report.Frame) {
	for _, f := range stack {
		isCaller := f.IsInModule("internal/kv/event", "world") || stacks.InPackages(f.Package, "runtime")
		if isCaller || len(frames) == checkFramesMax {
			break
		}
		if !reporterPattern.MatchString(f.Name) {
			frames = append(frames, f.Frame)
		}
	}
	return frames
}

// nodeFrames returns the frames of the tested code on a stack, or nil if no node was running.
func nodeFrames(stack []stacks.Frame) []report.Frame {
	entry := slices.IndexFunc(stack, func(f stacks.Frame) bool { return sim.WasExecuting(f.Function + "(") })
	isTested := func(f stacks.Frame) bool {
		observes := f.IsInModule("cluster", "checker", "internal/kv/event")
		return f.CanBeBlamed() && !observes && !publisherPattern.MatchString(f.Name)
	}
	tested := xslices.Filter(stack[:max(entry, 0)], isTested)
	// The storage engine only performs the writes of its callers.
	tested = slices.DeleteFunc(tested, func(f stacks.Frame) bool { return f.IsInModule("internal/kv/engine") })
	// A closure stands for the function that contains it.
	tested = slices.CompactFunc(tested, func(a, b stacks.Frame) bool { return a.File == b.File && a.Name == b.Name })
	return xslices.Map(tested, stacks.Frame.ForReport)
}

// sitesOf returns where a violation was detected: in which check and, if a node was running, in which
// of its functions. It returns nil for a server, whose code is in another process, and for a panic,
// which has its own stack.
func (res *results) sitesOf(v *checker.Violation) (sites []report.Site) {
	if res.env.sim == nil || v.Stack != "" {
		return nil
	}
	stack := framesOf(v.Callers)
	if frames := checkFrames(stack); len(frames) > 0 {
		sites = append(sites, report.Site{Label: "checked at", Frames: frames})
	}
	if frames := nodeFrames(stack); len(frames) > 0 {
		sites = append(sites, report.Site{Label: "detected in", Frames: frames})
	}
	return sites
}

// sites returns report.Data.Sites. cause may be nil.
func (res *results) sites(violations []checker.Violation, cause *checker.Violation) map[string][]report.Site {
	byCheck := map[string][]report.Site{}
	for _, v := range slices.Backward(violations) { // the first one of each check remains
		byCheck[v.Check] = res.sitesOf(&v)
	}
	if cause != nil {
		byCheck[cause.Check] = res.sitesOf(cause)
	}
	return byCheck
}

// code returns Summary.Code for a run that was not inspected.
func (res *results) code() []string {
	violations := res.triage.Violations()
	d := report.Data{Violations: violations, Cause: res.triage.Precursor(violations)}
	d.Sites = res.sites(d.Violations, d.Cause)
	return d.Code()
}
