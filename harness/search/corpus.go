package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/cases"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

// CasesDir is the default of -cases: the directory of a project whose cases precede each search.
const CasesDir = "testdata/cases"

// CaseRunPrefix starts the name of the directory of a run that comes from a case's file.
const CaseRunPrefix = "case-"

// caseName returns the name of the case in a file.
func caseName(path string) string { return strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)) }

// caseDir returns the directory for a failed attempt of the case in a file, or "".
func (vf verifier) caseDir(path string) string {
	if vf.Out == "" {
		return ""
	}
	return filepath.Join(vf.Out, CaseRunPrefix+caseName(path)+vf.Suffix)
}

// LoadCases reads the cases that precede a search from a file or a directory, or none from "". The
// path may be missing if it is the default of -cases.
func (sr *Searcher) LoadCases(path string, isDefault bool) error {
	sr.corpus = map[string]*cases.Case{}
	if sr.ReplayPath != "" {
		return nil
	}
	paths, err := caseFiles(path)
	if err != nil && (!isDefault || !errors.Is(err, fs.ErrNotExist)) {
		return runs.Usagef("-cases=%s: %w", path, err)
	}
	for _, file := range paths {
		c, err := cases.Read(file)
		if err != nil {
			return err
		}
		sr.corpus[file] = c
	}
	if sr.Seeds == 0 && len(sr.corpus) == 0 {
		return runs.Usagef("-seeds=0: want 1 or more, since there are no cases in %q", path)
	}
	return nil
}

// caseFiles returns the files that a value of -cases selects: none for "", a file itself, or all entries of
// a directory that are neither hidden nor a README. Each must be a case, so that none is skipped because
// of its name.
func caseFiles(path string) ([]string, error) {
	if path == "" {
		return nil, nil
	}
	if info, err := os.Stat(path); err == nil && !info.IsDir() {
		return []string{path}, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	isCase := func(name string) bool { return !strings.HasPrefix(name, ".") && !strings.HasPrefix(name, "README") }
	names := xslices.Map(entries, fs.DirEntry.Name)
	return xslices.Select(names, isCase, func(name string) string { return filepath.Join(path, name) }), nil
}

// runCorpus performs the attempts of each case, and reports whether the search should end with them.
func (s *search) runCorpus(ctx context.Context) (ends bool, err error) {
	for _, path := range slices.Sorted(maps.Keys(s.corpus)) {
		c := s.corpus[path]
		if builtinSystem(c.Program) != builtinSystem(s.Name) {
			s.Console.Line("warning: case %s is not run, because it belongs to %s", path,
				cmp.Or(c.Program, "a system of your own"))
			continue
		}
		perform := func() { ends, err = s.runCase(ctx, c, path) }
		if s.hooks.AroundCase == nil {
			perform()
		} else {
			s.hooks.AroundCase(caseName(path), perform)
		}
		if ends || err != nil {
			break
		}
	}
	if ctx.Err() != nil {
		return true, nil
	}
	return ends, err
}

// runCase performs the attempts of the case in a file. Unless its failure is fixed, it adds one run to the results.
func (s *search) runCase(ctx context.Context, c *cases.Case, path string) (ends bool, err error) {
	dir := s.verifier().caseDir(path)
	question := cases.Question{Case: c, Out: dir, PrecedesSearch: s.Seeds > 0, KeepsDelays: s.Seeds > 0}
	limited, cancel := s.untilDeadline(ctx)
	defer cancel()
	a, err := s.verifier().answer(limited, question)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return false, fmt.Errorf("case %s: %w", path, err)
	}
	if a.Outcome == cases.Fixed {
		s.casesPassed++
		s.results.Tally.Checked.merge(checkTally{Cases: s.casesPassed})
		if s.Verbose || s.Seeds == 0 {
			s.caseNotes = append(s.caseNotes, fmt.Sprintf("case %s: passed %s", path, a.DescribePasses()))
		}
		if a.Caveat != "" {
			s.Console.Line("%s", paragraph(fmt.Sprintf("warning: case %s: %s", path, a.Caveat)))
		}
		return false, nil
	}
	note := fmt.Sprintf("case %s: %v", path, a)
	s.caseNotes = append(s.caseNotes, note)

	sum := a.Run
	if a.Outcome == cases.CannotTell && (sum == nil || !sum.HasNewFailure()) { // a test that has not run is not a pass
		if sum, err = s.recordUnanswered(c, path, dir, note); err != nil {
			return false, err
		}
	}
	s.planned++
	s.compareWithBase(ctx, sum)
	ends = s.UntilFail && sum.HasNewFailure()
	if ends {
		s.planned = s.verdicts.Count() + 1
	}
	return ends, s.add(ctx, sum)
}

// recordUnanswered returns an INCONCLUSIVE run that stands for a case without an answer. The run
// replaces the one in dir, unless that is "" or has a new failure.
func (s *search) recordUnanswered(c *cases.Case, path, dir, reason string) (*runs.Summary, error) {
	sum := runs.Unfinished(checker.INCONCLUSIVE, reason)
	sum.Kind = "case " + caseName(path) + " has no answer"
	if earlier, err := runs.ReadSummary(dir); err == nil && earlier.HasNewFailure() {
		dir = ""
	}
	run := s.withUnrecorded(c.Run())
	run.Out = dir
	var dirErr error
	if dir != "" {
		dirErr = errors.Join(runs.RemoveRun(dir), os.MkdirAll(dir, 0o755))
	}
	return sum, errors.Join(dirErr, s.Runner().Record(run, sum))
}
