package search

import (
	"cmp"
	"path/filepath"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

// pageOf returns the name of the most informative file in the directory of a run with the given
// Summary.Kind. A run whose process died has no report, but may have left its stacks or an issue.
func pageOf(dir, kind string) string {
	files := []string{runs.ReportFile, runs.CrashFile, runs.IssueFile, runs.TestLogFile}
	if kind == known.KindInternal {
		files = []string{runs.CrashFile, runs.ReportFile}
	}
	isPresent := func(name string) bool { return runs.Exists(filepath.Join(dir, name)) }
	return cmp.Or(xslices.Find(files, isPresent), runs.SummaryFile)
}

// discardDir removes the directory of a run, if it has one.
func discardDir(sum *runs.Summary) error {
	dir := sum.RunDir
	if dir == "" {
		return nil
	}
	sum.RunDir = ""
	return runs.RemoveRun(dir)
}

// lineageOf returns the directory of the original run from which the run in dir was shrunk, followed by
// those of all its shrunk runs. They share one case. The result includes dir.
func lineageOf(dir string) []string {
	isRun := func(dir string) bool { return runs.Exists(filepath.Join(dir, runs.SummaryFile)) }
	for filepath.Base(runs.Absolute(dir)) == runs.ShrunkDir && isRun(filepath.Join(dir, "..")) {
		dir = filepath.Join(dir, "..")
	}
	dirs := []string{dir}
	for dir = filepath.Join(dir, runs.ShrunkDir); isRun(dir); dir = filepath.Join(dir, runs.ShrunkDir) {
		dirs = append(dirs, dir)
	}
	return dirs
}

// failedRunsOf returns the failed runs of lineageOf(dir) whose plans were not edited, and in any case
// recorded, which is the run in dir. It sets their RunDir, since the directories may have been moved.
func failedRunsOf(dir string, recorded *runs.Summary) (failed []*runs.Summary) {
	for _, other := range lineageOf(dir) {
		s, err := runs.ReadSummary(other)
		if runs.Absolute(other) == runs.Absolute(dir) {
			s = new(*recorded)
		} else if err != nil || s.Edited || s.Verdict != checker.FAIL {
			continue
		}
		s.RunDir = other
		failed = append(failed, s)
	}
	return failed
}
