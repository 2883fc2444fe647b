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
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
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
		return phrase.Plural(a.Passes, "attempt")
	}
	return fmt.Sprintf("%s (not counted: %d that tested nothing)",
		phrase.Plural(a.Passes, "attempt"), a.Attempts-a.Passes)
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

// verification is the state of the runs of a case on one build.
type verification struct {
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

// newVerification returns a verification without runs. attemptsMax is that of a Question.
func newVerification(c *Case, attemptsMax int) *verification {
	v := &verification{tally: tally{wasted: map[string]int{}}, original: tally{wasted: map[string]int{}}}
	v.setCase(c, attemptsMax)
	return v
}

// setCase sets the case, and the bounds that follow from its rate. It must precede the first attempt.
func (v *verification) setCase(c *Case, attemptsMax int) {
	v.Case = c
	v.needed = c.Rate.PassesNeeded()
	v.attemptsMax = answerAttemptsMax
	v.budget = answerBudget
	switch {
	case attemptsMax > 0:
		v.attemptsMax = attemptsMax
		v.budget = math.MaxInt64
	case c.Rate.Failures == 0 && c.Wall:
		v.attemptsMax = unmeasuredWallAttempts
	case c.Rate.Failures == 0:
		v.attemptsMax = unmeasuredAttempts
	}
}

// costMax returns the cost that ends the attempts. It doubles once half of the needed ones have passed, because
// a user who asks again would have to repeat all of those.
func (v *verification) costMax() time.Duration {
	if v.budget == answerBudget && v.Rate.Failures > 0 && v.passes > v.needed/2 {
		return 2 * answerBudget
	}
	return v.budget
}

// noteFailure keeps a run that has the failure, or one that may be the same bug in another form.
func (v *verification) noteFailure(s *harness.Summary, name string) {
	isSuspect := func(f known.Failure) bool {
		if f.Status == known.StatusNew {
			return !slices.Contains(v.Untested, f.Name)
		}
		// A rule that was added since may explain the very failure of the case.
		return known.Alike(f.Symptom, v.Failure.Symptom) && !slices.Contains(v.Also, f.Name)
	}
	if v.Failure.In(s) {
		v.failed, v.failedName, v.isExact = s, name, false
	} else if v.other == nil && slices.ContainsFunc(failuresOf(s), isSuspect) {
		v.other = s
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
func (v *verification) take(s *harness.Summary) {
	happened := Happenings(s)
	lacking := v.Lacks(slices.Concat(happened, v.Doubtful))
	if lacking != "" {
		lacking = fmt.Sprintf("lacked %q", lacking)
	}
	// The only fault of a small plan often has no effect. That hides nothing if all checks have finished.
	isOnlyIdle := s.Kind == known.KindNoFaults && countUnfinished(s) == 0
	missed := cmp.Or(lacking, v.demandOf(s, v.Check).missedBy(s))
	flaw := cmp.Or(flawOf(s), missed)
	if isOnlyIdle && missed == "" && v.countWithoutFaults() {
		flaw = ""
	}
	if flaw == "" {
		flaw = v.countDoubtful(happened)
	}
	v.add(s, flaw)
	v.noteFailure(s, fmt.Sprint("attempt ", v.attempts))
	if s.Verdict != checker.INCONCLUSIVE || isOnlyIdle {
		return
	}
	v.unfinished++
	mayHideFailure := s.Undecided() || v.Lacks(happened) == ""
	if mayHideFailure && !slices.Contains(v.Also, s.Cause().Name) {
		v.undecided++
	}
}

// countWithoutFaults notes an attempt that has passed its checks although no fault took effect, and reports
// whether it counts as a pass. The failure may be much rarer without faults, so only a share of such
// attempts counts: they suffice by themselves once there are as many as Case.RateWithoutFaults needs.
func (v *verification) countWithoutFaults() bool {
	if v.RateWithoutFaults.Failures == 0 {
		return false
	}
	v.withoutFaults += float64(v.needed) / float64(v.RateWithoutFaults.PassesNeeded())
	if v.withoutFaults < 1 {
		return false
	}
	v.withoutFaults--
	return true
}

// countDoubtful notes the doubtful needs of an attempt that has passed. It returns a flaw unless the
// number of passes can grow without exceeding the count of any such need.
func (v *verification) countDoubtful(happened []string) (flaw string) {
	if v.passesWith == nil {
		v.passesWith = map[string]int{}
	}
	for _, need := range v.Doubtful {
		if slices.Contains(happened, need) {
			v.passesWith[need]++
		}
		if v.passesWith[need] <= v.passes {
			flaw = fmt.Sprintf("lacked %q", need)
		}
	}
	return flaw
}

// takeOriginal adds the result of a run with the original load and plan. It returns "" if the run is
// OK and has passed the check, and otherwise a phrase about its result.
func (v *verification) takeOriginal(s *harness.Summary, name string) (flaw string) {
	r := v.Recorded[0]
	check := v.demandOf(s, r.Check)
	flaw = cmp.Or(flawOf(s), check.missedBy(s))
	if r.isOutlastedBy(s) && check.commonWith(v.Check).missedBy(s) == "" {
		v.original.add(s, "" /* flaw */)
	} else {
		v.original.add(s, flaw)
	}
	v.requests = append(v.requests, requestsOf(s)...)
	v.noteFailure(s, name)
	return flaw
}

// missingRequest returns a request of the original run that no run with its load has had, or "".
//
// The attempts of the timeline cannot show that. They may have a single read during a partition, which
// a fixed system rightly refuses.
func (v *verification) missingRequest() string {
	if len(v.Recorded) == 0 {
		return ""
	}
	return xslices.Find(v.Recorded[0].Requests, func(name string) bool { return !slices.Contains(v.requests, name) })
}

// originalsNeeded returns the number of runs with the original load that must pass.
func (v *verification) originalsNeeded() int {
	if len(v.Recorded) == 0 || v.Whole {
		return 0
	}
	return max(originalPassesMin, v.needed/originalOdds)
}

// isOver reports whether further attempts of the timeline are useless or too expensive.
func (v *verification) isOver() bool {
	isWasteful := v.attempts >= wasteMin && v.passes*wasteMax < v.attempts
	isPointless := v.attempts >= serialAttempts && len(v.changes.Weakened) > 0
	isSpent := v.attempts >= v.attemptsMax || v.spent >= v.costMax()
	return v.failed != nil || v.passes >= v.needed || isSpent || isWasteful || isPointless
}

// needsOriginal reports whether the answer depends on a further run with the original load.
func (v *verification) needsOriginal() bool {
	isOpen := v.failed == nil && v.other == nil && v.passes >= v.needed
	isLacking := v.original.passes < v.originalsNeeded() || v.missingRequest() != ""
	return isOpen && isLacking && v.original.attempts < originalTries*v.originalsNeeded()
}

// answer returns the result of the runs so far. No other function decides that a failure is fixed.
func (v *verification) answer() Answer {
	a := Answer{
		Attempts:       v.attempts,
		Passes:         v.passes,
		OriginalPasses: v.original.passes,
		Changed:        v.changes.Names,
		ProcessorS:     (v.spent + v.original.spent).Seconds(),
		Run:            cmp.Or(v.failed, v.other),
		IsExact:        v.isExact,
	}
	switch doubt := v.doubt(); {
	case v.failed != nil:
		a.Outcome = StillFails
		a.Reason = v.failedName + " had the same failure"
	case doubt != "":
		a.Outcome = CannotTell
		a.Reason = doubt
	default:
		a.Outcome = Fixed
		a.Untested = v.Untested
		a.Caveat = v.caveat()
		a.Reason = fmt.Sprintf("%s; the unfixed build failed %v, and would pass that many with a chance below %g%%",
			v.describePassed(), v.Rate, 100*ErrorMax)
		if a.OriginalPasses > 0 && v.originalsNeeded() > 0 {
			a.Reason += fmt.Sprintf("; %d runs with the original load passed the check too", a.OriginalPasses)
		}
		if a.Caveat != "" {
			a.Reason += "; " + a.Caveat
		}
	}
	return a
}

// doubt returns the first reason why runs without the failure do not show a fix, or "".
func (v *verification) doubt() string {
	switch {
	case v.other != nil:
		return fmt.Sprintf("the failure did not recur in %s, but one had another: %s (%s)",
			phrase.Plural(v.attempts+v.original.attempts, "attempt"), v.other.Cause().Name, v.other.Cause().Status)
	case len(v.changes.Weakened) > 0:
		return "the failure did not recur, but the test may have become weaker: " +
			strings.Join(v.changes.Weakened, "; ")
	case v.changes.SameSystem:
		return "the failure did not recur, but the system's executables and settings are unchanged"
	case v.undecided > undecidedMax || v.unfinished*unfinishedOdds > v.attempts:
		return fmt.Sprintf("%d of %d attempts did not finish their checks, and may hide the failure: %s",
			v.unfinished, v.attempts, v.describeWasted())
	case v.passes < v.needed:
		return v.describeShortfall()
	case v.original.passes < v.originalsNeeded():
		return fmt.Sprintf("%s, but only %d of %d runs with the original load tested the failure: %s",
			v.describePassed(), v.original.passes, v.original.attempts, v.original.describeWasted())
	case v.missingRequest() != "":
		return fmt.Sprintf("%s, but unlike the run that failed, %d runs with its load had no %s",
			v.describePassed(), v.original.attempts, v.missingRequest())
	}
	return ""
}

// describeShortfall explains why too few attempts of the timeline have passed.
func (v *verification) describeShortfall() string {
	switch {
	case v.whyUnmeasured != nil:
		return fmt.Sprintf("%s did not fail, but the run has no case, and %v; on that build, "+
			"`ordeal replay -shrink=10m DIR` searches for one", phrase.Plural(v.attempts, "attempt"), v.whyUnmeasured)
	case 2*v.passes < v.attempts:
		return fmt.Sprintf("only %d of %d attempts tested the failure: %s", v.passes, v.attempts, v.describeWasted())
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

// caveat returns Answer.Caveat.
func (v *verification) caveat() string {
	var all []string
	switch {
	case v.Terms == nil:
		all = append(all, "the case does not describe the build that failed, so it may miss a weaker test")
	case len(v.changes.Names) == 0:
		all = append(all, "Ordeal has seen no change, and assumes one in a script or another file")
	}
	if len(v.Untested) > 0 {
		all = append(all, "the case does not test the run's other failures: "+strings.Join(v.Untested, ", "))
	}
	return strings.Join(all, "; ")
}
