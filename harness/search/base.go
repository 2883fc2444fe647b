package search

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
)

// With -base, a failure does not count if another revision has it too. That excuse needs evidence for each
// failure of a run by itself: a run of the base that has had it. A failure stays new in case of doubt or an
// error, and if the change has made it far more frequent.

// baseComparisonsMax is the number of failures with one name that each need their own run on the base. A
// new bug may have the symptom of an old one, so one comparison is too few. If the base has all of those
// failures, only the seeds of the later ones are tried there, as long as they follow the same kinds of faults.
const baseComparisonsMax = 3

// baseComparison is the state of the comparison of a search with the base.
type baseComparison struct {
	// runs counts the runs of the build under test.
	runs int
	// failures is keyed by known.Failure.Name.
	failures map[string]*baseRecord
	// samples holds the runs whose rates of events are compared.
	samples []rateSample
	// notes describes the result of that.
	notes []string
}

// baseRecord is the history of one kind of failure.
type baseRecord struct {
	// confirmations counts the latest consecutive comparisons in which a run of the base had the failure.
	confirmations int
	// causes lists the kinds of faults that have taken effect in all runs of the base that answered a
	// comparison. It is nil until there is such a run.
	causes []string
	// occurrences counts the runs of the build under test that had it.
	occurrences int
	// onSameSeeds is its rate on the base, with the seeds of those runs. It is zero in real time.
	onSameSeeds cases.Rate
}

// addWitness adds a run of the base that has had the failure.
func (r *baseRecord) addWitness(s *harness.Summary) {
	faults := faultKinds(s)
	if r.causes == nil {
		r.causes = faults
	}
	r.causes = slices.DeleteFunc(r.causes, func(kind string) bool { return !slices.Contains(faults, kind) })
}

// faultKinds returns the kinds of the faults that have taken effect in a run. The result is not nil.
func faultKinds(s *harness.Summary) []string {
	kinds := []string{}
	for _, f := range s.Faults {
		if f.HasSource() && f.TookEffect {
			kinds = append(kinds, f.Variant)
		}
	}
	return kinds
}

// compareWithBase gives those failures of a run the status StatusOnBase that the revision of -base has too.
func (s *search) compareWithBase(ctx context.Context, sum *harness.Summary) {
	s.comparison.runs++
	if s.Base == nil || !sum.HasNewFailure() {
		return
	}
	twin, err := s.onBase().verifier().runSeedOf(ctx, sum, "" /* out */)
	if err != nil {
		s.Console.Line("%s: it counts as new, because of an error on %s: %v", sum.Title(), s.BaseRevision, err)
		return
	}
	q := &baseQuestion{search: s, sum: sum, twin: twin}
	failures := slices.Clone(sum.Failures)
	for i, f := range failures {
		switch {
		case f.Status != known.StatusNew:
		case q.isOnBase(ctx, f, i == 0):
			failures[i].Status = known.StatusOnBase
			failures[i].Suggested = nil
		case i == 0:
			return // the run is new, whatever its other failures
		}
	}
	sum.Failures = failures
	if sum.RunDir == "" {
		return
	}
	if err := harness.WriteSummary(sum.RunDir, sum); err != nil {
		s.Console.Line("ordeal: %v", err)
	}
}

// baseQuestion compares the failures of one run with the base.
type baseQuestion struct {
	*search
	// sum is the run.
	sum *harness.Summary
	// twin is the run of the base with the same seed, or nil if there can be none.
	twin *harness.Summary
	// witnesses lists the other runs of the base that had one of the failures.
	witnesses []*harness.Summary
}

// isOnBase reports whether the base has a failure of the run, and prints the reason unless earlier answers
// suffice. isMain is set for the failure that shrinking preserves.
func (q *baseQuestion) isOnBase(ctx context.Context, f known.Failure, isMain bool) bool {
	record := q.count(f)
	rate := cases.Rate{Failures: record.occurrences, Attempts: q.comparison.runs}
	if rate.Exceeds(record.onSameSeeds) {
		q.Console.Line("%s: it counts as new, because %d of %d runs had it, but only %d of their seeds do on %s",
			f.Name, rate.Failures, rate.Attempts, record.onSameSeeds.Failures, q.BaseRevision)
		return false
	}
	faults := faultKinds(q.sum)
	isAbsent := func(kind string) bool { return !slices.Contains(faults, kind) }
	if record.confirmations >= baseComparisonsMax && !slices.ContainsFunc(record.causes, isAbsent) {
		return true
	}

	q.Console.Line("looking for the failure of %s (%s) in %s", q.sum.Title(), f.Name, q.BaseRevision)
	a, err := q.find(ctx, f, isMain)
	switch {
	case err != nil:
		q.Console.Line("%s: it counts as new, because the comparison did not finish: %v", f.Name, err)
	case a.Outcome == cases.Fixed:
		q.Console.Line("%s: it is new: %s has passed %s", f.Name, q.BaseRevision, a.DescribePasses())
	case a.Outcome == cases.CannotTell:
		q.Console.Line("%s", paragraph(f.Name+": it counts as new, because "+a.Reason))
	default:
		q.Console.Line("%s: it is not new: %s", f.Name, a.Reason)
		record.confirmations++
		record.addWitness(a.Run)
		return true
	}
	record.confirmations = 0
	return false
}

// count adds a failure of the run to its record, which it returns.
func (q *baseQuestion) count(f known.Failure) *baseRecord {
	record := cmp.Or(q.comparison.failures[f.Name], new(baseRecord))
	q.comparison.failures[f.Name] = record
	record.occurrences++
	if q.twin != nil {
		record.onSameSeeds.Attempts++
		if hasFailure(q.twin, f) {
			record.onSameSeeds.Failures++
		}
	}
	return record
}

// hasFailure reports whether a run has a new failure with the name of f. Liveness failures count as alike,
// because it varies which check detects one first.
func hasFailure(s *harness.Summary, f known.Failure) bool {
	return s != nil && s.Verdict == checker.FAIL && slices.ContainsFunc(s.Failures, func(other known.Failure) bool {
		return other.Status == known.StatusNew && (other.Name == f.Name || (other.Follows && f.Follows))
	})
}

// find looks for a run of the base that has a failure: first among those that it has performed already, and
// then among the attempts of a case.
func (q *baseQuestion) find(ctx context.Context, f known.Failure, isMain bool) (cases.Answer, error) {
	if hasFailure(q.twin, f) {
		return stillFails(q.twin, "the recorded seed had the same failure"), nil
	}
	if s := xslices.Find(q.witnesses, func(s *harness.Summary) bool { return hasFailure(s, f) }); s != nil {
		return stillFails(s, "an earlier attempt had this failure too"), nil
	}

	budget := cmp.Or(q.ShrinkBudget, DefaultShrink)
	var c *cases.Case
	var err error
	if isMain {
		c, err = q.caseOfMain(ctx, budget)
	} else {
		c, err = q.verifier().tester().MeasureWhole(ctx, q.sum, f, budget)
	}
	if err != nil {
		return cases.Answer{}, err
	}
	c.Options = q.verifier().caseOptions(c.Options)
	// The twin has already had the original load on the base, so the recorded runs are not repeated. Both
	// revisions are tested in the same way, so their terms are not compared.
	c.Recorded = nil
	c.Terms = nil
	a, err := q.onBase().verifier().ask(ctx, c, "" /* out */)
	if err != nil || a.Outcome != cases.StillFails {
		return a, err
	}
	q.witnesses = append(q.witnesses, a.Run)
	if !hasFailure(a.Run, f) { // a case knows only the symptom
		return cannotTell("an attempt failed only in a similar way: %s", a.Run.Cause().Name), nil
	}
	return a, nil
}

// stillFails returns the answer for a run that has had the failure.
func stillFails(s *harness.Summary, reason string) cases.Answer {
	return cases.Answer{Outcome: cases.StillFails, Reason: reason, Run: s}
}

// caseOfMain returns the case of the run's main failure. Unless the run has one, it shrinks the run within
// the budget, and makes one.
func (q *baseQuestion) caseOfMain(ctx context.Context, budget time.Duration) (*cases.Case, error) {
	if path := filepath.Join(q.sum.RunDir, harness.CaseFile); q.sum.RunDir != "" && exists(path) {
		return cases.Read(path)
	}
	small, err := q.Shrink(ctx, q.sum, budget)
	if err != nil {
		return nil, err
	}
	// A case that seldom fails would blame the change for an old bug, so it gets a generous budget.
	return q.verifier().makeAndSaveCase(ctx, q.sum, small, max(budget, lateCaseBudget))
}

// onBase returns a searcher that performs its runs on the base.
func (s *search) onBase() *Searcher {
	base := s.withExecutor(s.Base, s.Subject)
	base.Options = s.verifier().caseOptions(s.Options)
	return base
}

// A change can double the heartbeats, or keep a mechanism from ever running, without violating anything. With
// -base, a search therefore repeats its first runs on the base, and compares the numbers of all kinds of events
// and messages. A seed has the same settings and faults in both builds, but its timing differs. A kind is thus
// reported only if nearly all pairs of runs differ in the same direction (the sign test).

const (
	// ratePairsMin is the smallest number of pairs that can reach chanceMax.
	ratePairsMin = 10
	// Further runs are compared until there are ratePairsMax, or until they have cost rateBudget.
	ratePairsMax = 50
	rateBudget   = time.Minute
	// chanceMax bounds the probability that an unchanged kind rises as consistently as a reported one, and
	// that it falls so.
	chanceMax = 0.001
	// rateFactorMin is the smallest factor that is reported. It is below 2, so that noise does not hide a rate
	// that has doubled or halved.
	rateFactorMin = 1.6
)

// rateSample describes a run that has passed.
type rateSample struct {
	config harness.Config
	// counts is the result of Summary.EventCounts.
	counts map[string]uint64
	cost   time.Duration
}

// sampleRates keeps a run for compareRates, if that needs more.
func (s *search) sampleRates(sum *harness.Summary) {
	samples := s.comparison.samples
	cost := xslices.Sum(samples, func(r rateSample) time.Duration { return r.cost })
	isEnough := len(samples) == ratePairsMax || (len(samples) >= ratePairsMin && cost >= rateBudget)
	if s.Base != nil && sum.Verdict == checker.OK && !isEnough {
		sample := rateSample{config: sum.Config.WithoutFiles(), counts: sum.EventCounts(), cost: sum.Cost()}
		s.comparison.samples = append(samples, sample)
	}
}

// compareRates repeats the sampled runs on the base, and returns the notes about the comparison.
func (s *search) compareRates(ctx context.Context) (notes []string) {
	samples := s.comparison.samples
	skipped := "rates of events were not compared with " + s.BaseRevision
	switch {
	case s.Base == nil || ctx.Err() != nil:
		return nil
	case s.Wall:
		return []string{skipped + ": that needs simulated runs"}
	case len(samples) < ratePairsMin:
		return []string{fmt.Sprintf("%s: that needs %d runs that are OK", skipped, ratePairsMin)}
	}

	base := s.onBase()
	configs := xslices.Map(samples, func(r rateSample) harness.Config {
		c := r.config
		c.Options = s.verifier().caseOptions(c.Options)
		c.Subject = base.Subject
		return c
	})
	var pairs []countPair
	err := base.Runner().Each(ctx, slices.Values(configs), func(i int, twin *harness.Summary) bool {
		if twin.Verdict == checker.OK {
			pairs = append(pairs, countPair{before: twin.EventCounts(), after: samples[i].counts})
		}
		s.Console.Status(fmt.Sprintf("comparing rates with %s: %d of %d runs",
			s.BaseRevision, len(pairs), len(configs)))
		return true
	})
	switch err := cmp.Or(err, ctx.Err()); {
	case err != nil:
		return []string{fmt.Sprintf("%s: %v", skipped, err)}
	case len(pairs) < ratePairsMin:
		return []string{fmt.Sprintf("%s: only %d of %d runs were OK there", skipped, len(pairs), len(configs))}
	}
	return describeDrifts(pairs, s.BaseRevision)
}

// countPair holds the counts of one seed on the base and on the build under test.
type countPair struct{ before, after map[string]uint64 }

// describeDrifts returns a line about the comparison, followed by one for each kind whose rate has changed.
func describeDrifts(pairs []countPair, revision string) []string {
	kinds := map[string]uint64{}
	for _, p := range pairs {
		maps.Copy(kinds, p.before)
		maps.Copy(kinds, p.after)
	}
	var drifts []string
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		if drift := describeDrift(pairs, kind); drift != "" {
			drifts = append(drifts, "rate of "+kind+": "+drift)
		}
	}
	summary := fmt.Sprintf("compared with %s in %d runs, the rates of %d of %s of events and messages have changed",
		revision, len(pairs), len(drifts), plural(len(kinds), "kind"))
	return append([]string{summary}, drifts...)
}

// describeDrift returns a phrase such as "2.0x, from 812 to 1630 per run", or "" if the rate of the kind has not
// clearly changed.
func describeDrift(pairs []countPair, kind string) string {
	var before, after float64
	var factors []float64 // of the pairs that differ
	for _, p := range pairs {
		before += float64(p.before[kind]) / float64(len(pairs))
		after += float64(p.after[kind]) / float64(len(pairs))
		if p.before[kind] != p.after[kind] {
			factors = append(factors, float64(p.after[kind])/float64(p.before[kind]))
		}
	}
	rises := xslices.Count(factors, func(f float64) bool { return f > 1 })
	if tailOfCoinTosses(len(factors), max(rises, len(factors)-rises)) > chanceMax {
		return ""
	}
	// One long run can dominate the means, and a few rare events the typical factor.
	slices.Sort(factors)
	typical := factors[len(factors)/2]
	isLarge := func(factor float64) bool { return factor >= rateFactorMin || factor <= 1/rateFactorMin }
	switch {
	case after == 0:
		return fmt.Sprintf("dropped to zero, from %s per run", formatMean(before))
	case before == 0:
		return fmt.Sprintf("rose from zero to %s per run", formatMean(after))
	case isLarge(after / before):
		return fmt.Sprintf("%.2gx, from %s to %s per run", after/before, formatMean(before), formatMean(after))
	case isLarge(typical) && typical > 0 && !math.IsInf(typical, 0):
		return fmt.Sprintf("%.2gx in a typical run; the mean went from %s to %s",
			typical, formatMean(before), formatMean(after))
	}
	return ""
}

// formatMean formats a mean count, with one decimal if it is small.
func formatMean(mean float64) string {
	if mean < 100 {
		return fmt.Sprintf("%.1f", mean)
	}
	return fmt.Sprintf("%.0f", mean)
}

// tailOfCoinTosses returns the probability that n tosses of a fair coin have at least k heads.
func tailOfCoinTosses(n, k int) (tail float64) {
	term := math.Pow(0.5, float64(n)) // the probability of i heads
	for i := n; i >= k; i-- {
		tail += term
		term *= float64(i) / float64(n-i+1)
	}
	return tail
}
