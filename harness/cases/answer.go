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
	"ordeal/harness/internal/retired"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// An answer states no probability, because the rate holds only for a bug that has not changed, and
// the user has just changed the code. Low rates are the main cost of an answer, but they must not
// lower the number of attempts: a failure that is rare in its own case is rarer still in a fresh
// search.
//
// These changes are no fix, and each has its own evidence:
//
//   - The failure has moved in time, or beyond the shrunk load: variations of the case, and the
//     fresh search.
//   - A declared request no longer reaches the faulty code: the setup check.
//   - The check is muted, skipped or idle: an attempt counts only if that check has passed.
//   - The requests are not sent, or are all refused: the fresh search.
//   - A weaker isolation level is declared: the attempts check the recorded level.
//   - A limit is higher, or a view omits a field: a comparison of runs.Terms.

// Outcome is the answer to the question whether a build still has a failure.
type Outcome string

// The outcomes.
const (
	// StillFails means that a run on the build has had the failure.
	StillFails Outcome = "still fails"
	// Fixed means that enough attempts have passed for the rate of the case, and that a fresh search
	// has not found the failure either.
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
	// FreshRuns counts the runs of the fresh search that have finished their checks.
	FreshRuns int `json:"fresh_runs"`
	// Changed is Changes.Names.
	Changed []string `json:"changed,omitempty"`
	// Caveat states what the outcome Fixed does not cover, or is "". Reason includes it.
	Caveat string `json:"caveat,omitempty"`
	// ProcessorS is the processor time of all runs in seconds, or their duration in real time.
	ProcessorS float64 `json:"processor_s"`
	// NowKnown is the status of a failure that was new, if a rule or an excuse now explains it; otherwise "".
	NowKnown known.Status `json:"now_known,omitempty"`
	// Run is the run that has had the failure. With CannotTell, it is nil or a run that has had another.
	Run *runs.Summary `json:"-"`
	// IsExact is set if Run has the trace of a recorded run, so that the builds behave alike.
	IsExact bool `json:"-"`
	// Untested names the other failures of the recorded run, about which the outcome Fixed says nothing.
	Untested []string `json:"-"`
	// needsLongerDelay is set if Reason is the condition under which the build still fails.
	needsLongerDelay bool
}

// String returns the outcome and its reason.
func (a Answer) String() string {
	if a.needsLongerDelay {
		return string(a.Outcome) + " " + a.Reason
	}
	return string(a.Outcome) + ": " + a.Reason
}

// DescribePasses returns a phrase such as "20 attempts", and mentions those that did not count.
func (a Answer) DescribePasses() string {
	if a.Passes == a.Attempts {
		return phrase.Plural(a.Passes, "attempt")
	}
	return fmt.Sprintf("%s (not counted: %d that tested nothing)",
		phrase.Plural(a.Passes, "attempt"), a.Attempts-a.Passes)
}

// AttemptsMax bounds the number of attempts that a user may request.
const AttemptsMax = 1_000_000

const (
	// answerBudget bounds the cost of the attempts of one answer, unless -repeat is set; see Summary.Cost.
	answerBudget = 30 * time.Minute
	// answerAttemptsMax bounds their number likewise.
	answerAttemptsMax = 10_000
	// unmeasuredAttempts is the number of attempts of a case that can never be called fixed.
	unmeasuredAttempts = 100
	// unmeasuredWallAttempts replaces it in real time.
	unmeasuredWallAttempts = 5
	// An answer gives up if fewer than one in wasteMax attempts counts, after wasteMin attempts.
	wasteMax = 20
	wasteMin = 60
	// The attempts that are INCONCLUSIVE or have another new failure may be exactly those that would
	// have failed. The answer Fixed permits one in unfinishedOdds, and only undecidedMax INCONCLUSIVE
	// ones of a kind that the recorded build did not have.
	unfinishedOdds = 4
	undecidedMax   = 1
	// serialAttempts is the number of attempts that are performed one at a time, and write their files
	// in case they fail. For most cases, that is all it takes to show the failure.
	serialAttempts = 6
	// firstAnswerAttempt keeps the numbers of the attempts apart from those that made the case.
	firstAnswerAttempt = 1<<32 + 1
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
func (t *tally) add(s *runs.Summary, flaw string) {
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

// verification is the state of the runs of a case on one build.
type verification struct {
	Tester
	Question
	// Case is a copy of Question.Case, or of the result of Question.Improve.
	*Case
	// passed holds the runs that have passed, also before the answer was resumed.
	passed passedRuns
	// written is the latest run that was performed in the directory Out.
	written *runs.Summary
	// whyUnmeasured is the reason why the case has no rate, if Question.Improve has given one.
	whyUnmeasured error
	// needed is the number of passes after which the failure is fixed.
	needed int
	// attemptLimit and costLimit end the attempts.
	attemptLimit int
	costLimit    time.Duration

	// tally counts the attempts of the timeline.
	tally
	// passesWith counts the passes among them by their Happenings.
	passesWith map[string]int
	// unfinished counts those that may hide the failure; see unfinishedOdds.
	unfinished int
	// undecided counts the INCONCLUSIVE attempts whose reason the recorded build did not have.
	undecided int
	// longestPassS is the longest duration of a pass on its own clock, in seconds.
	longestPassS float64

	// margin describes the longer delay with which the failure has recurred, or else the longest one that
	// was tried. hasAmpleMargin is set if it has recurred, but that does not count; see ampleMargin.
	margin         string
	hasAmpleMargin bool

	// varied counts the variations of the timeline, and fresh the runs of the fresh search.
	varied, fresh tally
	// affordable is the length of a run like the original one that costs all of Question.Budget. No run
	// of the fresh search is prolonged beyond it.
	affordable time.Duration
	// whyUnsearched is the usage error that has ended that search, or nil.
	whyUnsearched error
	// setup is the run of the setup check, or nil.
	setup *runs.Summary

	// cost is that of all runs.
	cost time.Duration
	// exercised counts the runs without a flaw that have evaluated the property of the check.
	exercised int
	// requests holds the results of requestsOf for the original seed and the fresh search.
	requests []string
	// failed is a run with the failure, and failedName its name, such as "attempt 3".
	failed     *runs.Summary
	failedName string
	// failedLate is that run if it has had a longer delay.
	failedLate *runs.Summary
	// isExact is set if that run has repeated a recorded one.
	isExact bool
	// suspects has the first run with each failure that may be the same bug in another form.
	suspects []suspect
	// older names the former suspects that the unfixed build has turned out to have too.
	older []string
}

// A suspect is a failure of a run that the case does not list.
type suspect struct {
	run     *runs.Summary
	failure known.Failure
}

// newVerification returns a verification without runs.
func newVerification(t Tester, q Question) *verification {
	v := &verification{Tester: t, Question: q, passesWith: map[string]int{}, affordable: runs.DurationMax}
	v.wasted = map[string]int{}
	v.fresh.wasted = map[string]int{}
	v.setCase(q.Case)
	return v
}

// setCase sets the case, and the bounds that follow from its rate. It must precede the first attempt.
func (v *verification) setCase(c *Case) {
	v.Case = new(*c)
	v.Check.Property = cmp.Or(c.Check.Property, c.Failure.Symptom) // no failed attempt may have had records
	v.needed = c.Rate.PassesNeeded()
	v.attemptLimit = answerAttemptsMax
	v.costLimit = answerBudget
	switch {
	case v.AttemptsMax > 0:
		v.attemptLimit = v.AttemptsMax
		v.costLimit = math.MaxInt64
	case c.Rate.Failures == 0 && c.Wall:
		v.attemptLimit = unmeasuredWallAttempts
	case c.Rate.Failures == 0:
		v.attemptLimit = unmeasuredAttempts
	}
}

// note records the cost and the failures of any run. name is its name in an answer.
func (v *verification) note(s *runs.Summary, name string) {
	v.cost += s.Cost()
	if flawOf(s) == "" && v.Check.isExercisedBy(s) {
		v.exercised++
	}
	if v.Failure.In(s) {
		v.failed, v.failedName, v.isExact = s, name, false
		return
	}
	for _, f := range failuresOf(s) {
		hasName := func(other suspect) bool { return other.failure.Name == f.Name }
		isListed := slices.ContainsFunc(v.suspects, hasName) || slices.Contains(v.older, f.Name)
		isConsequence := f.Follows && !s.Cause().Follows && s.HasNewFailure()
		if v.isSuspect(f) && !isListed && !isConsequence {
			v.suspects = append(v.suspects, suspect{run: s, failure: f})
		}
	}
}

// isSuspect reports whether a failure other than that of the case may be the same bug.
func (v *verification) isSuspect(f known.Failure) bool {
	if f.Status == known.StatusNew {
		return v.isSameAnomaly(f) || !slices.Contains(v.Untested, f.Name)
	}
	// A rule that was added since may explain the very failure of the case.
	return known.Alike(f.Symptom, v.Failure.Symptom) && !slices.Contains(v.Also, f.Name)
}

// isSameAnomaly reports whether a new failure and that of the case are anomalies of one kind of
// history. One bug usually causes several, so it is no excuse that the unfixed build had both.
func (v *verification) isSameAnomaly(f known.Failure) bool {
	isOfHistory := slices.Contains(v.Check.Due, runs.HistoryChecks)
	return isOfHistory && f.Status == known.StatusNew && f.Check == v.Check.Property
}

// flawOf returns the reason why a run's verdict is no evidence of a fix, or "". A run whose faults had
// no effect has no flaw, because Case.Needs has the faults that matter.
func flawOf(s *runs.Summary) string {
	weakness := xslices.Find(s.Warnings, func(w string) bool {
		return strings.HasPrefix(w, runs.WeakRun) && w != runs.WeakRun+known.KindNoFaults
	})
	switch {
	case s.Verdict == checker.FAIL:
		return "failed with " + s.Cause().Name
	case weakness != "" && len(s.Config.Unaccepted(runs.Gap{Name: runs.GapWeakRuns})) > 0:
		return "ended as a " + weakness
	case s.Verdict == checker.OK, s.Kind == known.KindNoFaults && countUnfinished(s) == 0:
		return ""
	}
	return fmt.Sprintf("ended %s (%s)", s.Verdict, s.Cause().Name)
}

// take adds the result of an attempt of the timeline.
func (v *verification) take(s *runs.Summary) {
	flaw := cmp.Or(flawOf(s), v.Check.missedBy(s))
	v.add(s, flaw)
	v.note(s, fmt.Sprint("attempt ", v.attempts))
	// From this cost on, needed no longer includes the margin for a failure that has become rarer.
	if v.Budget > 0 && v.spent >= 2*v.Budget && v.Rate.Failures > 0 {
		v.needed = max(passesMin, v.Rate.PassesNeeded()/margin)
	}
	switch {
	case flaw == "":
		v.longestPassS = max(v.longestPassS, s.VirtualS)
		for _, name := range Happenings(s) {
			v.passesWith[name]++
		}
	case s.HasNewFailure():
		v.unfinished++
	case s.Verdict == checker.INCONCLUSIVE && flawOf(s) != "":
		v.unfinished++
		if !slices.Contains(v.Also, s.Cause().Name) {
			v.undecided++
		}
	}
}

// evidence returns the number of attempts of the unfixed build that the passes are worth. That is less
// than their number if one of the needs has become rarer, and scarcest then names it.
func (v *verification) evidence() (passes int, scarcest string) {
	passes = v.passes
	for _, need := range slices.Sorted(maps.Keys(v.Needs)) {
		if worth := v.passesWith[need] * v.Rate.Attempts / max(1, v.Needs[need]); worth < passes {
			passes, scarcest = worth, need
		}
	}
	return passes, scarcest
}

// isOver reports whether further attempts of the timeline are useless or too expensive.
func (v *verification) isOver() bool {
	passes, _ := v.evidence()
	isWasteful := v.attempts >= max(wasteMin, min(v.needed, unmeasuredAttempts)) && passes*wasteMax < v.attempts
	isPointless := v.attempts >= serialAttempts && len(v.Changes.Weakened) > 0
	isSpent := v.attempts >= v.attemptLimit || v.spent >= v.costLimit
	return v.failed != nil || passes >= v.needed || isSpent || isWasteful || isPointless
}

// progress describes the attempts so far, and estimates the time until the last one if none fails.
// workers is the number of attempts that are performed at a time.
func (v *verification) progress(workers int) string {
	passes, _ := v.evidence()
	left := float64(v.attemptLimit - v.attempts)
	text := fmt.Sprintf("%d of %d attempts made", v.attempts, v.attemptLimit)
	if v.Rate.Failures > 0 {
		left = min(left, float64(v.needed-passes)*float64(v.attempts+1)/float64(passes+1))
		text = fmt.Sprintf("%d of %d attempts passed", passes, v.needed)
	}
	seconds := min(left*v.wallS/float64(v.attempts), (v.costLimit - v.spent).Seconds())
	if !v.Wall {
		seconds /= float64(max(1, workers))
	}
	return fmt.Sprintf("%s, %d failed; about %v left", text, v.failures, time.Duration(max(1, seconds))*time.Second)
}

// hasInvalidSetup reports whether the setup check has rejected the build.
func (v *verification) hasInvalidSetup() bool {
	return v.setup != nil && v.setup.Verdict == checker.INCONCLUSIVE
}

// isDecided reports whether further runs cannot lead to the answer "fixed".
func (v *verification) isDecided() bool {
	return v.failed != nil || len(v.suspects) > 0 || v.hasInvalidSetup() || len(v.Changes.Weakened) > 0
}

// answer returns the result of the runs so far. No other function decides that a failure is fixed.
func (v *verification) answer() Answer {
	a := Answer{
		Attempts:   v.attempts,
		Passes:     v.passes,
		FreshRuns:  v.fresh.passes,
		Changed:    v.Changes.Names,
		ProcessorS: v.cost.Seconds(),
		Run:        v.failed,
		IsExact:    v.isExact,
	}
	switch doubt := v.doubt(); {
	case v.failed != nil && v.failed == v.failedLate:
		a.Outcome = StillFails
		a.Reason, a.needsLongerDelay = v.margin, true
	case v.failed != nil && v.describeDifference() != "":
		a.Outcome = CannotTell
		a.Reason = fmt.Sprintf("%s had the same symptom, but %s; this may be another bug, or a part of the same",
			v.failedName, v.describeDifference())
	case v.failed != nil:
		a.Outcome = StillFails
		a.Reason = v.failedName + " had the same failure"
	case len(v.suspects) > 0:
		other := v.suspects[0]
		a.Outcome = CannotTell
		a.Reason = fmt.Sprintf("the failure did not recur, but a run had another: %s (%s)",
			other.failure.Name, other.failure.Status)
		if reason := v.whyUntestable(); reason != "" {
			a.Reason = fmt.Sprintf("a run had another failure: %s (%s); %s", other.failure.Name, other.failure.Status, reason)
		}
		a.Run = other.run
	case doubt != "":
		a.Outcome = CannotTell
		a.Reason = doubt
	default:
		a.Outcome = Fixed
		a.Untested = v.Untested
		a.Caveat = v.caveat()
		a.Reason = fmt.Sprintf("%s; the unfixed build failed %v%s", v.describePassed(), v.Rate, v.describeSearch())
		a.Reason += v.describeMargin()
		if a.Caveat != "" {
			a.Reason += "; " + a.Caveat
		}
	}
	return a
}

// describeDifference returns a clause about the way in which the failed run differs from those of the unfixed
// build, or "" if it does not.
func (v *verification) describeDifference() string {
	now := Rate{Failures: 1, Attempts: v.passes + 1}
	switch {
	case v.isExact:
	case v.failed.HasOtherTrigger(&runs.Summary{Precursors: v.Precursors}):
		return fmt.Sprintf("after %s instead of %s", v.failed.Precursors[0], v.Precursors[0])
	case strings.HasPrefix(v.failedName, "attempt ") && v.Rate.Exceeds(now, ErrorMax):
		return fmt.Sprintf("the rate has fallen from %v to %v", v.Rate, now)
	}
	return ""
}

// hasRetiredCheck reports whether the check that has found the failure no longer exists.
func (v *verification) hasRetiredCheck() bool {
	return retired.IsCheck(v.Subject.Name, v.Check.Property)
}

// whyUntestable names the check and the steps of the case that no longer exist, and advises the
// user. It returns "" if there are none.
func (v *verification) whyUntestable() string {
	isRetired := func(s nemesis.Step) bool { return retired.IsStep(v.Subject.Name, s.Name) }
	missing := xslices.Select(v.Plan.Steps, isRetired, func(s nemesis.Step) string { return "the step " + s.Name })
	if v.hasRetiredCheck() {
		missing = append(missing, fmt.Sprintf("the check %q", v.Check.Property))
	}
	if len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("Ordeal no longer has %s, so it cannot test this case; search again to see whether the bug "+
		"shows in another way, and move the case's file out of your regression tests",
		strings.Join(xslices.SortedSet(missing), " or "))
}

// doubt returns the first reason why runs without a failure do not show a fix, or "".
func (v *verification) doubt() string {
	switch passes, _ := v.evidence(); {
	case v.whyUntestable() != "":
		return v.whyUntestable()
	case len(v.Changes.Weakened) > 0:
		return "the failure did not recur, but the test may have become weaker: " +
			strings.Join(v.Changes.Weakened, "; ")
	case v.Changes.SameSystem:
		return "the failure did not recur, but the system's executables and settings are unchanged"
	case v.hasInvalidSetup():
		return fmt.Sprintf("the failure did not recur, but the setup check failed: %s; -check=false skips it",
			v.setup.Reason())
	case v.undecided > undecidedMax || v.unfinished*unfinishedOdds > v.attempts:
		return fmt.Sprintf("%d of %d attempts did not finish their checks, and may hide the failure: %s",
			v.unfinished, v.attempts, v.describeWasted())
	case passes < v.needed:
		return v.describeShortfall()
	case v.EditsErr != nil:
		return fmt.Sprintf("%s, but the race may only have become narrower: cannot find the edited functions: %v",
			v.describePassed(), v.EditsErr)
	case v.whyUnsearched != nil:
		return fmt.Sprintf("%s, but a fresh search is impossible: %v", v.describePassed(), v.whyUnsearched)
	case v.fresh.passes < v.freshRunsNeeded():
		return fmt.Sprintf("%s, but only %d of %d runs of a fresh search finished their checks: %s",
			v.describePassed(), v.fresh.passes, v.fresh.attempts, v.fresh.describeWasted())
	case v.exercised == 0:
		return fmt.Sprintf("%s, but the runs did not exercise the check %q", v.describePassed(), v.Check.Property)
	case v.exercised < passesMin:
		return fmt.Sprintf("%s, but only %d runs exercised the check %q", v.describePassed(), v.exercised, v.Check.Property)
	case v.missingRequest() != "":
		return fmt.Sprintf("%s, but unlike the run that failed, %d runs of a fresh search had no %s",
			v.describePassed(), v.fresh.attempts, v.missingRequest())
	}
	return ""
}

// describeShortfall explains why too few attempts of the timeline have passed.
func (v *verification) describeShortfall() string {
	switch passes, scarcest := v.evidence(); {
	case v.whyUnmeasured != nil:
		return fmt.Sprintf("%s did not fail, but the run has no case, and %v; on that build, "+
			"`ordeal replay -shrink=10m DIR` searches for one", phrase.Plural(v.attempts, "attempt"), v.whyUnmeasured)
	case 2*v.passes < v.attempts:
		return fmt.Sprintf("only %d of %d attempts tested the failure: %s", v.passes, v.attempts, v.describeWasted())
	case 2*passes < v.passes:
		return fmt.Sprintf("only %d of %d attempts tested the failure: %d lacked %q",
			v.passesWith[scarcest], v.attempts, v.passes-v.passesWith[scarcest], scarcest)
	case v.Rate.Failures == 0:
		return fmt.Sprintf("%s, but the unfixed build also passed all %d; on that build, "+
			"`ordeal replay -shrink=10m DIR` searches longer for a case that fails",
			v.describePassed(), v.Rate.Attempts)
	}
	return fmt.Sprintf("%s, but the unfixed build failed only %v, so %d must pass; -repeat=%d allows more",
		v.describePassed(), v.Rate, v.needed, min(AttemptsMax, 2*v.needed))
}

// describePassed returns a phrase such as "20 attempts passed", and lists those that did not count.
func (v *verification) describePassed() string {
	passed := phrase.Plural(v.passes, "attempt") + " passed"
	if len(v.wasted) > 0 {
		passed += fmt.Sprintf(" (not counted: %s)", v.describeWasted())
	}
	return passed
}

// describeSearch returns a clause about the runs that have followed the attempts, or "" without any.
func (v *verification) describeSearch() string {
	if v.fresh.attempts == 0 {
		return ""
	}
	var runs []string
	if v.varied.attempts > 0 {
		runs = append(runs, phrase.Plural(v.varied.attempts, "variation")+" of the case")
	}
	if v.setup != nil {
		runs = append(runs, "the setup check")
	}
	runs = append(runs, fmt.Sprintf("%s with -workload=%s, mostly with -nemesis=%s",
		phrase.Plural(v.fresh.passes, "new seed"), v.Workload, v.Search.Nemesis))
	return "; nor did the failure recur in " + strings.Join(runs, ", ")
}

// caveat returns Answer.Caveat.
func (v *verification) caveat() string {
	var all []string
	switch {
	case v.Terms == nil:
		all = append(all, "the case does not describe the build that failed, so it may miss a weaker test")
	case len(v.Changes.Names) == 0:
		all = append(all, "Ordeal does not know all files of both builds, and has seen no change")
	}
	if len(v.older) > 0 {
		all = append(all, "both builds have other failures: "+strings.Join(v.older, ", "))
	}
	if len(v.Untested) > 0 {
		all = append(all, "the case does not test the run's other failures: "+strings.Join(v.Untested, ", "))
	}
	return strings.Join(all, "; ")
}
