package cases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"ordeal/checker"
	"ordeal/harness"
)

// A Question asks whether the build under test still has the failure of a case.
type Question struct {
	// Case must have the options of that build, in its timeline and in its recorded runs.
	Case *Case
	// Changes compares that build with the one that had the failure.
	Changes Changes
	// Improve, if not nil, returns a case of the same runs with a better rate, which may take minutes. It
	// is called only if the answer depends on the rate. Its error completes a sentence about why there is
	// no such case.
	Improve func() (*Case, error)
	// AttemptsMax, if not 0, replaces the usual bounds on the number and the cost of the attempts.
	AttemptsMax int
	// Out is the directory for Answer.Run, or "".
	Out string
}

// asker performs the runs of a verification.
type asker struct {
	Tester
	v *verification
	// out is Question.Out.
	out string
	// written is the latest run that was performed in that directory.
	written *harness.Summary
}

// Ask performs runs until they give an answer: first the recorded ones, then attempts of the timeline,
// and then attempts with the original load. The error is that of a run, or of ctx.
func (t Tester) Ask(ctx context.Context, question Question) (Answer, error) {
	v := newVerification(question.Case, question.AttemptsMax)
	v.changes = question.Changes
	k := &asker{Tester: t, v: v, out: question.Out}
	if err := k.repeatRecorded(ctx); err != nil {
		return Answer{}, err
	}
	if question.Improve != nil && v.failed == nil && len(v.changes.Weakened) == 0 {
		switch better, err := question.Improve(); {
		case ctx.Err() != nil:
			return Answer{}, ctx.Err()
		case err == nil:
			v.setCase(better, question.AttemptsMax)
		case v.Rate.Attempts == 0:
			v.whyUnmeasured = err
		}
	}
	if err := k.attemptTimeline(ctx); err != nil {
		return Answer{}, err
	}
	if err := k.attemptMovedHolds(ctx); err != nil {
		return Answer{}, err
	}
	if err := k.attemptOriginal(ctx); err != nil {
		return Answer{}, err
	}
	a := v.answer()
	err := k.saveAttempt(ctx, &a)
	return a, err
}

// run performs a run. It writes its files in case it fails, unless they would replace those of a run
// with the failure.
func (k *asker) run(ctx context.Context, c harness.Config) (_ *harness.Summary, err error) {
	if k.v.failed != nil {
		return k.Runner.Run(ctx, c)
	}
	c.Out = k.out
	c.FailedOnly = true
	k.written, err = k.Runner.Run(ctx, c)
	return k.written, err
}

// repeatRecorded repeats the recorded runs. A shrunk run is repeated even if the original one has
// failed, because it is easier to debug. In real time, it would be only one more attempt.
func (k *asker) repeatRecorded(ctx context.Context) error {
	const name = "the recorded seed"
	v := k.v
	for i, r := range v.Recorded {
		if i > 0 && v.Wall {
			break
		}
		k.Status("repeating " + name)
		s, err := k.run(ctx, r.Config)
		if err != nil {
			return err
		}
		if i > 0 {
			v.spent += s.Cost()
			v.noteFailure(s, name)
		} else if flaw := v.takeOriginal(s, name); k.Announce != nil {
			k.Announce(fmt.Sprintf("the original run, %s, %s", s.Title(), cmp.Or(flaw, "passed")))
		}
		if r.isRepeatedBy(s) { // even if a rule now explains its failure
			v.failed, v.failedName, v.isExact = s, name, true
		}
	}
	return nil
}

// estimateAttempts is the number of attempts after which the time left is announced.
const estimateAttempts = 2

// attemptTimeline performs the attempts on which the confidence of the answer rests.
func (k *asker) attemptTimeline(ctx context.Context) error {
	v := k.v
	take := func(s *harness.Summary) {
		v.take(s)
		show := k.Status
		if v.attempts == estimateAttempts && k.Announce != nil {
			show = k.Announce
		}
		if !v.isOver() {
			show(v.progress(k.Runner.Workers))
		}
	}
	started := uint64(0)
	next := func() harness.Config {
		started++
		return v.Attempt(firstAnswerAttempt + started).Run()
	}

	// A run in real time cannot be repeated, so each writes its files.
	for !v.isOver() && (started < serialAttempts || v.Wall) {
		s, err := k.run(ctx, next())
		if err != nil {
			return err
		}
		take(s)
	}
	rest := func(yield func(harness.Config) bool) {
		for !v.isOver() && yield(next()) {
		}
	}
	err := k.Runner.Each(ctx, rest, func(_ int, s *harness.Summary) bool {
		take(s)
		return v.failed == nil // attempts that have begun must end, because a failure may take longer than a pass
	})
	return cmp.Or(err, ctx.Err())
}

// attemptOriginal performs the attempts with the load and the plan of the original run. They
// omit what follows the stage of its failure, unless an earlier one has lacked a check or a request. The
// recorded seed has covered the rest.
func (k *asker) attemptOriginal(ctx context.Context) error {
	v := k.v
	for v.needsOriginal() {
		whole, err := v.Recorded[0].timeline()
		if err != nil {
			return err
		}
		if v.original.passes == v.original.attempts && v.missingRequest() == "" {
			whole.LastStage = v.Recorded[0].LastStage
		}
		k.Status(v.progress(k.Runner.Workers))
		s, err := k.run(ctx, whole.Attempt(2*firstAnswerAttempt+uint64(v.original.attempts)).Run())
		if err != nil {
			return err
		}
		v.takeOriginal(s, "an attempt with the original load")
	}
	return nil
}

// saveAttempt makes the directory k.out hold a.Run, or nothing if that is nil.
func (k *asker) saveAttempt(ctx context.Context, a *Answer) error {
	if k.out == "" {
		return nil
	}
	if a.Run == nil {
		return harness.RemoveRun(k.out)
	}
	if a.Run == k.written {
		return nil
	}
	c := a.Run.Config
	c.Out = k.out
	c.FailedOnly = false
	if c.Wall { // a later attempt has replaced the files
		return errors.Join(harness.RemoveRun(k.out), os.MkdirAll(k.out, 0o755), k.Runner.Record(c, a.Run))
	}
	again, err := k.Runner.Run(ctx, c)
	if err != nil {
		return err
	}
	if again.Verdict != checker.FAIL {
		a.Run.Divergence = fmt.Sprintf("the verdict was %s when the attempt was repeated", again.Verdict)
		return k.Runner.Record(c, a.Run)
	}
	a.Run = again
	return nil
}
