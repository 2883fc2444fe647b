package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/known"
)

const (
	// lateShrinkBudget and lateCaseBudget bound the work on the kept build of a failure that has no
	// useful case yet; see Summary.Cost. The user is waiting for the answer, so they are generous.
	lateShrinkBudget = time.Minute
	lateCaseBudget   = 5 * time.Minute
	// ensuredCaseBudget replaces lateCaseBudget for a simulated failure that no user is asking about yet.
	ensuredCaseBudget = 2 * time.Minute
	// usefulPassesMax is the number of passes beyond which a case is worth making again.
	usefulPassesMax = 300
	// usefulWallPassesMax replaces it in real time, where about that many attempts fit in one answer.
	usefulWallPassesMax = 30
)

// Verify tells whether the build under test still has the failure of the run in dir. On the build that has
// failed, that takes one exact replay. Otherwise it performs the attempts of the run's case, which it first
// makes on the kept build if necessary. Answer.Run is written to the subdirectory ReplayDir.
//
// Unlike a replay, it answers for the run's cause: the outcome is not Fixed if the case tests only another
// failure of the run.
//
// It returns a usage error if dir does not hold a failed run, or if its case is damaged.
func (d *Driver) Verify(ctx context.Context, dir string) (cases.Answer, error) {
	recorded, err := harness.ReadSummary(dir)
	if err != nil {
		return cases.Answer{}, err
	}
	if recorded.Verdict != checker.FAIL {
		return cases.Answer{}, harness.Usagef("%s holds no failure: its verdict is %s", dir, recorded.Verdict)
	}
	a, err := d.verifier().answerFor(ctx, dir, recorded)
	if slices.Contains(a.Untested, recorded.Cause().Name) {
		return cannotTell("its case tests only another failure of the same run, which is fixed"), err
	}
	if a.Run == nil || !recorded.HasNewFailure() || a.Run.HasNewFailure() {
		return a, err
	}
	// An old rule that matches an attempt has matched another bug, or it would have matched the run.
	isAdded := func(label string) bool {
		return !slices.ContainsFunc(recorded.Config.Known, func(r known.Rule) bool { return r.Label() == label })
	}
	if a.IsExact || slices.ContainsFunc(a.Run.MainFailure().Rules, isAdded) {
		a.NowKnown = a.Run.Cause().Status
	}
	return a, err
}

// EnsureCase makes the case of the failed run in dir on that run's build, unless it has one. It allows more
// time than a search does, because that build may not be available later. It is no error if no attempt fails,
// and the run remains without a case.
func (d *Driver) EnsureCase(ctx context.Context, dir string) error {
	if exists(filepath.Join(dir, harness.CaseFile)) {
		return nil
	}
	recorded, err := harness.ReadSummary(dir)
	if err != nil {
		return err
	}
	budget := max(d.ShrinkBudget, ensuredCaseBudget)
	if d.Wall {
		budget = max(budget, lateCaseBudget)
	}
	if _, err = d.verifier().makeCaseLate(ctx, dir, recorded, budget); errors.Is(err, errNoCase) {
		return nil
	}
	return err
}

// verifier is the part of a driver that keeps builds and cases, and decides with them whether a
// failure has been fixed.
type verifier struct{ *Driver }

// verifier returns that part of the driver.
func (d *Driver) verifier() verifier { return verifier{d} }

// hasChanged reports whether the build or the options differ from those of a recorded run. It is also
// true if the run's build is unknown.
func (d verifier) hasChanged(recorded *harness.Summary) bool {
	return len(d.overrides) > 0 || !recorded.Build.SameAs(d.identifyBuild())
}

// answerFor implements Verify.
//
// A recorded run that fails again settles the question, and costs little if it was shrunk. The whole run is
// repeated only as a last resort, since it costs more than most attempts.
func (d verifier) answerFor(ctx context.Context, dir string, recorded *harness.Summary) (a cases.Answer, err error) {
	out := filepath.Join(dir, harness.ReplayDir)
	smallest := recorded
	if shrunk, err := harness.ReadSummary(filepath.Join(dir, harness.ShrunkDir)); err == nil && !shrunk.Edited {
		smallest = shrunk
	}
	if a, err = d.repeatSeed(ctx, smallest, out); err != nil || a.Outcome == cases.StillFails {
		return a, errors.Join(err, copyCase(dir, out))
	}

	c, whyMissing, err := d.caseOf(ctx, dir, recorded)
	if err != nil {
		return cases.Answer{}, err
	}
	if a, err = d.ask(ctx, c, out); err != nil {
		return cases.Answer{}, err
	}
	if a.Run == nil && smallest != recorded {
		last, err := d.repeatSeed(ctx, recorded, out)
		if err != nil {
			return cases.Answer{}, err
		}
		if last.Outcome == cases.StillFails {
			a = last
		}
	}
	switch {
	case a.Outcome == cases.StillFails:
		err = copyCase(dir, out)
	case whyMissing != nil && a.Run == nil:
		a.Reason = fmt.Sprintf("%s did not fail, but the run has no case, and %v; "+
			"on that build, `ordeal replay -shrink=10m DIR` searches for one", plural(a.Attempts, "attempt"), whyMissing)
	case a.Outcome == cases.Fixed && !d.Wall && !d.hasChanged(recorded):
		a.Outcome = cases.CannotTell
		a.Reason = "the failure did not recur, but the build is unchanged"
	case a.Outcome == cases.Fixed:
		if a.Untested = lostInShrinking(dir, recorded); len(a.Untested) > 0 {
			a.Reason += "; the case does not test the run's other failures: " + strings.Join(a.Untested, ", ")
		}
	}
	return a, err
}

// lostInShrinking returns the names of the new failures of the run in dir that its shrunk run lacks. They
// may be consequences of the main failure, or other bugs.
func lostInShrinking(dir string, recorded *harness.Summary) (names []string) {
	shrunk, err := harness.ReadSummary(filepath.Join(dir, harness.ShrunkDir))
	if err != nil {
		return nil
	}
	for _, f := range recorded.Failures {
		if f.Status == known.StatusNew && !f.Follows && !(cases.FailureID{Symptom: f.Symptom}).In(shrunk) {
			names = append(names, f.Name)
		}
	}
	return slices.Compact(names)
}

// repeatSeed performs a recorded run in simulated time on the build under test. The answer is StillFails if
// that run has the same failure, and is then in the directory out. Otherwise the answer is zero.
func (d verifier) repeatSeed(ctx context.Context, recorded *harness.Summary, out string) (cases.Answer, error) {
	s, err := d.runSeedOf(ctx, recorded, out)
	if err != nil {
		return cases.Answer{}, err
	}
	if s == nil {
		return cases.Answer{}, nil
	}
	isExact := s.TraceHash != "" && s.Reproduces(recorded)
	if !isExact && !cases.IDOf(recorded).In(s) {
		return cases.Answer{}, harness.RemoveRun(out)
	}
	return cases.Answer{
		Outcome:    cases.StillFails,
		Reason:     "the recorded seed had the same failure",
		Attempts:   1,
		ProcessorS: s.ProcessorS,
		Run:        s,
		IsExact:    isExact,
	}, nil
}

// runSeedOf performs a recorded run on the build under test, and writes it to the directory out if it is not
// OK. It returns nil in real time, and if this driver cannot perform the run.
func (d verifier) runSeedOf(ctx context.Context, recorded *harness.Summary, out string) (*harness.Summary, error) {
	c := new(cases.Case)
	c.Config = recorded.Config
	t, unusable := d.timelineFor(c)
	if d.Wall || unusable != "" {
		return nil, nil
	}
	t.Out = out
	t.FailedOnly = true
	return d.Run(ctx, t.Config)
}

// copyCase copies the case in one run's directory to another, unless there is none or the other has one
// that needs no more passes.
func copyCase(from, to string) error {
	path := filepath.Join(from, harness.CaseFile)
	if !exists(path) || !exists(to) {
		return nil
	}
	c, err := cases.Read(path)
	if err != nil {
		return err
	}
	_, err = saveCase(c, to)
	return err
}

// saveCase writes a case to a run's directory, unless the one that is there needs fewer passes. It returns
// the case that the directory then has.
func saveCase(c *cases.Case, dir string) (*cases.Case, error) {
	path := filepath.Join(dir, harness.CaseFile)
	if earlier, err := cases.Read(path); err == nil && earlier.Rate.PassesNeeded() < c.Rate.PassesNeeded() {
		earlier.Effort = max(earlier.Effort, c.Effort)
		c = earlier
	}
	return c, c.Write(path)
}

// caseOf returns the case of the failed run in dir. If it has none or a weak one, caseOf makes it on the
// recorded build, and saves it. If there is no case and none can be made, it returns the reason as whyMissing,
// and a case without a rate, which can at least show that the failure remains.
func (d verifier) caseOf(
	ctx context.Context, dir string, recorded *harness.Summary,
) (c *cases.Case, whyMissing, err error) {
	if path := filepath.Join(dir, harness.CaseFile); exists(path) {
		if c, err = cases.Read(path); err != nil {
			return nil, nil, err
		}
		passesMax := usefulPassesMax
		if d.Wall {
			passesMax = usefulWallPassesMax
		}
		if c.Rate.PassesNeeded() <= passesMax || c.Effort >= lateCaseBudget {
			return c, nil, nil
		}
	}

	made, whyMissing := d.makeCaseLate(ctx, dir, recorded, lateCaseBudget)
	switch {
	case ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case whyMissing == nil:
		return made, nil, nil
	case c != nil:
		d.Console.Line("warning: the run's case seldom fails, and no better one can be made: %v", whyMissing)
		return c, nil, nil
	}
	c = &cases.Case{Headline: recorded.Headline, Program: builtinSystem(d.Name), Failure: cases.IDOf(recorded)}
	c.Timeline, err = cases.TimelineOf(recorded)
	c.Wall = d.Wall
	return c, whyMissing, err
}

// makeCaseLate shrinks the run in dir on its own build unless that has been done, and makes and saves its
// case. The error completes a sentence about why that is impossible.
func (d verifier) makeCaseLate(
	ctx context.Context, dir string, recorded *harness.Summary, budget time.Duration,
) (_ *cases.Case, err error) {
	if recorded.FruitlessEffort >= budget {
		return nil, fmt.Errorf("%w in an earlier search of %v", errNoCase, recorded.FruitlessEffort)
	}
	old := d.Driver
	if d.hasChanged(recorded) {
		if old, err = d.onRecordedBuild(recorded); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, old.Close()) }()
	}
	d.Console.Line("making a case of %s on the build that failed; this is done once, and may take minutes",
		recorded.Title())

	// repeat returns a recorded run with what its summary omits, and shows that the old build still works.
	repeat := func(s *harness.Summary) (*harness.Summary, error) {
		s.Config = old.withUnrecorded(s.Config)
		if d.Wall {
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
		return again, nil
	}
	original, err := repeat(recorded)
	if err != nil {
		return nil, err
	}
	original.RunDir = dir
	small := original
	shrunkDir := filepath.Join(dir, harness.ShrunkDir)
	if shrunk, readErr := harness.ReadSummary(shrunkDir); readErr == nil && shrunk.Build.SameAs(recorded.Build) {
		if small, err = repeat(shrunk); err != nil {
			return nil, err
		}
		small.RunDir = shrunkDir
	} else if !d.Wall { // in real time, the measurement needs all the time there is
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
	s, err := harness.ReadSummary(dir)
	if err != nil || s.Edited {
		return err
	}
	s.FruitlessEffort = max(s.FruitlessEffort, budget)
	return harness.WriteSummary(dir, s)
}

// makeAndSaveCase makes the case of a failure, and adds it to the directories and reports of both runs.
// It prints a description to the console. If no attempt has the failure, the error wraps errNoCase.
func (d verifier) makeAndSaveCase(
	ctx context.Context, original, small *harness.Summary, budget time.Duration,
) (*cases.Case, error) {
	c, spent, err := d.tester().Make(ctx, original, small, budget)
	d.Console.Done()
	if err != nil {
		return nil, err
	}
	if c.Rate.Failures == 0 {
		err := fmt.Errorf("%w, because the failure did not recur in %s with other timings",
			errNoCase, plural(c.Rate.Attempts, "attempt"))
		return nil, errors.Join(err, noteFruitlessEffort(original.RunDir, budget))
	}
	c.Program = builtinSystem(d.Name)
	c.Options = d.caseOptions(c.Options)
	c.Effort = budget
	// The issue of the original run is built from the other, and either may have a better case.
	dirs := slices.Compact([]string{original.RunDir, small.RunDir, original.RunDir})
	d.Console.Line("made a case in %.1fs that fails %v", spent.Seconds(), c.Rate)
	for _, dir := range dirs {
		if dir == "" {
			continue
		}
		if c, err = saveCase(c, dir); err != nil {
			return nil, err
		}
		err = harness.UpdateReport(dir, func(page *report.Data) {
			page.Case = &report.Case{File: harness.CaseFile, Rate: c.Rate.String(), Pauses: c.Pauses()}
		})
		if err != nil {
			return nil, err
		}
	}
	for _, pause := range c.Pauses() {
		d.Console.Line("%s", Wrap("the failure depends on "+pause, LineWidth, 2))
	}
	return c, nil
}

// tester returns the tester of cases on the build under test.
func (d verifier) tester() cases.Tester {
	return cases.Tester{Runner: d.Runner(), Status: d.Console.Status}
}

// ask performs the attempts of a case on the build under test; see [cases.Tester.Ask].
func (d verifier) ask(ctx context.Context, c *cases.Case, out string) (cases.Answer, error) {
	defer d.Console.Done()
	timeline, unusable := d.timelineFor(c)
	if unusable != "" {
		return cannotTell("%s", unusable), nil
	}
	adapted := *c
	adapted.Timeline = timeline
	attemptsMax := 0
	if d.ReplayPath != "" && d.RepeatGiven {
		attemptsMax = d.Repetitions
	}
	return d.tester().Ask(ctx, &adapted, attemptsMax, out)
}

// cannotTell returns an answer with the outcome CannotTell.
func cannotTell(format string, args ...any) cases.Answer {
	return cases.Answer{Outcome: cases.CannotTell, Reason: fmt.Sprintf(format, args...)}
}

// caseOptions returns the options of a run without those that select a build.
func (d verifier) caseOptions(options map[string]string) map[string]string {
	options = maps.Clone(options)
	maps.DeleteFunc(options, func(name, _ string) bool { return slices.Contains(d.BuildOptions, name) })
	return options
}

// timelineFor returns the timeline of a case on the build under test, with the options that the user has
// overridden. If this driver cannot perform it, timelineFor returns the reason instead.
func (d verifier) timelineFor(c *cases.Case) (_ cases.Timeline, unusable string) {
	t := c.Timeline
	t.Config = d.withUnrecorded(t.Config)
	t.Known = d.Known
	t.Options = map[string]string{}
	maps.Copy(t.Options, c.Options)
	if c.Wall != d.Wall {
		kind := "simulated"
		if c.Wall {
			kind = "real"
		}
		return t, "the case needs " + kind + " time; run it with `ordeal replay`"
	}
	for name := range c.Options {
		if _, isKnown := d.Defaults[name]; !isKnown {
			return t, "the case uses the unknown option -" + name
		}
	}

	for _, name := range slices.Sorted(maps.Keys(d.Defaults)) {
		want, inCase := c.Options[name]
		have, inDriver := d.Options[name]
		isPerRun := d.Executor != nil && slices.Contains(d.RunOptions, name)
		switch {
		case slices.Contains(d.BuildOptions, name) || slices.Contains(d.overrides, name):
			t.Options[name] = have
			if !inDriver {
				delete(t.Options, name)
			}
		case inCase == inDriver && want == have:
		case !isPerRun:
			return t, fmt.Sprintf("the case needs -%s=%s; run it with `ordeal replay`", name, cmp.Or(want, d.Defaults[name]))
		case !inCase:
			t.Options[name] = d.Defaults[name]
		}
	}
	return t, ""
}
