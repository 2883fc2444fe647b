package search

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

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

// sampleRates keeps a run for compareRates, if that needs more.
func (s *search) sampleRates(sum *runs.Summary) {
	samples := s.rateSamples
	cost := xslices.Sum(samples, (*runs.Summary).Cost)
	isEnough := len(samples) == ratePairsMax || (len(samples) >= ratePairsMin && cost >= rateBudget)
	if s.Base != nil && sum.Verdict == checker.OK && !isEnough {
		s.rateSamples = append(samples, sum)
	}
}

// compareRates repeats the sampled runs on the base, and returns the notes about the comparison.
func (s *search) compareRates(ctx context.Context) (notes []string) {
	samples := s.rateSamples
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
	configs := xslices.Map(samples, func(sample *runs.Summary) runs.Config {
		c := sample.Config.WithoutFiles()
		c.Options = s.verifier().caseOptions(c.Options)
		c.Subject = base.Subject
		return c
	})
	var pairs []countPair
	err := base.Runner().Each(ctx, slices.Values(configs), func(i int, twin *runs.Summary) bool {
		if twin.Verdict == checker.OK {
			pairs = append(pairs, countPair{before: twin.EventCounts(), after: samples[i].EventCounts()})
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
		revision, len(pairs), len(drifts), phrase.Plural(len(kinds), "kind"))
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
