package driver

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/harness"
)

// kindTable counts all failures of a search, not only the main one of each run. The zero value is
// empty.
type kindTable struct {
	// rows are in the order of their first runs.
	rows []kindRow
	// matches counts the runs by the entries of Config.Known that match them.
	matches map[string]int
}

// kindRow counts the runs with one kind of failure.
type kindRow struct {
	harness.FailureKind
	runs int
	// first is the name of the first run's directory, or its title if it has none.
	first string
}

// add counts a run, and prints a line for the first occurrence of each known failure. To bound the
// disk space, it removes the directory of a run with only repeated known failures as if the run had
// passed.
//
// It clears s.RunDir if it removes the directory. The error is that of the removal.
func (t *kindTable) add(d *Driver, s *harness.Summary) (err error) {
	if t.matches == nil {
		t.matches = map[string]int{}
	}
	announce := func(name string) {
		d.Console.Line("known failure: %s: first in %s (%s)",
			name, s.Title(), filepath.Join(s.RunDir, harness.ReportFile))
	}
	first := false
	for _, entry := range s.Matched {
		t.matches[entry]++
		if t.matches[entry] == 1 {
			first = true
			announce(entry)
		}
	}
	for _, f := range s.Failures {
		if !t.count(f, s) {
			continue
		}
		first = true
		if f.Known == harness.KnownDocumented && f.Excuse != nil {
			announce("documented (" + f.Name + ")")
			d.Console.Line("  %s", Wrap(Clip(f.Excuse.String(), headlineMax), lineWidth, 2))
		}
	}

	repeated := s.Known != "" && !first
	if repeated && s.Config.FailedOnly && s.RunDir != "" {
		err = harness.RemoveRun(s.RunDir)
		s.RunDir = ""
	}
	return err
}

// count counts a failure of the run s, and reports whether it is the first of its kind.
func (t *kindTable) count(f harness.FailureKind, s *harness.Summary) (first bool) {
	if i := slices.IndexFunc(t.rows, func(row kindRow) bool { return row.SameAs(f) }); i >= 0 {
		t.rows[i].runs++
		return false
	}
	row := kindRow{FailureKind: f, runs: 1, first: s.Title()}
	if s.RunDir != "" {
		row.first = filepath.Base(s.RunDir)
	}
	t.rows = append(t.rows, row)
	return true
}

// lines returns the table, with new failures first, and then the most frequent. A link has its own
// line. A table without rows has no lines.
func (t *kindTable) lines() []string {
	if len(t.rows) == 0 {
		return nil
	}
	rows := slices.SortedStableFunc(slices.Values(t.rows), func(a, b kindRow) int {
		return cmp.Or(cmp.Compare(a.Known, b.Known), b.runs-a.runs)
	})
	statusWidth := len("status")
	firstWidth := len("first run")
	for _, row := range rows {
		statusWidth = max(statusWidth, len(row.Status()))
		firstWidth = max(firstWidth, len(row.first))
	}
	format := func(runs any, status, first, failure string) string {
		return fmt.Sprintf("%5v  %-*s  %-*s  %s", runs, statusWidth, status, firstWidth, first, failure)
	}
	lines := []string{format("runs", "status", "first run", "failure")}
	for _, row := range rows {
		lines = append(lines, format(row.runs, row.Status(), row.first, row.Name))
		if row.Link != "" {
			lines = append(lines, format("", "", "", row.Link))
		}
	}
	return lines
}

// notes returns a line for each -known flag, the table, and the flags that would pass over the first
// of the other failures.
func (t *kindTable) notes(d *Driver, failures Failures) (lines []string) {
	for _, entry := range d.knownFlags {
		if t.matches[entry] == 0 {
			lines = append(lines, "known failure: "+entry+": never matched")
		} else {
			lines = append(lines, "known failure: "+entry+": "+plural(t.matches[entry], "run"))
		}
	}
	lines = append(lines, t.lines()...)
	if len(failures) == 0 {
		return lines
	}
	var flags []string
	for _, f := range failures[0].Failures {
		for _, entry := range f.Suggested {
			flags = append(flags, "-known="+harness.ShellQuote(entry))
		}
	}
	if len(flags) > 0 {
		lines = append(lines, "to pass over the first failure below: "+strings.Join(flags, " \\\n  "))
	}
	return lines
}
