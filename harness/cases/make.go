package cases

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/harness/internal/shrink"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// Making a case is a search for a timeline whose attempts fail often, followed by a measurement.
//
// The search keeps a pool of timelines. Each is a guess at what the failure depends on, and is derived
// from a failed run; see propose.go. The next attempts always go to the timeline that promises the
// most failures for its cost, so most wrong guesses get only a few. Once all have had some, the
// latest failed run supplies more.
//
// A better timeline only makes the answer "fixed" cheaper. The search therefore ends once its fruitless
// attempts have cost a part of what even a perfect timeline would save.
//
// The best of many timelines has been lucky, so only its later attempts count for its rate; see
// measure.go. The first timeline has won nothing, so all of its attempts count.

const (
	// perfectRate is the rate beyond which an answer gets hardly any cheaper, because of passesMin.
	perfectRate = 0.75
	// startEvents is added to the events of each attempt, because a start costs time but few events.
	startEvents = 4000
	// hopedRate is the rate that the search assumes for a timeline without attempts. That assumption
	// weighs as much as one attempt.
	hopedRate = 0.3
	// gainMin is the factor by which a timeline must be cheaper than the best one to replace it, and
	// acceptFailuresMin keeps a single failure, which may be luck, from doing so.
	gainMin           = 1.5
	acceptFailuresMin = 2
	// A contender waits for the first round of proposals if it costs expensiveFactor times as much as
	// the best one.
	expensiveFactor = 3
	// roundsMax bounds the number of times that the search adds proposals without a gain.
	roundsMax = 3
	// searchAttemptsMax bounds the attempts of the search.
	searchAttemptsMax = 5000
	// attemptsPerBatch is the number of attempts that are performed at a time. It does not depend on the
	// machine, so neither does the case.
	attemptsPerBatch = 2
	// answerFailures is about the number of failures that the unfixed build would have in the attempts of
	// a measurement and an answer together.
	answerFailures = 20
	// stakeShare is the part of the possible saving that the search may spend without a gain.
	stakeShare = 0.25
	// searchShare is the part of the budget that the search may use once a timeline has failed. Until
	// then, a measurement would be wasted, so the search may use all of it.
	searchShare = 0.5
	// overtimeShare bounds the cost of a case, as a multiple of the budget; see measurementShare.
	overtimeShare = 2
	// internalErrorsMax attempts that end with an internal error use up the budget, since they report no cost.
	internalErrorsMax = 20
)

// A contender is a timeline with the results of some of its attempts.
type contender struct {
	Timeline
	// rate counts all attempts.
	rate Rate
	// events is the sum of Summary.Events, which measures cost without depending on the machine.
	// Before the first attempt, it is an estimate for one, or 0.
	events uint64
	// failed is the latest attempt that had the failure, or nil.
	failed *failedAttempt
	// measured holds the attempts that were performed while the timeline was the best one.
	measured measurement
}

// estimate returns the probable rate, which is positive.
func (c *contender) estimate() float64 {
	return (float64(c.rate.Failures) + hopedRate) / (float64(c.rate.Attempts) + 1)
}

// cost returns the mean cost of an attempt, which is positive.
func (c *contender) cost() float64 {
	return startEvents + float64(c.events)/float64(max(1, c.rate.Attempts))
}

// answerCost returns the probable cost of a measurement and of the answer "fixed".
func (c *contender) answerCost() float64 {
	return answerFailures / min(c.estimate(), perfectRate) * c.cost()
}

// byAnswerCost compares two contenders by their answerCost.
func byAnswerCost(a, b *contender) int { return cmp.Compare(a.answerCost(), b.answerCost()) }

// A maker makes the case of one failure.
type maker struct {
	Tester
	failure FailureID
	// best is the best timeline so far.
	best *contender
	// first is the shrunk run, once it has been observed. Only its timing is known until an attempt fails.
	first *failedAttempt
	// pool holds the timelines of the search in the order of their proposal, and proposed their fingerprints.
	pool     []*contender
	proposed map[uint64]bool
	// whole is the contender of the run that was not shrunk, or nil if that is the first one.
	whole *contender
	// staked is the cost of the attempts since the best timeline was chosen, in events.
	staked float64

	// budget is the total cost of the attempts after which no more are made; see Summary.Cost.
	budget time.Duration
	// spent is the cost of the attempts so far.
	spent time.Duration
	// timedOut is set if the budget has prevented an attempt.
	timedOut bool
	// attempts counts the attempts, and numbers them.
	attempts uint64
	// failures counts those that have had the failure.
	failures int
	// err is the first error of a run. No runs follow it.
	err error
}

// Unmeasured returns a case without a rate, which can only show that a failure remains. The
// arguments are those of Make. It returns an error if the plan of small is invalid.
func Unmeasured(original, small *runs.Summary) (c *Case, err error) {
	c = &Case{
		Headline: small.Headline,
		Failure:  IDOf(small),
		Check:    checkOf(small, IDOf(small)),
		Recorded: []Recorded{RecordOf(original)},
		Terms:    original.Build.Terms,
		Search:   searchFor(original, small),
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
		c.Timeline = Timeline{Config: small.Config.WithoutFiles()}
		return c, nil
	}
	c.Timeline, err = timelineOf(small)
	return c, err
}

// Make returns the case of a failure, and the cost of making it. small is the result of shrinking
// original, or original itself. The rate of the case may be 0. The caller must set its Program.
func (t Tester) Make(
	ctx context.Context, original, small *runs.Summary, budget time.Duration,
) (_ *Case, spent time.Duration, err error) {
	defer runs.RecoverInternal(&err)
	m := &maker{Tester: t, failure: IDOf(small), budget: budget, proposed: map[uint64]bool{}}
	c, err := Unmeasured(original, small)
	if err != nil {
		return nil, 0, err
	}
	m.best = &contender{Timeline: c.Timeline}
	if !c.Wall && !small.Indivisible {
		starts, err := startingTimelines(original, small)
		if err != nil {
			return nil, 0, err
		}
		m.search(ctx, original, small, starts)
	}

	m.measure(ctx, c)
	if m.err == nil {
		m.err = ctx.Err()
	}
	return c, m.spent, m.err
}

// MeasureWhole returns a case of one of a run's failures whose timeline is the whole run.
func (t Tester) MeasureWhole(
	ctx context.Context, s *runs.Summary, f known.Failure, budget time.Duration,
) (*Case, error) {
	plan, err := nemesis.ParsePlan(s.Schedule)
	if err != nil {
		return nil, err
	}
	c := &Case{Failure: FailureID{Symptom: f.Symptom}, Search: searchFor(s, s)}
	m := &maker{Tester: t, failure: c.Failure, budget: budget}
	m.best = &contender{Timeline: Timeline{Config: s.Config.WithoutFiles(), Plan: plan}}
	m.measure(ctx, c)
	return c, m.err
}

// mayContinue reports whether less than the given part of the budget has been spent.
func (m *maker) mayContinue(ctx context.Context, share float64) bool {
	isSpent := float64(m.spent) >= share*float64(m.budget)
	m.timedOut = m.timedOut || isSpent
	return !isSpent && m.err == nil && ctx.Err() == nil
}

// maySearch reports whether the search has some of its budget left, and would probably save more than
// it costs.
func (m *maker) maySearch(ctx context.Context) bool {
	if m.failures == 0 {
		return m.mayContinue(ctx, 1) && m.attempts < searchAttemptsMax
	}
	saving := m.best.answerCost() - answerFailures/perfectRate*m.best.cost()
	stake := m.staked + 2*attemptsPerBatch*m.best.cost() // hardly any gain takes fewer attempts
	isGoodEnough := m.best.rate.Failures > 0 && stake >= stakeShare*saving
	return !isGoodEnough && m.mayContinue(ctx, searchShare) && m.attempts < searchAttemptsMax
}

// search improves m.best, which is the first of the starting timelines.
func (m *maker) search(ctx context.Context, original, small *runs.Summary, starts []Timeline) {
	m.pool = []*contender{m.best}
	m.proposed[m.best.Run().Fingerprint()] = true
	for range 2 { // most timelines need no search
		m.extend(ctx, m.best, true /* observe */)
	}
	m.propose(starts)
	if last := m.pool[len(m.pool)-1]; last != m.best && small != original {
		m.whole = last
		m.whole.events = shrink.EventsUntilFailure(original)
	}
	for round := 0; m.maySearch(ctx); {
		next := m.mostPromising()
		if m.isWholeDue() {
			next = m.whole
		} else if round < roundsMax && m.isExplored(next, round) {
			m.propose(m.proposals(ctx, round, small))
			round++
			continue
		}
		if m.challenge(ctx, next) {
			round = 0
		}
	}
	if failed := xslices.Filter(m.pool, hasFailed); !hasFailed(m.best) && len(failed) > 0 {
		m.best = slices.MinFunc(failed, byAnswerCost)
	}
}

// mostPromising returns the contender with the cheapest answer, if its estimate holds. One without
// attempts is assumed to cost at least as much as the best one.
func (m *maker) mostPromising() *contender {
	hope := func(c *contender) float64 {
		if c.rate.Attempts == 0 {
			return answerFailures / hopedRate * max(c.cost(), m.best.cost())
		}
		return c.answerCost()
	}
	return slices.MinFunc(m.pool, func(a, b *contender) int { return cmp.Compare(hope(a), hope(b)) })
}

// isWholeDue reports whether the whole run should get the next attempts. It gets half of the work until
// an attempt has failed, because all guesses may be in vain if the shrunk run has only been lucky.
func (m *maker) isWholeDue() bool {
	if m.failures > 0 || !slices.Contains(m.pool, m.whole) {
		return false
	}
	return float64(m.whole.rate.Attempts+attemptsPerBatch)*m.whole.cost() <= m.staked/2
}

// isExplored reports whether a round of proposals is due, because even the most promising contender has
// had its chance, or is expensive. Later rounds are more patient.
func (m *maker) isExplored(next *contender, round int) bool {
	if round == 0 && next.cost() > expensiveFactor*m.best.cost() {
		return true
	}
	hasHadChance := next.rate.Attempts >= attemptsPerBatch<<(2*round)
	return hasHadChance && (next == m.best || next.estimate() < hopedRate)
}

// proposals returns the proposals of a round. small is the failed run with which the search began.
func (m *maker) proposals(ctx context.Context, round int, small *runs.Summary) (all []Timeline) {
	if m.best.failed != nil {
		all = m.best.failed.propose(round)
	}
	if m.best.estimate() < hopedRate/2 {
		if m.first == nil {
			m.first = m.observe(ctx, small)
		}
		all = append(interleave(all, m.first.proposeAnchors(round)), m.first.widened()...)
	}
	return all
}

// hasFailed reports whether an attempt of a contender has had the failure.
func hasFailed(c *contender) bool { return c.rate.Failures > 0 }

// propose adds the timelines to the pool that have not been in it.
func (m *maker) propose(timelines []Timeline) {
	for _, t := range timelines {
		if fingerprint := t.Run().Fingerprint(); !m.proposed[fingerprint] {
			m.proposed[fingerprint] = true
			m.pool = append(m.pool, &contender{Timeline: t})
		}
	}
}

// observe repeats a failed run exactly, and returns it with its events.
func (m *maker) observe(ctx context.Context, failed *runs.Summary) *failedAttempt {
	c := failed.Config.WithoutFiles()
	c.ListNodeEvents = true
	again, err := m.Runner.Run(ctx, c)
	if err == nil && m.failure.In(again) {
		m.spent += again.Cost()
		again.Schedule = failed.Schedule // a process that has died leaves none
		failed = again
	}
	timeline, _ := timelineOf(failed) // startingTimelines has parsed the plan
	return &failedAttempt{timeline: timeline, performed: timeline, summary: failed}
}

// challenge adds a batch of attempts to a contender, and reports whether it has become the best one.
func (m *maker) challenge(ctx context.Context, c *contender) bool {
	m.extend(ctx, c, true /* observe */)
	m.staked += attemptsPerBatch * c.cost()
	if c == m.best {
		return false
	}
	if runs.IsUsage(m.err) { // a proposal is a guess, whose plan the system may refuse
		m.err = nil
		m.pool = xslices.Without(m.pool, c)
		return false
	}
	if c.rate.Failures < acceptFailuresMin || gainMin*c.answerCost() > m.best.answerCost() {
		return false
	}
	m.best, m.staked = c, 0
	return true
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
	results := make([]*runs.Summary, size)
	configs := slices.Values(xslices.Map(attempts, Timeline.Run))
	m.err = m.Runner.Each(ctx, configs, func(i int, result *runs.Summary) bool {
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
func (m *maker) take(c *contender, attempt Timeline, result *runs.Summary) {
	m.spent += result.Cost()
	if result.Kind == known.KindInternal {
		m.spent += m.budget / internalErrorsMax
	}
	if c.rate.Attempts == 0 {
		c.events = 0 // the estimate is no longer needed
	}
	c.rate.Attempts++
	c.events += result.Events
	if m.failure.In(result) {
		m.failures++
		c.rate.Failures++
		c.failed = &failedAttempt{timeline: c.Timeline, performed: attempt, summary: result}
	}
	if c == m.best {
		c.measured.add(result, m.failure)
	}
}

// measurementShare returns the part of the budget that the measurement may use. A case without a failure
// would be lost, and one with a vague rate would be made again, so it gets overtime if that may help.
func (m *maker) measurementShare() float64 {
	failures := m.best.measured.Failures
	attemptsLeft := float64(measuredFailuresMin-failures) / m.best.estimate()
	cost := float64(m.spent) * (1 + attemptsLeft/float64(max(1, m.attempts)))
	isWithinReach := attemptsLeft > 0 && cost <= overtimeShare*float64(m.budget)
	if hasFailed(m.best) && (failures == 0 || isWithinReach) {
		return overtimeShare
	}
	return 1
}

// measure completes the measurement of the best timeline, and makes it that of a case.
func (m *maker) measure(ctx context.Context, c *Case) {
	measured := &m.best.measured
	if measured.Attempts == 0 && m.err == nil { // even if the budget is spent
		m.extend(ctx, m.best, false /* observe */)
	}
	for !measured.isEnough() && m.mayContinue(ctx, m.measurementShare()) {
		m.extend(ctx, m.best, false /* observe */)
	}
	c.Timeline = m.best.Timeline
	c.Settled = !m.timedOut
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
