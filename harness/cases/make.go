package cases

import (
	"context"
	"math"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/nemesis"
)

// Making a case is a search for a timeline whose attempts fail often, followed by a measurement.
//
// The search is a hill climb. It keeps the best timeline so far, and lets proposals challenge it. Each
// proposal is a guess at what the failure depends on, and is derived from a failed run; see
// propose.go. A challenge is a sequential probability ratio test (Wald, 1945), so most wrong guesses
// cost four attempts. Later rounds aim at lower rates, and are more patient.
//
// The winner of many challenges has been lucky, so its rate is then measured again with new attempts.

const (
	// goodRate is the rate at which the search ends.
	goodRate = 0.55
	// firstGoal is the rate that a proposal of the first round is expected to have if it is right. Each
	// round without a gain divides it by goalDivisor.
	firstGoal   = 0.3
	goalDivisor = 3
	// fruitlessGoalsMax is the number of such rounds that ends the search.
	fruitlessGoalsMax = 3
	// A challenge ends once the likelihood ratio is above acceptRatio or below rejectRatio, or after
	// challengeAttemptsMax attempts.
	acceptRatio          = 10.0
	rejectRatio          = 1.0 / 3
	challengeAttemptsMax = 200
	// acceptFailuresMin keeps a single failure, which may be luck, from winning a challenge.
	acceptFailuresMin = 2
	// attemptsPerBatch is the number of attempts that are performed at a time. It does not depend on the
	// machine, so neither does the case.
	attemptsPerBatch = 2
	// measuredFailures is the number of failures after which a rate is precise enough.
	measuredFailures = 12
	// measuredAttemptsMax bounds the attempts of the measurement.
	measuredAttemptsMax = 2000
	// searchShare is the part of the budget that the search may use. While the best timeline has never
	// failed, a measurement would be wasted, so the search may use blindSearchShare.
	searchShare      = 0.6
	blindSearchShare = 0.85
	// overtimeShare bounds the cost of a case whose measurement has had no failure yet, as a multiple of the
	// budget.
	overtimeShare = 2
	// internalErrorsMax attempts that end with an internal error use up the budget, since they report no cost.
	internalErrorsMax = 20
)

// A contender is a timeline with the results of some of its attempts.
type contender struct {
	Timeline
	// rate counts all attempts, whether or not they had the needs of the case.
	rate Rate
	// events is the sum of Summary.Events, which measures cost without depending on the machine.
	events uint64
	// failed is the latest attempt that had the failure, or nil.
	failed *witness
}

// estimate returns the probable rate. It is neither 0 nor 1.
func (c *contender) estimate() float64 {
	return (float64(c.rate.Failures) + 0.5) / (float64(c.rate.Attempts) + 1)
}

// cost returns the mean cost of an attempt, which is positive.
func (c *contender) cost() float64 { return float64(c.events+1) / float64(max(1, c.rate.Attempts)) }

// A maker makes the case of one failure.
type maker struct {
	Tester
	failure FailureID
	// best is the best timeline so far.
	best *contender
	// challenged holds the fingerprints of the proposals that have had a challenge at the current goal.
	challenged map[uint64]bool

	// budget is the total cost of the attempts after which no more are made; see Summary.Cost.
	budget time.Duration
	// spent is the cost of the attempts so far.
	spent time.Duration
	// attempts counts the attempts, and numbers them.
	attempts uint64
	// err is the first error of a run. No runs follow it.
	err error
}

// Unmeasured returns a case without a rate, which can only show that a failure remains. The
// arguments are those of Make. It returns an error if the plan of small is invalid.
func Unmeasured(original, small *harness.Summary) (c *Case, err error) {
	c = &Case{
		Headline: small.Headline,
		Failure:  IDOf(small),
		Check:    checkOf(small, IDOf(small)),
		Recorded: []Recorded{RecordOf(original)},
		Terms:    original.Build.Terms,
	}
	if script := small.Config.Script; script == nil || len(script.Lines) <= caseCallsMax {
		c.Include(RecordOf(small))
	}
	for _, f := range original.Failures {
		if f.Status != known.StatusNew {
			c.Also = append(c.Also, f.Name)
		} else if !f.Follows && !(FailureID{Symptom: f.Symptom}).In(small) {
			c.Untested = append(c.Untested, f.Name)
		}
	}
	c.Untested = slices.Compact(c.Untested)
	c.Timeline, err = TimelineOf(small)
	return c, err
}

// Make returns the case of a failure, and the cost of making it. small is the result of shrinking
// original, or original itself. The rate of the case may be 0. The caller must set its Program.
func (t Tester) Make(
	ctx context.Context, original, small *harness.Summary, budget time.Duration,
) (_ *Case, spent time.Duration, err error) {
	defer harness.RecoverInternal(&err)
	m := &maker{Tester: t, failure: IDOf(small), budget: budget, challenged: map[uint64]bool{}}
	c, err := Unmeasured(original, small)
	if err != nil {
		return nil, 0, err
	}
	starts, err := startingTimelines(original, small)
	if err != nil {
		return nil, 0, err
	}
	m.best = &contender{Timeline: starts[0]}
	if !small.Config.Wall {
		m.search(ctx, small, starts[1:])
	}

	c.Timeline = m.best.Timeline
	m.measure(ctx, c)
	if m.err == nil {
		m.err = ctx.Err()
	}
	return c, m.spent, m.err
}

// MeasureWhole returns a case of one of a run's failures whose timeline is the whole run.
func (t Tester) MeasureWhole(
	ctx context.Context, s *harness.Summary, f known.Failure, budget time.Duration,
) (*Case, error) {
	plan, err := nemesis.ParsePlan(s.Schedule)
	if err != nil {
		return nil, err
	}
	c := &Case{Failure: FailureID{Symptom: f.Symptom}}
	c.Timeline = Timeline{Config: s.Config.WithoutFiles(), Plan: plan}
	m := &maker{Tester: t, failure: c.Failure, budget: budget}
	m.measure(ctx, c)
	return c, m.err
}

// mayContinue reports whether less than the given part of the budget has been spent.
func (m *maker) mayContinue(ctx context.Context, share float64) bool {
	return float64(m.spent) < share*float64(m.budget) && m.err == nil && ctx.Err() == nil
}

// maySearch reports whether the search has some of its budget left.
func (m *maker) maySearch(ctx context.Context) bool {
	if m.best.rate.Failures == 0 {
		return m.mayContinue(ctx, blindSearchShare)
	}
	return m.mayContinue(ctx, searchShare)
}

// search improves m.best. others holds further timelines to start from.
func (m *maker) search(ctx context.Context, small *harness.Summary, others []Timeline) {
	goal := firstGoal
	var first *witness
	for fruitless := 0; fruitless < fruitlessGoalsMax && m.maySearch(ctx); {
		m.refine(ctx, goal)
		if m.best.estimate() >= goodRate {
			return
		}
		if first == nil {
			first = m.observe(ctx, small)
		}

		// The original failure is the only one whose timing is known until an attempt fails too.
		var proposals []Timeline
		if m.best.failed != nil {
			proposals = m.best.failed.propose(fruitless)
		}
		if m.best.estimate() < firstGoal/goalDivisor {
			proposals = append(interleave(proposals, first.proposeAnchors(fruitless), others), first.widened()...)
		}
		if !slices.ContainsFunc(proposals, func(t Timeline) bool { return m.challenge(ctx, t, goal) }) {
			fruitless++
			goal /= goalDivisor
			clear(m.challenged)
		}
	}
}

// observe repeats a failed run exactly, and returns it with its moments.
func (m *maker) observe(ctx context.Context, failed *harness.Summary) *witness {
	c := failed.Config.WithoutFiles()
	c.Observe = true
	again, err := m.Runner.Run(ctx, c)
	if err == nil && m.failure.In(again) {
		m.spent += again.Cost()
		again.Schedule = failed.Schedule // a process that has died leaves none
		again.Futures = failed.Futures
		failed = again
	}
	timeline, _ := TimelineOf(failed) // startingTimelines has parsed the plan
	return &witness{timeline: timeline, performed: timeline, summary: failed}
}

// refine adds attempts to the best timeline, so that its rate can be compared with goal.
func (m *maker) refine(ctx context.Context, goal float64) {
	const (
		failuresWanted = 6
		// failuresAtGoal is the mean number of failures in attemptsWanted attempts with the rate goal.
		failuresAtGoal = 2.5
	)
	attemptsWanted := int(failuresAtGoal / goal)
	for m.best.rate.Failures < failuresWanted && m.best.rate.Attempts < attemptsWanted {
		if !m.maySearch(ctx) {
			return
		}
		m.extend(ctx, m.best)
	}
}

// challenge reports whether a proposal fails more often for its cost than the best timeline, which it then
// replaces. goal is the rate that the proposal would have if it were right.
func (m *maker) challenge(ctx context.Context, proposal Timeline, goal float64) bool {
	fingerprint := proposal.Run().Fingerprint()
	if m.challenged[fingerprint] || !m.maySearch(ctx) {
		return false
	}
	m.challenged[fingerprint] = true

	challenger := &contender{Timeline: proposal}
	for challenger.rate.Attempts < challengeAttemptsMax && m.maySearch(ctx) {
		m.extend(ctx, challenger)
		// The proposal is as good as the best timeline at the rate even, and clearly better at the rate
		// better. A start costs time but few events, so only a part of the difference in events counts.
		even := min(m.best.estimate()*math.Sqrt(challenger.cost()/m.best.cost()), goodRate)
		if m.best.rate.Failures == 0 { // a timeline that never fails is not cheap
			even = min(even, m.best.estimate())
		}
		better := min(max(2*even, goal), (1+even)/2)
		failures := challenger.rate.Failures
		passes := challenger.rate.Attempts - failures
		ratio := math.Pow(better/even, float64(failures)) * math.Pow((1-better)/(1-even), float64(passes))
		switch {
		case ratio < rejectRatio:
			return false
		case failures >= acceptFailuresMin && ratio > acceptRatio:
			m.best = challenger
			return true
		}
	}
	return false
}

// extend adds a batch of attempts to a contender.
func (m *maker) extend(ctx context.Context, c *contender) {
	m.attempt(ctx, c.Timeline, true /* observe */, func(performed Timeline, result *harness.Summary) {
		c.rate.Attempts++
		c.events += result.Events
		if m.failure.In(result) {
			c.rate.Failures++
			c.failed = &witness{timeline: c.Timeline, performed: performed, summary: result}
		}
	})
}

// attempt performs the next batch of attempts of a timeline, and passes their results to take in order.
func (m *maker) attempt(
	ctx context.Context, t Timeline, observe bool, take func(Timeline, *harness.Summary),
) {
	size := attemptsPerBatch
	if t.Wall {
		size = 1
	}
	var attempts []Timeline
	var configs []harness.Config
	for range size {
		m.attempts++
		attempt := t.Attempt(m.attempts)
		attempt.Observe = observe
		attempts = append(attempts, attempt)
		configs = append(configs, attempt.Run())
	}
	results := make([]*harness.Summary, size)
	m.err = m.Runner.Each(ctx, slices.Values(configs), func(i int, result *harness.Summary) bool {
		results[i] = result
		return true
	})
	for i, result := range results {
		if result != nil {
			m.spent += result.Cost()
			if result.Kind == known.KindInternal {
				m.spent += m.budget / internalErrorsMax
			}
			take(attempts[i], result)
		}
	}
	m.Status("making a case: " + nemesis.Plural(int(m.attempts), "attempt"))
}

// measure sets the fields Rate, Check, Needs and Also of a case.
func (m *maker) measure(ctx context.Context, c *Case) {
	var missed [][]string // the happenings of each attempt without the failure
	hasNeeds := false
	take := func(_ Timeline, result *harness.Summary) {
		happened := Happenings(result)
		if !c.Failure.In(result) {
			// An attempt without a verdict or with another failure lowers the rate too, because it might
			// pass on a changed build.
			missed = append(missed, happened)
			name := result.Cause().Name
			if result.Verdict != checker.OK && !result.HasNewFailure() && !slices.Contains(c.Also, name) {
				c.Also = append(c.Also, name)
			}
			return
		}
		c.Rate.Failures++
		if !result.HasRecords() {
			return
		}
		if !hasNeeds {
			c.Needs = happened
			c.Check = checkOf(result, c.Failure)
			hasNeeds = true
		}
		c.Check = c.Check.commonWith(checkOf(result, c.Failure))
		c.Needs = slices.DeleteFunc(c.Needs, func(need string) bool { return !slices.Contains(happened, need) })
	}
	// The first batch is performed even if the budget is spent.
	// A timeline that has failed during the search gets more time to do so again, since it would be lost.
	share := func() float64 {
		if c.Rate.Failures == 0 && m.best != nil && m.best.rate.Failures > 0 {
			return overtimeShare
		}
		return 1
	}
	for first := m.attempts; m.attempts == first || m.mayContinue(ctx, share()); {
		m.attempt(ctx, c.Timeline, false /* observe */, take)
		if c.Rate.Failures >= measuredFailures || m.attempts-first >= measuredAttemptsMax {
			break
		}
	}

	// An event that the plan waits for is needed even if no failed attempt has shown that.
	for _, need := range awaitedBy(c.Plan) {
		if !hasNeeds && !slices.Contains(c.Needs, need) {
			c.Needs = append(c.Needs, need)
		}
	}
	c.Rate.Attempts = c.Rate.Failures
	for _, happened := range missed {
		if c.Lacks(happened) == "" {
			c.Rate.Attempts++
		}
	}
}

// interleave returns the first elements of all lists, then the second ones, and so on.
func interleave[T any](lists ...[]T) (all []T) {
	for i := 0; slices.ContainsFunc(lists, func(list []T) bool { return i < len(list) }); i++ {
		for _, list := range lists {
			if i < len(list) {
				all = append(all, list[i])
			}
		}
	}
	return all
}
