package cases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// A Question asks whether the build under test still has the failure of a case.
type Question struct {
	// Case must have the options of that build, in its timeline and in its recorded runs.
	Case *Case
	// Changes compares that build with the one that had the failure.
	Changes Changes
	// Edited lists the functions of a simulated server that differ between the builds, if they are known.
	Edited []string
	// EditsErr is the error that has prevented finding them. It rules out the outcome Fixed.
	EditsErr error
	// Improve, if not nil, returns a case of the same runs with a better rate, which may take
	// minutes. It is called only if the answer depends on the rate. Its error completes a sentence
	// about why there is no such case.
	Improve func() (*Case, error)
	// SetupCheck, if not nil, returns the run that checks the setup for runs like the given one.
	SetupCheck func(runs.Config) runs.Config
	// HadBefore, if not nil, reports whether the unfixed build also has a failure of a run.
	HadBefore func(*runs.Summary, known.Failure) bool
	// DelayBefore, if not nil, returns Staller.DelayOf for the original run on the unfixed build.
	DelayBefore func() (_ time.Duration, isKnown bool)
	// KeepsDelays omits the attempts with longer delays.
	KeepsDelays bool
	// Budget is the cost up to which the variations and the fresh search, together, exceed their
	// minimum. The attempts of the timeline do so up to twice that cost.
	Budget time.Duration
	// SearchBudget, if not 0, replaces freshCostMax.
	SearchBudget time.Duration
	// PrecedesSearch is set for a regression test before a search. That search replaces the setup check,
	// the delayed variations and the fresh search, unless the attempts leave a check or a request untested.
	PrecedesSearch bool
	// AttemptsMax, if not 0, replaces the usual bounds on the number and the cost of the attempts.
	AttemptsMax int
	// Precursors holds those of the run from which the case was made, if they are known.
	Precursors []report.Precursor
	// Progress, if not "", is a file for the runs of a stopped answer. It must be particular to the build.
	Progress string
	// Out is the directory for Answer.Run, or "".
	Out string
}

// Ask performs runs until they give an answer: the recorded ones, attempts of the timeline, those with
// longer delays, the setup check, variations of the timeline and a fresh search. If ctx ends first, the answer
// has the evidence so far. The error is that of a run.
func (t Tester) Ask(ctx context.Context, question Question) (Answer, error) {
	v := newVerification(t, question)
	v.passed = readPassedRuns(v.Progress)
	err := v.performPhases(ctx)
	switch why := context.Cause(ctx); {
	case errors.Is(why, context.Canceled):
		return v.stoppedAnswer(errors.New("it was interrupted"))
	case why != nil:
		return v.stoppedAnswer(why)
	case err != nil:
		return Answer{}, err
	}
	a := v.answer()
	err = errors.Join(v.saveAttempt(ctx, &a), passedRuns(nil).save(v.Progress))
	return a, err
}

// performPhases performs the runs of Ask.
func (v *verification) performPhases(ctx context.Context) error {
	if err := v.repeatRecorded(ctx); err != nil {
		return err
	}
	if v.failed == nil {
		v.improveCase()
	}
	phases := []func(context.Context) error{v.attemptTimeline, v.attemptLongerDelays}
	if v.Search != (Search{}) {
		phases = append(phases, v.checkSetup, v.attemptVariations, v.attemptEdits, v.searchAfresh)
	}
	if v.whyUntestable() != "" { // the recorded runs have shown whether another check finds the bug
		phases = nil
	}
	for _, phase := range phases {
		if err := cmp.Or(phase(ctx), ctx.Err()); err != nil {
			return err
		}
		v.clearSuspects()
		if v.isDecided() {
			break
		}
	}
	return nil
}

// run performs a run. It writes its files in case it fails, unless they would replace those of a run
// with the failure.
func (v *verification) run(ctx context.Context, c runs.Config) (s *runs.Summary, err error) {
	if earlier := v.passed[keyOf(c)]; earlier != nil {
		return earlier, nil
	}
	defer func() { v.passed.add(c, s) }()
	if v.failed != nil {
		return v.Runner.Run(ctx, c)
	}
	c.Out = v.Out
	c.FailedOnly = true
	c.KeepsFailure = v.written == nil && !v.replacesOwnReplay()
	v.written, err = v.Runner.Run(ctx, c)
	return v.written, err
}

// replacesOwnReplay reports whether the directory Out has only an earlier answer of the run that contains it.
// That run still has the failure and its case.
func (v *verification) replacesOwnReplay() bool {
	if filepath.Base(v.Out) != runs.ReplayDir {
		return false
	}
	earlier, err := runs.ReadSummary(v.Out)
	return err == nil && !earlier.Edited && v.Failure.In(earlier)
}

// A series is a sequence of runs that ends early if one has the failure.
type series struct {
	// config returns run n, counting from 0.
	config func(n int) runs.Config
	// take receives each result.
	take func(*runs.Summary)
	// isOver reports whether no further run should begin.
	isOver func() bool
	// serial is the number of runs that are performed one at a time, and write their files.
	serial int
}

// perform performs the runs of a series.
func (v *verification) perform(ctx context.Context, sr series) error {
	n := 0
	continues := func() bool { return v.failed == nil && !sr.isOver() && ctx.Err() == nil }
	// A run in real time cannot be repeated, so each writes its files.
	for ; continues() && (n < sr.serial || v.Wall || v.passed[keyOf(sr.config(n))] != nil); n++ {
		s, err := v.run(ctx, sr.config(n))
		if err != nil {
			return err
		}
		sr.take(s)
	}
	var configs []runs.Config
	rest := func(yield func(runs.Config) bool) {
		for ; continues(); n++ {
			if configs = append(configs, sr.config(n)); !yield(configs[len(configs)-1]) {
				return
			}
		}
	}
	return v.Runner.Each(ctx, rest, func(i int, s *runs.Summary) bool {
		v.passed.add(configs[i], s)
		sr.take(s)
		return v.failed == nil // runs that have begun must end: a failure may take longer than a pass
	})
}

// repeatRecorded repeats the recorded runs. A shrunk run is repeated even if the original one has
// failed, because it is easier to debug. In real time, it would be only one more attempt.
func (v *verification) repeatRecorded(ctx context.Context) error {
	const name = "the recorded seed"
	for i, r := range v.Recorded {
		if i > 0 && v.Wall {
			break
		}
		v.Status("repeating " + name)
		s, err := v.run(ctx, r.Config)
		if err != nil {
			return err
		}
		v.note(s, name)
		if i == 0 {
			v.requests = requestsOf(s)
		}
		if i == 0 && s.Cost() > 0 {
			planned := max(r.Config.Duration, runs.DefaultDuration) // a given plan may have only steps
			length := float64(planned) * v.Budget.Seconds() / s.Cost().Seconds()
			v.affordable = time.Duration(min(length, float64(runs.DurationMax))).Round(time.Second)
		}
		if i == 0 && v.Announce != nil && v.whyUntestable() == "" {
			v.Announce(fmt.Sprintf("the original run, %s, %s", s.Title(), cmp.Or(flawOf(s), "passed")))
		}
		if r.isRepeatedBy(s) { // even if a rule now explains its failure
			v.failed, v.failedName, v.isExact = s, name, true
		}
	}
	return nil
}

// improveCase replaces the case with the result of Question.Improve.
func (v *verification) improveCase() {
	if v.Improve == nil || len(v.Changes.Weakened) > 0 || v.hasRetiredCheck() {
		return
	}
	if better, err := v.Improve(); err == nil {
		v.setCase(better)
	} else if v.Rate.Attempts == 0 {
		v.whyUnmeasured = err
	}
}

// estimateAttempts is the number of attempts after which the time left is announced.
const estimateAttempts = 2

// attemptTimeline performs the attempts that are comparable with those of the case's rate.
func (v *verification) attemptTimeline(ctx context.Context) error {
	take := func(s *runs.Summary) {
		v.take(s)
		show := v.Status
		if v.attempts == estimateAttempts && v.Announce != nil {
			show = v.Announce
		}
		if !v.isOver() {
			show(v.progress(v.Runner.Workers))
		}
	}
	attempt := func(n int) runs.Config { return v.Attempt(firstAnswerAttempt + uint64(n)).Run() }
	return v.perform(ctx, series{config: attempt, take: take, isOver: v.isOver, serial: serialAttempts})
}

// clearSuspects removes the suspects that the unfixed build has too, up to the first that it lacks.
func (v *verification) clearSuspects() {
	for v.failed == nil && len(v.suspects) > 0 && v.HadBefore != nil {
		first := v.suspects[0]
		if v.isSameAnomaly(first.failure) || !v.HadBefore(first.run, first.failure) {
			return
		}
		v.older = append(v.older, first.failure.Name)
		v.suspects = v.suspects[1:]
	}
}

// saveAttempt makes the directory Out hold a.Run, or nothing if that is nil.
func (v *verification) saveAttempt(ctx context.Context, a *Answer) error {
	if v.Out == "" || (v.written == nil && a.Run == nil) {
		return nil
	}
	if a.Run == nil {
		return runs.RemoveRun(v.Out)
	}
	if a.Run == v.written {
		return nil
	}
	c := a.Run.Config
	c.Out = v.Out
	c.FailedOnly = false
	if c.Wall { // a later attempt has replaced the files
		return errors.Join(runs.RemoveRun(v.Out), os.MkdirAll(v.Out, 0o755), v.Runner.Record(c, a.Run))
	}
	again, err := v.Runner.Run(ctx, c)
	if err != nil && ctx.Err() != nil { // the answer stands, and a replay of its run can supply the other files
		return errors.Join(os.MkdirAll(v.Out, 0o755), v.Runner.Record(c, a.Run))
	}
	if err != nil {
		return err
	}
	if again.Verdict != checker.FAIL {
		a.Run.Divergence = fmt.Sprintf("the verdict was %s when the attempt was repeated", again.Verdict)
		return v.Runner.Record(c, a.Run)
	}
	a.Run = again
	return nil
}
