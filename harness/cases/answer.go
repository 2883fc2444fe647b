package cases

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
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
	// Attempts is the number of attempts of the case's timeline that were performed on the build.
	Attempts int `json:"attempts"`
	// Passes counts those among them that could have had the failure, and have passed its check.
	Passes int `json:"passes"`
	// OriginalPasses counts the further runs with the original load and plan that have passed it.
	OriginalPasses int `json:"original_passes"`
	// Changed is Changes.Names.
	Changed []string `json:"changed,omitempty"`
	// Caveat states what the outcome Fixed does not cover, or is "". Reason includes it.
	Caveat string `json:"caveat,omitempty"`
	// ProcessorS is the processor time of all runs in seconds, or their duration in real time.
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
	// originalPassesMin runs with the original load must pass, or one for each originalOdds passes of the
	// timeline if that is more. Their rate is unknown, so they add nothing to the confidence of an answer.
	// They find the failure that a change has only moved to a higher load.
	originalPassesMin = 3
	originalOdds      = 40
	// originalTries bounds the runs with the original load, for each one that must pass.
	originalTries = 5
	// wasteReasonsMax bounds the reasons that an answer lists for the attempts that did not count.
	wasteReasonsMax = 3
)

// tally counts runs on the build under test.
type tally struct {
	attempts int
	spent    time.Duration
	// wallS is the sum of the runs' durations, in seconds.
	wallS float64
	// failures counts the runs with any failure.
	failures int
	// passes counts the runs that are evidence of a fix.
	passes int
	// wasted counts the other runs, by their reasons.
	wasted map[string]int
}

// add counts a run. flaw is the reason why it is no evidence of a fix, or "".
func (t *tally) add(s *harness.Summary, flaw string) {
	t.attempts++
	t.spent += s.Cost()
	t.wallS += s.WallS
	if s.Verdict == checker.FAIL {
		t.failures++
	}
	if flaw == "" {
		t.passes++
	} else {
		t.wasted[flaw]++
	}
}

// describeWasted lists the runs that did not count, by their most frequent reasons.
func (t *tally) describeWasted() string {
	reasons := slices.Sorted(maps.Keys(t.wasted))
	slices.SortStableFunc(reasons, func(x, y string) int { return t.wasted[y] - t.wasted[x] })
	counts := xslices.Map(reasons, func(reason string) string { return fmt.Sprint(t.wasted[reason], " ", reason) })
	if len(counts) > wasteReasonsMax {
		counts = append(counts[:wasteReasonsMax], "and others")
	}
	return strings.Join(counts, ", ")
}

// inquiry is the state of the runs of a case on one build.
type inquiry struct {
	*Case
	changes Changes
	// whyUnmeasured is the reason why the case has no rate, if Question.Improve has given one.
	whyUnmeasured error
	// needed is the number of passes after which the failure is fixed.
	needed int
	// attemptsMax and budget end the attempts.
	attemptsMax int
	budget      time.Duration

	// tally counts the attempts of the timeline.
	tally
	// unfinished counts those among them that were INCONCLUSIVE, other than for a lack of faults.
	unfinished int
	// undecided counts the unfinished attempts whose reason the recorded build did not have.
	undecided int
	// withoutFaults is the worth, in passes, of the attempts without faults that has not been counted yet.
	withoutFaults float64
	// original counts the runs with the original load and plan.
	original tally
	// requests holds the results of requestsOf for those runs.
	requests []string

	// failed is a run with the failure, and other the first with a failure that the recorded build did
	// not have, or did not have as a known one.
	failed, other *harness.Summary
	// failedName names the run in failed, such as "attempt 3".
	failedName string
	// isExact is set if that run has repeated a recorded one.
	isExact bool
	// passesWith counts the flawless attempts that have had each of Case.Doubtful.
	passesWith map[string]int
}

// newInquiry returns an inquiry without runs. attemptsMax is that of a Question.
func newInquiry(c *Case, attemptsMax int) *inquiry {
	q := &inquiry{tally: tally{wasted: map[string]int{}}, original: tally{wasted: map[string]int{}}}
	q.setCase(c, attemptsMax)
	return q
}

// setCase sets the case, and the bounds that follow from its rate. It must precede the first attempt.
func (q *inquiry) setCase(c *Case, attemptsMax int) {
	q.Case = c
	q.needed = c.Rate.PassesNeeded()
	q.attemptsMax = answerAttemptsMax
	q.budget = answerBudget
	switch {
	case attemptsMax > 0:
		q.attemptsMax = attemptsMax
		q.budget = math.MaxInt64
	case c.Rate.Failures == 0 && c.Wall:
		q.attemptsMax = unmeasuredWallAttempts
	case c.Rate.Failures == 0:
		q.attemptsMax = unmeasuredAttempts
	}
}

// costMax returns the cost that ends the attempts. It doubles once half of the needed ones have passed, because
// a user who asks again would have to repeat all of those.
func (q *inquiry) costMax() time.Duration {
	if q.budget == answerBudget && q.Rate.Failures > 0 && q.passes > q.needed/2 {
		return 2 * answerBudget
	}
	return q.budget
}

// noteFailure keeps a run that has the failure, or one that may be the same bug in another form.
func (q *inquiry) noteFailure(s *harness.Summary, name string) {
	isSuspect := func(f known.Failure) bool {
		if f.Status == known.StatusNew {
			return !slices.Contains(q.Untested, f.Name)
		}
		// A rule that was added since may explain the very failure of the case.
		return f.Symptom == q.Failure.Symptom && !slices.Contains(q.Also, f.Name)
	}
	if q.Failure.In(s) {
		q.failed, q.failedName, q.isExact = s, name, false
	} else if q.other == nil && slices.ContainsFunc(failuresOf(s), isSuspect) {
		q.other = s
	}
}

// flawOf returns the reason why a run's verdict is no evidence of a fix, or "" if it is OK.
func flawOf(s *harness.Summary) string {
	switch s.Verdict {
	case checker.OK:
		return ""
	case checker.FAIL:
		return "failed with " + s.Cause().Name
	}
	return fmt.Sprintf("ended %s (%s)", s.Verdict, s.Cause().Name)
}

// take adds the result of an attempt of the timeline.
func (q *inquiry) take(s *harness.Summary) {
	happened := Happenings(s)
	lacking := q.Lacks(slices.Concat(happened, q.Doubtful))
	if lacking != "" {
		lacking = fmt.Sprintf("lacked %q", lacking)
	}
	// The only fault of a small plan often has no effect. That hides nothing if all checks have finished.
	isOnlyIdle := s.Kind == known.KindNoFaults && countUnfinished(s) == 0
	missed := cmp.Or(lacking, q.demandOf(s, q.Check).missedBy(s))
	flaw := cmp.Or(flawOf(s), missed)
	if isOnlyIdle && missed == "" && q.countWithoutFaults() {
		flaw = ""
	}
	if flaw == "" {
		flaw = q.countDoubtful(happened)
	}
	q.add(s, flaw)
	q.noteFailure(s, fmt.Sprint("attempt ", q.attempts))
	if s.Verdict != checker.INCONCLUSIVE || isOnlyIdle {
		return
	}
	q.unfinished++
	mayHideFailure := s.Undecided() || q.Lacks(happened) == ""
	if mayHideFailure && !slices.Contains(q.Also, s.Cause().Name) {
		q.undecided++
	}
}

// countWithoutFaults notes an attempt that has passed its checks although no fault took effect, and reports
// whether it counts as a pass. The failure may be much rarer without faults, so only a share of such
// attempts counts: they suffice by themselves once there are as many as Case.RateWithoutFaults needs.
func (q *inquiry) countWithoutFaults() bool {
	if q.RateWithoutFaults.Failures == 0 {
		return false
	}
	q.withoutFaults += float64(q.needed) / float64(q.RateWithoutFaults.PassesNeeded())
	if q.withoutFaults < 1 {
		return false
	}
	q.withoutFaults--
	return true
}

// countDoubtful notes the doubtful needs of an attempt that has passed. It returns a flaw unless the
// number of passes can grow without exceeding the count of any such need.
func (q *inquiry) countDoubtful(happened []string) (flaw string) {
	if q.passesWith == nil {
		q.passesWith = map[string]int{}
	}
	for _, need := range q.Doubtful {
		if slices.Contains(happened, need) {
			q.passesWith[need]++
		}
		if q.passesWith[need] <= q.passes {
			flaw = fmt.Sprintf("lacked %q", need)
		}
	}
	return flaw
}

// takeOriginal adds the result of a run with the original load and plan. It returns "" if the run is
// OK and has passed the check, and otherwise a phrase about its result.
func (q *inquiry) takeOriginal(s *harness.Summary, name string) (flaw string) {
	r := q.Recorded[0]
	check := q.demandOf(s, r.Check)
	flaw = cmp.Or(flawOf(s), check.missedBy(s))
	if r.isOutlastedBy(s) && check.commonWith(q.Check).missedBy(s) == "" {
		q.original.add(s, "" /* flaw */)
	} else {
		q.original.add(s, flaw)
	}
	q.requests = append(q.requests, requestsOf(s)...)
	q.noteFailure(s, name)
	return flaw
}

// missingRequest returns a request of the original run that no run with its load has had, or "".
//
// The attempts of the timeline cannot show that. They may have a single read during a partition, which
// a fixed system rightly refuses.
func (q *inquiry) missingRequest() string {
	if len(q.Recorded) == 0 {
		return ""
	}
	return xslices.Find(q.Recorded[0].Requests, func(name string) bool { return !slices.Contains(q.requests, name) })
}

// originalsNeeded returns the number of runs with the original load that must pass.
func (q *inquiry) originalsNeeded() int {
	if len(q.Recorded) == 0 || q.Whole {
		return 0
	}
	return max(originalPassesMin, q.needed/originalOdds)
}

// isOver reports whether further attempts of the timeline are useless or too expensive.
func (q *inquiry) isOver() bool {
	isWasteful := q.attempts >= wasteMin && q.passes*wasteMax < q.attempts
	isPointless := q.attempts >= serialAttempts && len(q.changes.Weakened) > 0
	isSpent := q.attempts >= q.attemptsMax || q.spent >= q.costMax()
	return q.failed != nil || q.passes >= q.needed || isSpent || isWasteful || isPointless
}

// needsOriginal reports whether the answer depends on a further run with the original load.
func (q *inquiry) needsOriginal() bool {
	isOpen := q.failed == nil && q.other == nil && q.passes >= q.needed
	isLacking := q.original.passes < q.originalsNeeded() || q.missingRequest() != ""
	return isOpen && isLacking && q.original.attempts < originalTries*q.originalsNeeded()
}

// answer returns the result of the runs so far. No other function decides that a failure is fixed.
func (q *inquiry) answer() Answer {
	a := Answer{
		Attempts:       q.attempts,
		Passes:         q.passes,
		OriginalPasses: q.original.passes,
		Changed:        q.changes.Names,
		ProcessorS:     (q.spent + q.original.spent).Seconds(),
		Run:            cmp.Or(q.failed, q.other),
		IsExact:        q.isExact,
	}
	switch doubt := q.doubt(); {
	case q.failed != nil:
		a.Outcome = StillFails
		a.Reason = q.failedName + " had the same failure"
	case doubt != "":
		a.Outcome = CannotTell
		a.Reason = doubt
	default:
		a.Outcome = Fixed
		a.Untested = q.Untested
		a.Caveat = q.caveat()
		a.Reason = fmt.Sprintf("%s; the unfixed build failed %v, and would pass that many with a chance below %g%%",
			q.describePassed(), q.Rate, 100*ErrorMax)
		if a.OriginalPasses > 0 && q.originalsNeeded() > 0 {
			a.Reason += fmt.Sprintf("; %d runs with the original load passed the check too", a.OriginalPasses)
		}
		if a.Caveat != "" {
			a.Reason += "; " + a.Caveat
		}
	}
	return a
}

// doubt returns the first reason why runs without the failure do not show a fix, or "".
func (q *inquiry) doubt() string {
	switch {
	case q.other != nil:
		return fmt.Sprintf("the failure did not recur in %s, but one had another: %s (%s)",
			nemesis.Plural(q.attempts+q.original.attempts, "attempt"), q.other.Cause().Name, q.other.Cause().Status)
	case len(q.changes.Weakened) > 0:
		return "the failure did not recur, but the test may have become weaker: " + strings.Join(q.changes.Weakened, "; ")
	case q.changes.SameSystem:
		return "the failure did not recur, but the system's executables and settings are unchanged"
	case q.undecided > undecidedMax || q.unfinished*unfinishedOdds > q.attempts:
		return fmt.Sprintf("%d of %d attempts did not finish their checks, and may hide the failure: %s",
			q.unfinished, q.attempts, q.describeWasted())
	case q.passes < q.needed:
		return q.describeShortfall()
	case q.original.passes < q.originalsNeeded():
		return fmt.Sprintf("%s, but only %d of %d runs with the original load tested the failure: %s",
			q.describePassed(), q.original.passes, q.original.attempts, q.original.describeWasted())
	case q.missingRequest() != "":
		return fmt.Sprintf("%s, but unlike the run that failed, %d runs with its load had no %s",
			q.describePassed(), q.original.attempts, q.missingRequest())
	}
	return ""
}

// describeShortfall explains why too few attempts of the timeline have passed.
func (q *inquiry) describeShortfall() string {
	switch {
	case q.whyUnmeasured != nil:
		return fmt.Sprintf("%s did not fail, but the run has no case, and %v; on that build, "+
			"`ordeal replay -shrink=10m DIR` searches for one", nemesis.Plural(q.attempts, "attempt"), q.whyUnmeasured)
	case 2*q.passes < q.attempts:
		return fmt.Sprintf("only %d of %d attempts tested the failure: %s", q.passes, q.attempts, q.describeWasted())
	case q.Rate.Failures == 0:
		return fmt.Sprintf("%s, but the unfixed build also passed all %d; on that build, "+
			"`ordeal replay -shrink=10m DIR` searches longer for a case that fails", q.describePassed(), q.Rate.Attempts)
	}
	return fmt.Sprintf("%s, but the unfixed build failed only %v, so %d must pass; -repeat=%d allows more",
		q.describePassed(), q.Rate, q.needed, min(AttemptsMax, 2*q.needed))
}

// describePassed returns a phrase such as "20 attempts passed", and lists those that did not count.
func (q *inquiry) describePassed() string {
	passed := nemesis.Plural(q.passes, "attempt") + " passed"
	if len(q.wasted) > 0 {
		passed += fmt.Sprintf(" (not counted: %s)", q.describeWasted())
	}
	return passed
}

// caveat returns Answer.Caveat.
func (q *inquiry) caveat() string {
	var all []string
	switch {
	case q.Terms == nil:
		all = append(all, "the case does not describe the build that failed, so it may miss a weaker test")
	case len(q.changes.Names) == 0:
		all = append(all, "Ordeal has seen no change, and assumes one in a script or another file")
	}
	if len(q.Untested) > 0 {
		all = append(all, "the case does not test the run's other failures: "+strings.Join(q.Untested, ", "))
	}
	return strings.Join(all, "; ")
}
