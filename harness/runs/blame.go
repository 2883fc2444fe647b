package runs

import (
	"path"
	"strings"

	"ordeal/checker/report"
	"ordeal/harness/internal/stacks"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
)

// PanicSite returns "panic in" and the function that panicked, such as
// "system/store/apply.go:apply", or "" if the stack shows none. It skips packages that only
// propagate panics, and loggers and assertions, which report the panics of their callers.
func PanicSite(stack string) string {
	f := xslices.Find(stacks.BelowPanic(stack), stacks.Frame.CanBeBlamed)
	if f == (stacks.Frame{}) {
		return ""
	}
	dir := strings.TrimPrefix(f.Package, stacks.ModulePrefix)
	return known.KindPanic + " in " + path.Join(dir, path.Base(f.File)) + ":" + f.Name
}

// BlamedFrame returns the frame that PanicSite names, and reports whether there is one. In stacks
// without a panic, that is the first frame of the tested code.
func BlamedFrame(stack string) (_ report.Frame, found bool) {
	f := xslices.Find(stacks.BelowPanic(stack), stacks.Frame.CanBeBlamed)
	return f.Frame, f != stacks.Frame{}
}

// BlamedFrames returns the frame of BlamedFrame and those of its callers that could be blamed too,
// given the stack of one goroutine.
func BlamedFrames(stack string) []report.Frame {
	return xslices.Select(stacks.BelowPanic(stack), stacks.Frame.CanBeBlamed, stacks.Frame.ForReport)
}
