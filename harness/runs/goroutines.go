package runs

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker/report"
	"ordeal/harness/internal/stacks"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
)

// GoroutineDump holds the blocked goroutines of one process, as package simproc returns them.
type GoroutineDump struct {
	// Node is the name of the process's node.
	Node string
	// Main is the import path of its main package. Other packages of the same project are the
	// server's own.
	Main string
	// Text has a stack for each goroutine, after a line such as "goroutine 7 [chan send, 1500
	// ms]:".
	Text string
}

// goroutineHeader matches that line, and captures the reason and the milliseconds.
var goroutineHeader = regexp.MustCompile(`^goroutine \d+ \[(.*?)(?: \(durable\))?, (\d+) ms\]:`)

// briefReasons matches the runtime's reasons for the waits that should be brief.
var briefReasons = regexp.MustCompile(`Mutex|WaitGroup|^chan send|^semacquire`)

const (
	// inputReason is the reason of a goroutine that waits for a connection or for its next bytes.
	inputReason = "IO wait"
	// briefWait is the time below which a wait is normal, whatever its reason.
	briefWait = time.Second
	// startupTime is the time within which a server starts its permanent goroutines.
	startupTime = 3 * time.Second
)

// GroupWaiting groups the goroutines that are blocked in a server's own code by its innermost line.
//
// The goroutines that have waited longest of all are usually loops that have had no work since the
// start of their process, which is no failure. The groups therefore come in four classes, and
// within each the longest wait comes first: long waits for a lock, a send or a wait group, which
// should be brief; the other long waits that began after the start; the brief ones, and those for
// input; and the rest.
func GroupWaiting(dumps []GoroutineDump) (groups []report.WaitingGroup) {
	// hasWorked holds the innermost lines at which all goroutines began to wait after the start of
	// their process.
	hasWorked := map[report.Frame]bool{}
	for _, dump := range dumps {
		goroutines, age := parseGoroutines(dump)
		for _, one := range goroutines {
			line := one.Frames[0]
			isAlike := func(g report.WaitingGroup) bool { return g.Frames[0] == line && g.Reason == one.Reason }
			i := slices.IndexFunc(groups, isAlike)
			if i < 0 {
				i = len(groups)
				groups = append(groups, report.WaitingGroup{Reason: one.Reason})
				hasWorked[line] = true
			}
			hasWorked[line] = hasWorked[line] && one.Longest < age-startupTime
			g := &groups[i]
			g.Count++
			g.Nodes = xslices.SortedSet(append(g.Nodes, dump.Node))
			if one.Longest >= g.Longest {
				g.Longest, g.Stuck, g.Frames = one.Longest, one.Stuck, one.Frames
			}
		}
	}
	for i, g := range groups {
		groups[i].Idle = !g.Stuck && (g.Longest < briefWait || !hasWorked[g.Frames[0]] || g.Reason == inputReason)
	}
	classOf := func(g report.WaitingGroup) int {
		switch {
		case g.Stuck:
			return 0
		case !g.Idle:
			return 1
		case hasWorked[g.Frames[0]]:
			return 2
		}
		return 3
	}
	slices.SortFunc(groups, func(a, b report.WaitingGroup) int {
		return cmp.Or(classOf(a)-classOf(b), cmp.Compare(b.Longest, a.Longest), b.Count-a.Count,
			strings.Compare(a.String(), b.String()))
	})
	return groups
}

// parseGoroutines returns a group for each goroutine that is blocked in the server's own code, or
// is stuck in a library, such as that of Raft. age is the longest wait of any goroutine, which
// stands for the age of the process.
func parseGoroutines(dump GoroutineDump) (all []report.WaitingGroup, age time.Duration) {
	for goroutine := range strings.SplitSeq(dump.Text, "\n\n") {
		header := goroutineHeader.FindStringSubmatch(goroutine)
		if header == nil {
			continue
		}
		milliseconds, _ := strconv.Atoi(header[2]) // the pattern accepts only digits
		g := report.WaitingGroup{Reason: header[1], Longest: time.Duration(milliseconds) * time.Millisecond}
		g.Stuck = g.Longest >= briefWait && briefReasons.MatchString(g.Reason)
		age = max(age, g.Longest)
		if g.Frames = ownFrames(goroutine, dump.Main); len(g.Frames) == 0 && g.Stuck {
			g.Frames = libraryFrames(goroutine)
		}
		if len(g.Frames) > 0 {
			all = append(all, g)
		}
	}
	return all, age
}

// libraryFrames returns the frames of a stack from the innermost one of a module with a domain,
// which excludes the standard library.
func libraryFrames(stack string) []report.Frame {
	frames := stacks.Parse(stack)
	for i, f := range frames {
		if domain, _, _ := strings.Cut(f.Package, "/"); strings.Contains(domain, ".") {
			return xslices.Map(frames[i:], stacks.Frame.ForReport)
		}
	}
	return nil
}

// ownFrames returns the frames of a stack from the innermost one that belongs to the same project
// as the main package. A project is what the first two elements of an import path name, as for
// coverage.
func ownFrames(stack, main string) []report.Frame {
	project := func(pkg string) string {
		elements := strings.Split(strings.TrimSuffix(pkg, "_test"), "/")
		if !strings.Contains(elements[0], ".") { // a module without a domain
			return elements[0]
		}
		return strings.Join(elements[:min(2, len(elements))], "/")
	}
	frames := stacks.Parse(stack)
	isOwn := func(f stacks.Frame) bool { return f.Package == "main" || project(f.Package) == project(main) }
	first := slices.IndexFunc(frames, isOwn)
	if first < 0 {
		return nil
	}
	return xslices.Map(frames[first:], stacks.Frame.ForReport)
}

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
