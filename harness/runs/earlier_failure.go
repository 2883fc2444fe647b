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

// earlierFailure is a run that was moved out of the way of another one.
type earlierFailure struct {
	// dir is its new directory, or "" if there was no such run.
	dir string
	// summary is nil if it cannot be read.
	summary *Summary
}

// moveFailureAside renames dir if it holds a run that must be kept. The new name has the first unused
// suffix of the form "-failed-1".
func moveFailureAside(dir string) (earlierFailure, error) {
	s, err := ReadSummary(dir)
	if !exists(filepath.Join(dir, SummaryFile)) || (err == nil && !mustKeep(dir, s)) {
		return earlierFailure{}, nil
	}
	aside := earlierFailure{summary: s}
	for n := 1; aside.dir == "" || exists(aside.dir); n++ {
		aside.dir = fmt.Sprintf("%s-failed-%d", filepath.Clean(dir), n)
	}
	if err := os.Rename(dir, aside.dir); err != nil {
		return earlierFailure{}, Usagef("cannot keep the earlier failure: %v; choose another -out", err)
	}
	return aside, nil
}

// mustKeep reports whether the run s in dir has a case, a plan that the user has edited, or a failure
// that no other directory has.
func mustKeep(dir string, s *Summary) bool {
	if s.Edited || exists(filepath.Join(dir, CaseFile)) {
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

// settle concludes the move, once the run s has taken the place of the earlier one. If s repeats that
// failure, it inherits the files that it lacks, such as the case. s may be nil.
func (r Runner) settle(earlier earlierFailure, s *Summary) error {
	old := earlier.summary
	if earlier.dir == "" {
		return nil
	}
	isRepeated := old != nil && s != nil && s.RunDir != "" && s.HasNewFailure() && !old.Edited &&
		s.TraceHash != "" && s.TraceHash == old.TraceHash && s.Kind == old.Kind
	if isRepeated {
		return inheritFiles(earlier.dir, s.RunDir)
	}
	if r.OnMoved != nil {
		r.OnMoved(earlier.dir)
	}
	if old == nil || old.Edited {
		return nil // writing its summary would lose something
	}
	old.RunDir = earlier.dir
	return r.MoveRun(old, earlier.dir)
}

// inheritFiles moves the entries of the run in from to another run, and removes those that this has
// written itself.
func inheritFiles(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		if target := filepath.Join(to, e.Name()); !exists(target) {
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

// exists reports whether a file exists and is accessible.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
