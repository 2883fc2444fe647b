package runs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
)

// Every search begins with the same seed, and so uses the same directories. After an edit, the seed
// no longer reproduces a failure, and only its directory can tell whether it is fixed.

// moveFailureAside renames dir if it holds a run that must be kept, and returns the new name or "". That
// name has the first unused suffix of the form "-failed-1".
func moveFailureAside(dir string) (aside string, _ error) {
	s, err := ReadSummary(dir)
	if !Exists(filepath.Join(dir, SummaryFile)) || (err == nil && !mustKeep(dir, s)) {
		return "", nil
	}
	for n := 1; aside == "" || Exists(aside); n++ {
		aside = fmt.Sprintf("%s-failed-%d", filepath.Clean(dir), n)
	}
	if err := os.Rename(dir, aside); err != nil {
		return "", Usagef("cannot keep the earlier failure: %v; choose another -out", err)
	}
	return aside, nil
}

// mustKeep reports whether the run s in dir has a case, a plan that the user has edited, or a failure
// that no other directory has.
func mustKeep(dir string, s *Summary) bool {
	if s.Edited || Exists(filepath.Join(dir, CaseFile)) {
		return true
	}
	if s.Verdict != checker.FAIL || (s.HasOnlyKnownFailures() && s.TraceHash != "") {
		return false
	}
	if filepath.Base(dir) != ReplayDir {
		return true
	}
	original, err := ReadSummary(filepath.Dir(dir))
	return err != nil || original.Kind != s.Kind || original.Schedule != s.Schedule
}

// settle concludes moveFailureAside, once the run s has taken the place of the earlier one. If s repeats
// that failure, it inherits the files that it lacks, such as the case. s may be nil.
func (r Runner) settle(aside string, s *Summary) error {
	if aside == "" {
		return nil
	}
	old, _ := ReadSummary(aside) // nil if it cannot be read
	isRepeated := old != nil && s != nil && s.RunDir != "" && s.HasNewFailure() && !old.Edited &&
		s.TraceHash != "" && s.TraceHash == old.TraceHash && s.Kind == old.Kind
	if isRepeated {
		return inheritFiles(aside, s.RunDir)
	}
	if r.OnMoved != nil {
		r.OnMoved(aside)
	}
	if old == nil || old.Edited {
		return nil // writing its summary would lose something
	}
	old.RunDir = aside
	return r.MoveRun(old, aside)
}

// inheritFiles moves the entries of the run in from to another run, and removes those that this has
// written itself.
func inheritFiles(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		if target := filepath.Join(to, e.Name()); !Exists(target) {
			err = errors.Join(err, os.Rename(filepath.Join(from, e.Name()), target))
		}
	}
	isShared := func(name string) bool { return slices.Contains(logsIn(to), name) }
	return errors.Join(err, removeRunFiles(from, xslices.Filter(logsIn(from), isShared)))
}

// MoveRun renames the directory of a run, and updates its replay command in s and in its files.
func (r Runner) MoveRun(s *Summary, to string) error {
	if s.RunDir != to {
		if err := os.Rename(s.RunDir, to); err != nil {
			return err
		}
	}
	s.RunDir, s.Config.Out = to, to
	if r.ReplayCommand != nil {
		s.Replay = r.ReplayCommand(to)
	}
	summaryErr := WriteSummary(to, s)
	reportErr := UpdateReport(to, func(page *report.Data) { page.Replay = s.Replay })
	return errors.Join(summaryErr, reportErr)
}
