package report

import (
	"fmt"
	"path"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// Inspected holds the evidence that is too costly to collect in every run. An exact replay of a
// failed run adds it.
type Inspected struct {
	// Messages holds the result of SelectMessages.
	Messages []Message
	// Waiting lists the goroutines that were blocked at the time of the first violation, the most
	// suspicious first.
	Waiting []WaitingGroup
	// Attempts holds the attempts of the requests that the first violation cites, and the hidden attempts
	// of other writes of its key.
	Attempts []Attempt
	// Sites lists the places at which the nodes are likeliest to have caused that violation.
	Sites []Site
}

// Frame is a call on a stack.
type Frame struct {
	// Function is the full name, such as "net/http.(*Server).Serve".
	Function string
	// File is the path of the source file.
	File string
	Line int
}

// Name returns the name of the function without the directory of its package.
func (f Frame) Name() string {
	outsideTypes, _, _ := strings.Cut(f.Function, "[")
	return f.Function[strings.LastIndex(outsideTypes, "/")+1:]
}

// Position returns the line with the end of its file's path, such as "system/store/read.go:41".
// That end has the directories that are also in the import path, and at least one. It is usually
// relative to the module.
func (f Frame) Position() string {
	parents := strings.TrimSuffix(f.Function, f.Name()) // of the package, each followed by a slash
	dir := path.Dir(f.File)
	shown := path.Join(path.Base(dir), path.Base(f.File))
	for parents = path.Clean(parents); strings.Contains(parents, "/"); parents = path.Dir(parents) {
		if dir = path.Dir(dir); path.Base(dir) != path.Base(parents) {
			break
		}
		shown = path.Join(path.Base(dir), shown)
	}
	return fmt.Sprintf("%s:%d", shown, f.Line)
}

// String returns the position and the name.
func (f Frame) String() string { return f.Position() + " in " + f.Name() }

// WaitingGroup is a set of blocked goroutines with the same innermost line of the server.
type WaitingGroup struct {
	// Nodes names the nodes that have such goroutines.
	Nodes []string
	// Count is the number of goroutines on all those nodes.
	Count int
	// Reason is the runtime's reason for the wait, such as "sync.Mutex.Lock" or "chan send".
	Reason string
	// Longest is the simulated time for which the oldest of them has waited.
	Longest time.Duration
	// Stuck is set if such a wait should have been brief, as one for a lock.
	Stuck bool
	// Idle is set if the wait is no clue, because it is brief or began with the process.
	Idle bool
	// Frames is the stack of that goroutine, from the server's innermost line. It is not empty.
	Frames []Frame
}

// String describes the group in one line.
func (g WaitingGroup) String() string {
	subject := phrase.Plural(g.Count, "goroutine")
	if len(g.Nodes) > 0 {
		subject += " on " + strings.Join(g.Nodes, ", ")
	}
	longest := g.Longest.Round(time.Millisecond)
	return fmt.Sprintf("%s waited up to %v in %s at %v", subject, longest, g.Reason, g.Frames[0])
}

const (
	// waitingShownMax and waitingPrintedMax bound the groups of goroutines in a report and in a
	// terminal.
	waitingShownMax   = 12
	waitingPrintedMax = 3
)

// waiting returns the first groups of Inspected.Waiting if the first violation is a failure of
// progress. Any server has goroutines that wait for work, so they would only distract from other
// failures.
func (d *Data) waiting(limit int) []WaitingGroup {
	if d.Inspected == nil || len(d.Violations) == 0 || !d.Violations[0].ConcernsProgress() {
		return nil
	}
	return head(d.Inspected.Waiting, limit)
}

// Locations returns a few lines about the goroutines that were blocked at a failure of progress. It
// returns nil unless the run was inspected.
func (d *Data) Locations() []string {
	waiting := xslices.Filter(d.waiting(waitingPrintedMax), func(g WaitingGroup) bool { return !g.Idle })
	if len(waiting) > 0 && waiting[0].Stuck {
		waiting = xslices.Filter(waiting, func(g WaitingGroup) bool { return g.Stuck })
	}
	return xslices.Map(waiting, WaitingGroup.String)
}
