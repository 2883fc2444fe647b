package cases

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// Making a case is a search for a timeline whose attempts fail often, followed by a measurement.
//
// The search is a hill climb. It keeps the best timeline so far, and lets proposals challenge it. Each
// proposal is a guess at what the failure depends on, and is derived from a failed run; see
// propose.go. A challenge is a sequential probability ratio test (Wald, 1945), so most wrong guesses
// cost four attempts. Later rounds aim at lower rates, and are more patient.
//
// A better timeline only makes the answer "fixed" cheaper. The search therefore ends once its fruitless
// challenges have cost a part of what even a perfect timeline would save.
//
// The winner of many challenges has been lucky, so only its later attempts count for its rate; see
// measure.go. The first timeline has won nothing, so all of its attempts count.

const (
	// perfectRate is the rate beyond which an answer gets hardly any cheaper, because of passesMin.
	perfectRate = 0.75
	// startEvents is added to the events of each attempt, because a start costs time but few events.
	startEvents = 4000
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
	// gainMin is the factor by which a right proposal is expected to raise the rate at least. A smaller
	// gain would take more attempts to detect than it saves.
	gainMin = 3
	// acceptFailuresMin keeps a single failure, which may be luck, from winning a challenge.
	acceptFailuresMin = 2
	// attemptsPerBatch is the number of attempts that are performed at a time. It does not depend on the
	// machine, so neither does the case.
	attemptsPerBatch = 2
	// answerFailures is about the number of failures that the unfixed build would have in the attempts of
	// a measurement and an answer together.
	answerFailures = 20
	// stakeShare is the part of the possible saving that the search may spend without a gain.
	stakeShare = 0.25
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
	// fingerprint identifies the timeline of a proposal.
	fingerprint uint64
	// rate counts all attempts, whether or not they had the needs of the case.
	rate Rate
	// events is the sum of Summary.Events, which measures cost without depending on the machine.
	events uint64
	// failed is the latest attempt that had the failure, or nil.
	failed *witness
	// measured holds the attempts that were performed while the timeline was the best one.
	measured measurement
}

// estimate returns the probable rate. It is neither 0 nor 1.
func (c *contender) estimate() float64 {
	return (float64(c.rate.Failures) + 0.5) / (float64(c.rate.Attempts) + 1)
}

// cost returns the mean cost of an attempt, which is positive.
func (c *contender) cost() float64 {
	return startEvents + float64(c.events)/float64(max(1, c.rate.Attempts))
}

// answerCost returns the probable cost of a measurement and of the answer "fixed", at a rate.
func (c *contender) answerCost(rate float64) float64 {
	return answerFailures / min(rate, perfectRate) * c.cost()
}

// A maker makes the case of one failure.
type maker struct {
	Tester
	failure FailureID
	// best is the best timeline so far.
	best *contender
	// challenged holds the fingerprints of the proposals that have had a challenge at the current goal.
	challenged map[uint64]bool
	// losers holds the proposals that have lost a challenge. Their attempts count in the next one too.
	losers []*contender
	// staked is the cost of the challenges since the latest that was won, in events.
	staked float64

	// budget is the total cost of the attempts after which no more are made; see Summary.Cost.
	budget time.Duration
	// spent is the cost of the attempts so far.
	spent time.Duration
	// attempts counts the attempts, and numbers them.
	attempts uint64
	// failures counts those that have had the failure.
	failures int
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
	if small.Indivisible {
		c.Timeline, c.Whole = Timeline{Config: small.Config.WithoutFiles()}, true
		return c, nil
	}
	c.Timeline, err = timelineOf(small)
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
	m.best = &contender{Timeline: c.Timeline}
	if !c.Wall && !c.Whole {
		starts, err := startingTimelines(original, small)
		if err != nil {
			return nil, 0, err
		}
		m.search(ctx, small, starts[1:])
	}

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
	c := &Case{Failure: FailureID{Symptom: f.Symptom}, Whole: true}
	m := &maker{Tester: t, failure: c.Failure, budget: budget}
	m.best = &contender{Timeline: Timeline{Config: s.Config.WithoutFiles(), Plan: plan}}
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

// isGoodEnough reports whether a further challenge would probably cost more than it saves.
func (m *maker) isGoodEnough() bool {
	saving := m.best.answerCost(m.best.estimate()) - m.best.answerCost(perfectRate)
	// No challenge is won with fewer than two batches.
	stake := m.staked + 2*attemptsPerBatch*m.best.cost()
	return m.best.rate.Failures > 0 && stake >= stakeShare*saving
}

// search improves m.best. others holds further timelines to start from.
func (m *maker) search(ctx context.Context, small *harness.Summary, others []Timeline) {
	goal := firstGoal
	var first *witness
	for fruitless := 0; fruitless < fruitlessGoalsMax && m.maySearch(ctx); {
		m.refine(ctx, goal)
		if m.isGoodEnough() {
			return
		}

		// The original failure is the only one whose timing is known until an attempt fails too.
		var proposals []Timeline
		if m.best.failed != nil {
			proposals = m.best.failed.propose(fruitless)
		}
		if m.best.estimate() < firstGoal/goalDivisor {
			if first == nil {
				first = m.observe(ctx, small)
			}
			proposals = append(interleave(proposals, first.proposeAnchors(fruitless)), first.widened()...)
		}
		proposals = interleave(others, proposals)
		if !slices.ContainsFunc(proposals, func(t Timeline) bool { return m.challenge(ctx, t, goal) }) {
			fruitless++
			goal /= goalDivisor
			clear(m.challenged)
		}
	}
	m.settleForLoser()
}

// settleForLoser replaces a best timeline that has never failed with the cheapest loser that has.
func (m *maker) settleForLoser() {
	failed := xslices.Filter(m.losers, func(c *contender) bool { return c.rate.Failures > 0 })
	if m.best.rate.Failures == 0 && len(failed) > 0 {
		m.best = slices.MinFunc(failed, func(a, b *contender) int {
			return cmp.Compare(a.answerCost(a.estimate()), b.answerCost(b.estimate()))
		})
	}
}

// observe repeats a failed run exactly, and returns it with its events.
func (m *maker) observe(ctx context.Context, failed *harness.Summary) *witness {
	c := failed.Config.WithoutFiles()
	c.ListNodeEvents = true
	again, err := m.Runner.Run(ctx, c)
	if err == nil && m.failure.In(again) {
		m.spent += again.Cost()
		again.Schedule = failed.Schedule // a process that has died leaves none
		failed = again
	}
	timeline, _ := timelineOf(failed) // startingTimelines has parsed the plan
	return &witness{timeline: timeline, performed: timeline, summary: failed}
}

// refine adds attempts to the best timeline, so that its rate can be compared with goal.
func (m *maker) refine(ctx context.Context, goal float64) {
	// failuresAtGoal is the mean number of failures in attemptsWanted attempts with the rate goal.
	const failuresAtGoal = 2.5
	attemptsWanted := int(failuresAtGoal / goal)
	for m.best.rate.Failures < measuredFailuresMin && m.best.rate.Attempts < attemptsWanted {
		if !m.maySearch(ctx) {
			return
		}
		m.extend(ctx, m.best, true /* observe */)
	}
}

// challenge reports whether a proposal fails more often for its cost than the best timeline, which it then
// replaces. goal is the rate that the proposal would have if it were right.
func (m *maker) challenge(ctx context.Context, proposal Timeline, goal float64) bool {
	fingerprint := proposal.Run().Fingerprint()
	isTried := m.challenged[fingerprint] || fingerprint == m.best.fingerprint
	if isTried || !m.maySearch(ctx) || m.isGoodEnough() {
		return false
	}
	m.challenged[fingerprint] = true

	challenger := &contender{Timeline: proposal, fingerprint: fingerprint}
	if i := slices.IndexFunc(m.losers, func(c *contender) bool { return c.fingerprint == fingerprint }); i >= 0 {
		challenger = m.losers[i]
		m.losers = slices.Delete(m.losers, i, i+1)
	}
	if !m.beatsBest(ctx, challenger, goal) {
		m.losers = append(m.losers, challenger)
		return false
	}
	m.best = challenger
	m.staked = 0
	return true
}

// beatsBest adds attempts to a challenger until it has won or lost, and reports whether it has won.
func (m *maker) beatsBest(ctx context.Context, challenger *contender, goal float64) bool {
	for challenger.rate.Attempts < challengeAttemptsMax && m.maySearch(ctx) {
		m.extend(ctx, challenger, true /* observe */)
		if harness.IsUsage(m.err) { // a proposal is a guess, whose plan the system may refuse
			m.err = nil
			return false
		}
		m.staked += attemptsPerBatch * challenger.cost()
		m.keepUpWith(ctx, challenger)
		// The proposal is as good as the best timeline at the rate even, and clearly better at the rate
		// better.
		even := m.best.estimate() * challenger.cost() / m.best.cost()
		if m.best.rate.Failures == 0 { // a timeline that never fails is not cheap
			even = min(even, m.best.estimate())
		}
		if even >= perfectRate {
			return false
		}
		better := min(max(gainMin*even, goal), (1+even)/2)
		failures := challenger.rate.Failures
		passes := challenger.rate.Attempts - failures
		ratio := math.Pow(better/even, float64(failures)) * math.Pow((1-better)/(1-even), float64(passes))
		switch {
		case ratio < rejectRatio:
			return false
		case failures >= acceptFailuresMin && ratio > acceptRatio:
			return true
		}
	}
	return false
}

// keepUpWith adds attempts to a best timeline whose rate is vague, until they have cost about as much as
// those of a challenger. A small timeline may fail seldom, and yet give the quickest answer.
func (m *maker) keepUpWith(ctx context.Context, challenger *contender) {
	total := func(c *contender) float64 { return float64(c.rate.Attempts) * c.cost() }
	for m.best.rate.Failures < acceptFailuresMin && total(m.best) < total(challenger) && m.maySearch(ctx) {
		m.extend(ctx, m.best, true /* observe */)
	}
}

// extend adds a batch of attempts to a contender. observe sets Config.ListNodeEvents.
func (m *maker) extend(ctx context.Context, c *contender, observe bool) {
	size := attemptsPerBatch
	if c.Wall {
		size = 1
	}
	var attempts []Timeline
	for range size {
		m.attempts++
		attempt := c.Attempt(m.attempts)
		attempt.ListNodeEvents = observe
		attempts = append(attempts, attempt)
	}
	results := make([]*harness.Summary, size)
	configs := slices.Values(xslices.Map(attempts, Timeline.Run))
	m.err = m.Runner.Each(ctx, configs, func(i int, result *harness.Summary) bool {
		results[i] = result
		return true
	})
	for i, result := range results {
		if result != nil {
			m.take(c, attempts[i], result)
		}
	}
	m.Status(fmt.Sprintf("making a case: %d of %s failed; %v of its %v are left", m.failures,
		phrase.Plural(m.attempts, "attempt"), max(0, m.budget-m.spent).Round(time.Second), m.budget))
}

// take adds the result of an attempt to its contender.
func (m *maker) take(c *contender, attempt Timeline, result *harness.Summary) {
	m.spent += result.Cost()
	if result.Kind == known.KindInternal {
		m.spent += m.budget / internalErrorsMax
	}
	c.rate.Attempts++
	c.events += result.Events
	if m.failure.In(result) {
		m.failures++
		c.rate.Failures++
		c.failed = &witness{timeline: c.Timeline, performed: attempt, summary: result}
	}
	if c == m.best {
		c.measured.add(result, m.failure)
	}
}

// measure completes the measurement of the best timeline, and makes it that of a case.
func (m *maker) measure(ctx context.Context, c *Case) {
	measured := &m.best.measured
	// A timeline that has failed during the search gets more time to do so again, since it would be lost.
	share := func() float64 {
		if measured.failures == 0 && m.best.rate.Failures > 0 {
			return overtimeShare
		}
		return 1
	}
	if measured.attempts() == 0 && m.err == nil { // even if the budget is spent
		m.extend(ctx, m.best, false /* observe */)
	}
	for !measured.isEnough() && m.mayContinue(ctx, share()) {
		m.extend(ctx, m.best, false /* observe */)
	}
	c.Timeline = m.best.Timeline
	measured.applyTo(c)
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
