package cases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// Outcome is the answer to the question whether a build still has a failure.
type Outcome string

// The outcomes.
const (
	// StillFails means that a run on the build has had the failure.
	StillFails Outcome = "still fails"
	// Fixed means that so many attempts have passed that a build with the failure would have passed
	// them with a probability below ErrorMax.
	Fixed Outcome = "fixed"
	// CannotTell means that neither has been shown.
	CannotTell Outcome = "cannot tell"
)

// Verdict returns the verdict whose exit code stands for the outcome.
func (o Outcome) Verdict() checker.Verdict {
	switch o {
	case StillFails:
		return checker.FAIL
	case Fixed:
		return checker.OK
	}
	return checker.INCONCLUSIVE
}

// Answer tells whether a build still has a failure.
type Answer struct {
	Outcome Outcome `json:"outcome"`
	// Reason gives the evidence, or what is missing.
	Reason string `json:"reason"`
	// Attempts is the number of runs that were performed on the build.
	Attempts int `json:"attempts"`
	// Passes counts those among them that have finished all checks, and could have had the failure.
	Passes int `json:"passes"`
	// ProcessorS is the processor time of those runs in seconds, or their duration in real time.
	ProcessorS float64 `json:"processor_s"`
	// NowKnown is the status of a failure that was new, if a rule or an excuse now explains it; otherwise "".
	NowKnown known.Status `json:"now_known,omitempty"`
	// Run is the run that has had the failure. With CannotTell, it is nil or a run that has had another.
	Run *harness.Summary `json:"-"`
	// IsExact is set if Run has the trace of a recorded run, so that the builds behave alike.
	IsExact bool `json:"-"`
	// Untested names the other failures of the recorded run, about which the outcome Fixed says nothing.
	Untested []string `json:"-"`
}

// String returns the outcome and its reason.
func (a Answer) String() string { return string(a.Outcome) + ": " + a.Reason }

// DescribePasses returns a phrase such as "20 attempts", and mentions those that did not count.
func (a Answer) DescribePasses() string {
	if a.Passes == a.Attempts {
		return nemesis.Plural(a.Passes, "attempt")
	}
	return fmt.Sprintf("%s (not counted: %d that tested nothing)",
		nemesis.Plural(a.Passes, "attempt"), a.Attempts-a.Passes)
}

// AttemptsMax bounds the number of attempts that a user may request.
const AttemptsMax = 1_000_000

const (
	// answerBudget bounds the cost of the attempts of one answer, unless -repeat is set; see Summary.Cost.
	answerBudget = 15 * time.Minute
	// answerAttemptsMax bounds their number likewise.
	answerAttemptsMax = 10_000
	// unmeasuredAttempts is the number of attempts of a case that can never be called fixed.
	unmeasuredAttempts = 100
	// unmeasuredWallAttempts replaces it in real time.
	unmeasuredWallAttempts = 5
	// An answer gives up if fewer than one in wasteMax attempts counts, after wasteMin attempts.
	wasteMax = 20
	wasteMin = 60
	// The attempts that did not finish their checks may be exactly those that would have failed. The answer
	// Fixed permits one in unfinishedOdds, and only undecidedMax of a kind that the recorded build did not have.
	unfinishedOdds = 4
	undecidedMax   = 1
	// serialAttempts is the number of attempts that are performed one at a time, and write their files
	// in case they fail. For most cases, that is all it takes to show the failure.
	serialAttempts = 6
	// firstAnswerAttempt keeps the numbers of the attempts apart from those that made the case.
	firstAnswerAttempt = 1 << 32
)

// inquiry is the state of the attempts of a case on one build.
type inquiry struct {
	*Case
	// needed is the number of passes after which the failure is fixed.
	needed int
	// attemptsMax and budget end the attempts.
	attemptsMax int
	budget      time.Duration

	attempts int
	spent    time.Duration
	// passes counts the attempts that have passed, and had all needs.
	passes int
	// wasted counts the other attempts without the failure, by their reasons.
	wasted map[string]int
	// unfinished counts those among them that were INCONCLUSIVE.
	unfinished int
	// undecided counts the unfinished attempts whose reason the recorded build did not have.
	undecided int
	// failed is the first attempt with the failure, and other the first with a failure that the recorded
	// build did not have, or did not have as a known one.
	failed, other *harness.Summary
}

// take adds the result of an attempt.
func (q *inquiry) take(s *harness.Summary) {
	q.attempts++
	q.spent += s.Cost()
	name := s.Cause().Name
	switch lacking := q.Lacks(Happenings(s)); {
	case q.Failure.In(s):
		q.failed = s
	case s.Verdict == checker.FAIL:
		q.wasted["failed with "+name]++
		// A rule that was added since may explain the very failure of the case.
		maybeSame := s.MainFailure().Symptom == q.Failure.Symptom && !slices.Contains(q.Also, name)
		if q.other == nil && (s.HasNewFailure() || maybeSame) {
			q.other = s
		}
	case s.Verdict != checker.OK:
		q.unfinished++
		mayHideFailure := s.Undecided() || lacking == ""
		if mayHideFailure && !slices.Contains(q.Also, name) {
			q.undecided++
		}
		q.wasted[fmt.Sprintf("ended %s (%s)", s.Verdict, name)]++
	case lacking != "":
		q.wasted[fmt.Sprintf("lacked %q", lacking)]++
	default:
		q.passes++
	}
}

// isOver reports whether further attempts are useless or too expensive.
func (q *inquiry) isOver() bool {
	isWasteful := q.attempts >= wasteMin && q.passes*wasteMax < q.attempts
	return q.failed != nil || q.passes >= q.needed || q.attempts >= q.attemptsMax || q.spent >= q.budget || isWasteful
}

// answer returns the result of the attempts so far.
func (q *inquiry) answer() Answer {
	a := Answer{
		Outcome:    CannotTell,
		Attempts:   q.attempts,
		Passes:     q.passes,
		ProcessorS: q.spent.Seconds(),
		Run:        cmp.Or(q.failed, q.other),
	}
	passed := nemesis.Plural(q.passes, "attempt") + " passed"
	if len(q.wasted) > 0 {
		passed += fmt.Sprintf(" (not counted: %s)", q.describeWasted())
	}
	switch {
	case q.failed != nil:
		a.Outcome = StillFails
		a.Reason = fmt.Sprintf("attempt %d had the same failure", q.attempts)
	case q.other != nil:
		a.Reason = fmt.Sprintf("the failure did not recur in %s, but one had another: %s (%s)",
			nemesis.Plural(q.attempts, "attempt"), q.other.Cause().Name, q.other.Cause().Status)
	case q.undecided > undecidedMax || q.unfinished*unfinishedOdds > q.attempts:
		a.Reason = fmt.Sprintf("%d of %d attempts did not finish their checks, and may hide the failure: %s",
			q.unfinished, q.attempts, q.describeWasted())
	case q.passes >= q.needed:
		a.Outcome = Fixed
		a.Reason = fmt.Sprintf("%s; the unfixed build failed %v, and would pass that many with a chance below %g%%",
			passed, q.Rate, 100*ErrorMax)
	case 2*q.passes < q.attempts:
		a.Reason = fmt.Sprintf("only %d of %d attempts tested the failure: %s", q.passes, q.attempts, q.describeWasted())
	case q.Rate.Failures == 0:
		a.Reason = fmt.Sprintf("%s, but the unfixed build also passed all %d; on that build, "+
			"`ordeal replay -shrink=10m DIR` searches longer for a case that fails", passed, q.Rate.Attempts)
	default:
		a.Reason = fmt.Sprintf("%s, but the unfixed build failed only %v, so %d must pass; -repeat=%d allows more",
			passed, q.Rate, q.needed, min(AttemptsMax, 2*q.needed))
	}
	return a
}

// describeWasted lists the attempts that have neither passed nor had the failure, by their reasons. The
// most frequent reason comes first.
func (q *inquiry) describeWasted() string {
	reasons := slices.Sorted(maps.Keys(q.wasted))
	slices.SortStableFunc(reasons, func(x, y string) int { return q.wasted[y] - q.wasted[x] })
	return xslices.Join(reasons, ", ", func(reason string) string { return fmt.Sprint(q.wasted[reason], " ", reason) })
}

// Ask performs the attempts of a case until they give an answer. attemptsMax, if not 0, replaces the
// usual bounds on their number and cost. Ask writes Answer.Run to the directory out, unless that is
// "". The error is that of a run, or of ctx.
func (t Tester) Ask(ctx context.Context, c *Case, attemptsMax int, out string) (Answer, error) {
	q := newInquiry(c, attemptsMax)
	take := func(s *harness.Summary) {
		t.Status(fmt.Sprintf("attempt %d: %d of %d passes", q.attempts+1, q.passes, min(q.needed, q.attemptsMax)))
		q.take(s)
	}
	started := uint64(0)
	next := func() harness.Config {
		started++
		return c.Attempt(firstAnswerAttempt + started).Run()
	}

	// A run in real time cannot be repeated, so each writes its files.
	for !q.isOver() && (started < serialAttempts || c.Wall) {
		attempt := next()
		attempt.Out = out
		attempt.FailedOnly = true
		s, err := t.Runner.Run(ctx, attempt)
		if err != nil {
			return Answer{}, err
		}
		take(s)
	}
	rest := func(yield func(harness.Config) bool) {
		for !q.isOver() && yield(next()) {
		}
	}
	err := t.Runner.Each(ctx, rest, func(_ int, s *harness.Summary) bool {
		take(s)
		return q.failed == nil // attempts that have begun must end, because a failure may take longer than a pass
	})
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return Answer{}, err
	}
	a := q.answer()
	err = t.saveAttempt(ctx, &a, out)
	return a, err
}

// newInquiry returns an inquiry without attempts. attemptsMax is that of Ask.
func newInquiry(c *Case, attemptsMax int) *inquiry {
	q := &inquiry{
		Case:        c,
		needed:      c.Rate.PassesNeeded(),
		attemptsMax: answerAttemptsMax,
		budget:      answerBudget,
		wasted:      map[string]int{},
	}
	switch {
	case attemptsMax > 0:
		q.attemptsMax = attemptsMax
		q.budget = math.MaxInt64
	case c.Rate.Failures == 0 && c.Wall:
		q.attemptsMax = unmeasuredWallAttempts
	case c.Rate.Failures == 0:
		q.attemptsMax = unmeasuredAttempts
	}
	return q
}

// saveAttempt makes the directory out hold a.Run, or nothing if that is nil.
func (t Tester) saveAttempt(ctx context.Context, a *Answer, out string) error {
	if out == "" {
		return nil
	}
	if a.Run == nil {
		return harness.RemoveRun(out)
	}
	if saved, err := harness.ReadSummary(out); err == nil && saved.Config.SecondSeed == a.Run.Config.SecondSeed {
		return nil
	}
	c := a.Run.Config
	c.Out = out
	c.FailedOnly = false
	if c.Wall { // a later attempt has replaced the files
		return errors.Join(harness.RemoveRun(out), os.MkdirAll(out, 0o755), t.Runner.Record(c, a.Run))
	}
	again, err := t.Runner.Run(ctx, c)
	if err != nil {
		return err
	}
	if again.Verdict != checker.FAIL {
		a.Run.Divergence = fmt.Sprintf("the verdict was %s when the attempt was repeated", again.Verdict)
		return t.Runner.Record(c, a.Run)
	}
	a.Run = again
	return nil
}
