package search

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/nodelog"
	"ordeal/internal/turnlog"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A trace hash shows that two runs differ, but not where. To find the place, the logs, faults and
// operations of each run are merged into one sequence of lines, and the two sequences are compared.

const (
	// operationsMax is the maximum number of operations per run that are compared.
	operationsMax = 500_000
	// beforeMax is the number of events that are shown before the first difference.
	beforeMax = 8
	// afterMax is the number of events of each run that are shown from the first difference on.
	afterMax = 4
)

// readEvents returns the log lines, faults and operations in a run's directory, ordered by time.
//
// Only the first operationsMax operations are included. A missing history is not an error, but a
// missing summary is.
func readEvents(dir fs.FS) (all []nodelog.Line, err error) {
	defer func() { slices.SortStableFunc(all, func(a, b nodelog.Line) int { return cmp.Compare(a.At, b.At) }) }()
	all, err = runs.ReadLogs(dir)
	if err != nil {
		return nil, err
	}

	text, err := fs.ReadFile(dir, runs.SummaryFile)
	if err != nil {
		return nil, err
	}
	s, err := runs.DecodeSummary(text)
	if err != nil {
		return nil, err
	}
	for _, f := range xslices.Filter(s.Faults, world.FaultRecord.IsFault) {
		all = append(all, nodelog.Line{At: f.From(), Text: "fault " + f.Title()})
	}

	history, err := runs.OpenRunFile(dir, runs.HistoryFile)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	} else if err != nil {
		return nil, err
	}
	defer history.Close()
	left := operationsMax
	err = checker.EachJSONL(history, func(o checker.Op) {
		left--
		if left < 0 {
			return
		}
		// An operation is placed at its response, or at its invocation if it has none.
		at := o.Return
		if at == checker.Never {
			at = o.Invoke
		}
		text := fmt.Sprintf("%s %s → %s, invoked at %s", o.ClientName(), o.Call(),
			o.Response(), checker.Clock(o.Invoke))
		all = append(all, nodelog.Line{At: at, Text: text})
	})
	return all, err
}

// memoryAddress matches an address, which may differ between two executions with the same course.
var memoryAddress = regexp.MustCompile(`\b0x[0-9a-f]{6,16}\b`)

// sameEvent reports whether two events are equal, apart from memory addresses.
func sameEvent(a, b nodelog.Line) bool {
	if a.Text != b.Text {
		a.Text = memoryAddress.ReplaceAllString(a.Text, "")
		b.Text = memoryAddress.ReplaceAllString(b.Text, "")
	}
	return a == b
}

// firstDifferentTurn returns a clause about the first turn that differs between the runs in two
// directories, after a semicolon. It returns "" if their turns are equal, or if a run has no log of
// turns, as those of the built-in store do.
func firstDifferentTurn(recorded, repeated string) string {
	difference, err := turnlog.FirstDifference(os.DirFS(recorded), os.DirFS(repeated))
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "; cannot compare the turns: " + err.Error()
	case difference != "":
		return "; " + difference
	}
	return ""
}

// printDifference prints where a repeated run diverges from the recorded one. The arguments are
// the directories of two runs in simulated time.
//
// Events are compared by time and text, so the first difference shown may be later than the true
// divergence, which may have left no event.
func printDifference(w io.Writer, recorded, repeated fs.FS) error {
	a, errA := readEvents(recorded)
	b, errB := readEvents(repeated)
	if err := cmp.Or(errA, errB); err != nil {
		return err
	}

	same := 0 // the length of the common prefix
	for same < min(len(a), len(b)) && sameEvent(a[same], b[same]) {
		same++
	}
	if same == len(a) && same == len(b) {
		fmt.Fprintln(w, "the logs, operations and faults are identical; the runs differ only in their network messages")
		return nil
	}

	show := func(label string, events []nodelog.Line, limit int) {
		for _, e := range events[:min(limit, len(events))] {
			fmt.Fprintf(w, "%-8s %v\n", label, e)
		}
	}
	fmt.Fprintln(w, "last common events and first differing events:")
	show("", a[max(0, same-beforeMax):same], beforeMax)
	show("recorded", a[same:], afterMax)
	show("replayed", b[same:], afterMax)
	return nil
}
