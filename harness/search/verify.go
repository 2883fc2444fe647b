package search

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// Verify tells whether the build under test still has the failure of the run in dir. On the build that has
// failed, that takes one exact replay. Otherwise it performs the attempts of the run's case, which it first
// makes on the kept build if necessary. Answer.Run is written to the subdirectory ReplayDir.
//
// Unlike a replay, it answers for the run's cause: if the case tests only another failure of the run, the
// outcome Fixed also needs that of runs.CauseCaseFile.
//
// It returns a usage error if dir does not hold a failed run, or if its case is damaged.
func (sr *Searcher) Verify(ctx context.Context, dir string) (cases.Answer, error) {
	recorded, err := runs.ReadSummary(dir)
	if err != nil {
		return cases.Answer{}, err
	}
	if recorded.Verdict != checker.FAIL {
		return cases.Answer{}, runs.Usagef("%s holds no failure: its verdict is %s", dir, recorded.Verdict)
	}
	a, err := sr.verifier().answerFor(ctx, dir, recorded)
	if err == nil && slices.Contains(a.Untested, recorded.Cause().Name) {
		a, err = sr.verifier().answerForCause(ctx, dir)
	}
	if a.Run == nil || !recorded.HasNewFailure() || a.Run.HasNewFailure() {
		return a, err
	}
	// An old rule that matches an attempt has matched another bug, or it would have matched the run.
	isAdded := func(label string) bool {
		return !slices.ContainsFunc(recorded.Config.Known, func(r known.Rule) bool { return r.Label() == label })
	}
	if err == nil && (a.IsExact || slices.ContainsFunc(a.Run.MainFailure().Rules, isAdded)) {
		if a.Run, err = sr.Runner().Confirm(ctx, a.Run); err == nil && !a.Run.HasNewFailure() {
			a.NowKnown = a.Run.Cause().Status
		}
	}
	return a, err
}

// answerForCause returns the answer for the runs.CauseCaseFile in dir.
func (vf verifier) answerForCause(ctx context.Context, dir string) (cases.Answer, error) {
	path := filepath.Join(dir, runs.CauseCaseFile)
	if !runs.Exists(path) {
		return cannotTell("its case tests only another failure of the same run, which is fixed"), nil
	}
	c, err := cases.Read(path)
	if err != nil {
		return cases.Answer{}, err
	}
	return vf.ask(ctx, c, filepath.Join(dir, runs.ReplayDir))
}

// verifier is the part of a searcher that keeps builds and cases, and decides with them whether a
// failure has been fixed.
type verifier struct{ *Searcher }

// verifier returns the verifier of the build under test.
func (sr *Searcher) verifier() verifier { return verifier{sr} }

// hasChanged reports whether the build or the options differ from those of a recorded run. It is also
// true if the run's build is unknown.
func (vf verifier) hasChanged(recorded *runs.Summary) bool {
	return len(vf.overrides) > 0 || !recorded.Build.SameAs(vf.identifyBuild())
}

// answerFor implements Verify. It decides nothing itself, so a directory and the file of its
// case get the same answer.
func (vf verifier) answerFor(ctx context.Context, dir string, recorded *runs.Summary) (cases.Answer, error) {
	failed := failedRunsOf(dir, recorded)
	c, err := vf.caseOf(failed)
	if err != nil {
		return cases.Answer{}, err
	}
	question := cases.Question{Case: c, Out: filepath.Join(dir, runs.ReplayDir)}
	question.Precursors = failed[len(failed)-1].Precursors
	question.Edited, question.EditsErr = vf.editedFunctions(failed[0].Build)
	question.DelayBefore = func() (time.Duration, bool) { return vf.delayBefore(ctx, failed[0]) }
	question.HadBefore = func(s *runs.Summary, f known.Failure) bool {
		had, err := vf.hadBefore(ctx, failed[0], s, f)
		if err != nil && ctx.Err() == nil {
			vf.Console.Line("cannot look for %q on the unfixed build: %v", f.Name, err)
		}
		return had
	}
	deadline, isLimited := ctx.Deadline()
	if vf.isWorthImproving(c) && (!isLimited || c.Rate.Failures == 0) {
		question.Improve = func() (*cases.Case, error) {
			budget := lateCaseBudget
			if isLimited { // shrinking, the case and the answer share the time
				budget = min(budget, (time.Until(deadline) / 3).Truncate(time.Second))
			}
			if c.Rate.Failures > 0 {
				vf.Console.Line("the run's case failed only %v, so %d would have to pass", c.Rate, c.Rate.PassesNeeded())
			}
			better, err := vf.makeCaseLate(ctx, failed[0].RunDir, failed[0], budget)
			if err != nil && c.Rate.Failures > 0 && ctx.Err() == nil {
				vf.Console.Line("warning: the run's case seldom fails, and no better one can be made: %v", err)
			}
			return better, err
		}
	}
	return vf.answer(ctx, question)
}

// delayBefore implements cases.Question.DelayBefore. The delay is unknown unless the run's build was kept.
func (vf verifier) delayBefore(ctx context.Context, recorded *runs.Summary) (_ time.Duration, isKnown bool) {
	old, err := vf.onRecordedBuild(recorded)
	if err != nil {
		return 0, false
	}
	defer old.Close()
	staller, ok := old.Executor.(cases.Staller)
	if !ok {
		return 0, false
	}
	delay, err := staller.DelayOf(ctx, recorded)
	return delay, err == nil
}

// The search for another failure on the unfixed build ends after olderRunsMax runs, or when it has
// cost olderBudget.
const (
	olderRunsMax = 100
	olderBudget  = 20 * time.Second
)

// hadBefore reports whether the build of the recorded run has the failure f too, in runs with the
// plan of s. Such a failure is no reason to doubt the fix of another.
func (vf verifier) hadBefore(ctx context.Context, recorded, s *runs.Summary, f known.Failure) (had bool, err error) {
	old, err := vf.onRecordedBuild(recorded)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, old.Close()) }()

	c := s.Config.WithoutFiles()
	c.Known = recorded.Config.Known // a rule that was added since must not match
	c.Subject = old.Subject
	c.Options = map[string]string{}
	maps.Copy(c.Options, s.Config.Options)
	for _, name := range slices.Concat(vf.given, vf.BuildOptions) {
		delete(c.Options, name)
		if value, isRecorded := recorded.Config.Options[name]; isRecorded {
			c.Options[name] = value
		}
	}
	isSame := func(other known.Failure) bool { return other.Name == f.Name && other.Status == f.Status }
	vf.Console.Status("looking for another failure on the unfixed build: " + f.Name)
	var spent time.Duration
	for n := 0; n < olderRunsMax && spent < olderBudget && !had; n++ {
		again, err := old.Run(ctx, c)
		if err != nil {
			return false, err
		}
		had = slices.ContainsFunc(again.Failures, isSame)
		spent += again.Cost()
		c.SecondSeed++
	}
	return had, nil
}
