package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker/report"
	"ordeal/harness/cases"
	"ordeal/harness/runs"
)

const (
	// lateShrinkBudget and lateCaseBudget bound the work on the kept build of a failure that has no
	// useful case yet; see Summary.Cost. The user is waiting for the answer, so they are generous.
	lateShrinkBudget = time.Minute
	lateCaseBudget   = 5 * time.Minute
	// ensuredCaseBudget replaces lateCaseBudget for a simulated failure that no user is asking about yet.
	ensuredCaseBudget = 2 * time.Minute
	// usefulPassesMax is the number of passes beyond which a case is worth making again.
	usefulPassesMax = 1000
	// usefulVaguePassesMax replaces it for a rate with at most vagueFailuresMax failures. Only then does
	// a new measurement pay for itself, even if no better timeline is found.
	usefulVaguePassesMax = 100
	vagueFailuresMax     = 2
	// usefulWallPassesMax replaces it in real time, where about that many attempts fit in one answer.
	usefulWallPassesMax = 30
)

// EnsureCase makes the case of the failed run in dir on that run's build, unless it has one. It allows more
// time than a search does, because that build may not be available later. It is no error if no attempt fails,
// and the run remains without a case.
func (sr *Searcher) EnsureCase(ctx context.Context, dir string) error {
	recorded, err := runs.ReadSummary(dir)
	if err != nil {
		return err
	}
	budget := max(sr.ShrinkBudget, ensuredCaseBudget)
	if sr.Wall {
		budget = max(budget, lateCaseBudget)
	}
	var c *cases.Case
	if path := filepath.Join(dir, runs.CaseFile); runs.Exists(path) {
		c, err = cases.Read(path)
	} else if c, err = sr.verifier().makeCaseLate(ctx, dir, recorded, budget); errors.Is(err, errNoCase) {
		return nil
	}
	if err != nil || !slices.Contains(c.Untested, recorded.Cause().Name) {
		return err
	}
	return sr.verifier().ensureCauseCase(ctx, dir, recorded, budget)
}

// ensureCauseCase writes runs.CauseCaseFile for the run in dir, unless it exists or the build has changed.
// Shrinking preserves the clearest failure of a run, whereas a finding is named after the earliest.
func (vf verifier) ensureCauseCase(
	ctx context.Context, dir string, recorded *runs.Summary, budget time.Duration,
) error {
	path := filepath.Join(dir, runs.CauseCaseFile)
	if runs.Exists(path) || vf.hasChanged(recorded) {
		return nil
	}
	recorded.Config = vf.withUnrecorded(recorded.Config)
	c, err := vf.tester().MeasureWhole(ctx, recorded, recorded.Cause(), budget)
	if err != nil || ctx.Err() != nil || c.Rate.Failures == 0 {
		return err
	}
	c.Headline, c.Terms = recorded.Cause().Name, recorded.Build.Terms
	vf.makePortable(c)
	return c.Write(path)
}

// isWorthImproving reports whether making a case again would probably save more time than it takes.
func (vf verifier) isWorthImproving(c *cases.Case) bool {
	passesMax := usefulPassesMax
	switch {
	case vf.Wall:
		passesMax = usefulWallPassesMax
	case c.Rate.Failures <= vagueFailuresMax:
		passesMax = usefulVaguePassesMax
	}
	return c.Rate.PassesNeeded() > passesMax && c.Effort < lateCaseBudget && !c.Settled
}

// copyCase saves the case in one run's directory to others, if they and the case exist.
func copyCase(from string, to ...string) error {
	path := filepath.Join(from, runs.CaseFile)
	if !runs.Exists(path) {
		return nil
	}
	c, err := cases.Read(path)
	for _, dir := range to {
		if err == nil && runs.Exists(dir) {
			c, err = saveCase(c, dir)
		}
	}
	return err
}

// saveCase writes the result of betterCase to a run's directory, and returns it. It first renames a case
// that it cannot read, which may come from a later build.
func saveCase(c *cases.Case, dir string) (*cases.Case, error) {
	path := filepath.Join(dir, runs.CaseFile)
	if _, err := cases.Read(path); err != nil && runs.Exists(path) {
		if err := os.Rename(path, path+".unreadable"); err != nil {
			return nil, err
		}
	}
	c = betterCase(c, dir)
	return c, c.Write(path)
}

// betterCase returns c, unless the case in a run's directory needs fewer passes.
func betterCase(c *cases.Case, dir string) *cases.Case {
	earlier, err := cases.Read(filepath.Join(dir, runs.CaseFile))
	if err == nil && earlier.Rate.PassesNeeded() < c.Rate.PassesNeeded() {
		earlier.Effort = max(earlier.Effort, c.Effort)
		return earlier
	}
	return c
}

// caseOf returns the case of the runs of failedRunsOf, or a case without a rate if they have none. It
// adds the runs that the file lacks.
func (vf verifier) caseOf(failed []*runs.Summary) (*cases.Case, error) {
	c, err := cases.Unmeasured(failed[0], failed[len(failed)-1])
	if err != nil {
		return nil, err
	}
	vf.makePortable(c)
	for _, s := range failed {
		path := filepath.Join(s.RunDir, runs.CaseFile)
		if !runs.Exists(path) {
			continue
		}
		saved, err := cases.Read(path)
		if err != nil {
			return nil, err
		}
		if len(saved.Recorded) == 0 { // version 1 has described neither the runs nor their build
			saved.Check, saved.Terms, saved.Untested = c.Check, c.Terms, c.Untested
		}
		for _, r := range c.Recorded {
			saved.Include(r)
		}
		return saved, nil
	}
	return c, nil
}

// makePortable names the system of a new case, and removes the options that select its build.
func (vf verifier) makePortable(c *cases.Case) {
	c.Program = builtinSystem(vf.Name)
	c.Wall = vf.Wall
	c.Options = vf.caseOptions(c.Options)
	for i := range c.Recorded {
		c.Recorded[i].Config.Options = vf.caseOptions(c.Recorded[i].Config.Options)
	}
}

// inheritOriginal puts the true original first among the recorded runs of a new case. The run from which
// the case was made may itself be shrunk, or an attempt of an earlier case.
func (vf verifier) inheritOriginal(c *cases.Case, from *runs.Summary) {
	earlier, err := vf.caseOf(failedRunsOf(from.RunDir, from))
	if err != nil {
		return // the new case replaces a damaged one
	}
	smallest := c.Recorded[len(c.Recorded)-1]
	c.Recorded = earlier.Recorded[:1]
	c.Include(smallest)
	c.Search.RunsToFind = earlier.Search.RunsToFind
}

// makeCaseLate shrinks the run in dir on its own build unless that has been done, and makes and saves its
// case. The error completes a sentence about why that is impossible.
func (vf verifier) makeCaseLate(
	ctx context.Context, dir string, recorded *runs.Summary, budget time.Duration,
) (_ *cases.Case, err error) {
	if recorded.FruitlessEffort >= budget {
		return nil, fmt.Errorf("%w in an earlier search of %v", errNoCase, recorded.FruitlessEffort)
	}
	old := vf.Searcher
	if vf.hasChanged(recorded) {
		if old, err = vf.onRecordedBuild(recorded); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, old.Close()) }()
		if changed := vf.identifyBuild().ChangedSince(recorded.Build); len(changed) > 0 {
			vf.Console.Line("changed since the failure: %s", strings.Join(changed, ", "))
		}
	}
	vf.Console.Line("making a case of %s on the build that failed; this is done once, in up to %v of processor time",
		recorded.Title(), budget+min(budget, lateShrinkBudget))

	// repeat returns a recorded run with what its summary omits, and shows that the old build still works.
	repeat := func(s *runs.Summary) (*runs.Summary, error) {
		s.Config = old.withUnrecorded(s.Config)
		if vf.Wall {
			return s, nil
		}
		again, err := old.Run(ctx, s.Config)
		if err != nil {
			return nil, err
		}
		if !cases.IDOf(s).In(again) {
			return nil, errors.New("the build that failed no longer repeats the run")
		}
		again.Schedule = s.Schedule // a process that has died leaves none
		again.Build = s.Build
		again.RunsToFind = s.RunsToFind
		return again, nil
	}
	original, err := repeat(recorded)
	if err != nil {
		return nil, err
	}
	original.RunDir = dir
	small := original
	shrunkDir := filepath.Join(dir, runs.ShrunkDir)
	if shrunk, readErr := runs.ReadSummary(shrunkDir); readErr == nil && shrunk.Build.SameAs(recorded.Build) {
		if small, err = repeat(shrunk); err != nil {
			return nil, err
		}
		small.RunDir = shrunkDir
	} else if !vf.Wall { // in real time, the measurement needs all the time there is
		if small, err = old.Shrink(ctx, original, min(budget, lateShrinkBudget)); err != nil {
			return nil, err
		}
	}
	return old.verifier().makeAndSaveCase(ctx, original, small, budget)
}

// errNoCase means that a search has found no timeline whose attempts fail. Such a timeline could never show a
// fix, so it is not kept.
var errNoCase = errors.New("no case was made")

// noteFruitlessEffort records the budget of a search that has ended with errNoCase in the summary of the run in
// dir, unless that is "". No search with at most that budget is then started without being requested.
func noteFruitlessEffort(dir string, budget time.Duration) error {
	if dir == "" {
		return nil
	}
	s, err := runs.ReadSummary(dir)
	if err != nil || s.Edited {
		return err
	}
	s.FruitlessEffort = max(s.FruitlessEffort, budget)
	return runs.WriteSummary(dir, s)
}

// makeAndSaveCase makes the case of a failure, and adds it to the directories and reports of both runs.
// It prints a description to the console. If no attempt has the failure, the error wraps errNoCase.
func (vf verifier) makeAndSaveCase(
	ctx context.Context, original, small *runs.Summary, budget time.Duration,
) (*cases.Case, error) {
	c, spent, err := vf.tester().Make(ctx, original, small, budget)
	vf.Console.Done()
	if err != nil {
		return nil, err
	}
	if c.Rate.Failures == 0 {
		err := fmt.Errorf("%w, because the failure did not recur in %v of attempts with other timings",
			errNoCase, spent.Round(time.Second))
		return nil, errors.Join(err, noteFruitlessEffort(original.RunDir, budget))
	}
	vf.makePortable(c)
	c.Effort = budget
	var dirs []string
	if original.RunDir != "" {
		vf.inheritOriginal(c, original)
		dirs = lineageOf(original.RunDir)
	}
	vf.Console.Line("made a case in %.1fs that fails %v", spent.Seconds(), c.Rate)
	for _, dir := range dirs { // any of them may have a better case
		c = betterCase(c, dir)
	}
	// The issue of the original run is built from the others.
	for _, dir := range slices.Backward(dirs) {
		if c, err = saveCase(c, dir); err != nil {
			return nil, err
		}
		err = runs.UpdateReport(dir, func(page *report.Data) {
			page.Case = &report.Case{File: runs.CaseFile, Rate: c.Rate.String(), Pauses: c.Pauses()}
		})
		if err != nil {
			return nil, err
		}
	}
	for _, pause := range c.Pauses() {
		vf.Console.Line("%s", paragraph("the failure depends on "+pause))
	}
	return c, nil
}
