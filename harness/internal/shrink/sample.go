package shrink

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"

	"ordeal/harness/runs"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

// A large run is expensive, and fails again only with some luck after any change. Going through its
// parts in order would spend the budget on small gains. The search therefore first samples bold,
// random reductions. Several strategies take turns, and each gets its share of the work. Work is
// measured in simulated events, which do not depend on the machine.

const (
	// missesMax is the number of consecutive turns without a gain that ends the sampling.
	missesMax = 400
	// A batch has one more candidate for every missesPerCandidate of those, up to batchMax.
	missesPerCandidate = 24
	batchMax           = 4
	// debtRunsMax bounds the debts after a gain, in runs like the new best one.
	debtRunsMax = 8
	// creditRuns is the number of such runs that each thinning strategy then gets before the others.
	creditRuns = 4
	// A run may owe its failure to luck, and survive no change. After restartMisses turns without a
	// gain, the sampling continues from another, which may be up to reserveCostMax times as expensive.
	restartMisses  = 50
	reserveCostMax = 5
	// A strategy keeps its turn if it has multiplied the weight of the best run by at most clearGain.
	clearGain = 0.85
)

// A proposer returns candidates for a run, the boldest first. It may choose at random.
type proposer func(failedRun, *rand.Rand) []candidate

// A strategy is one way to sample candidates.
type strategy struct {
	// share is the strategy's weight in the division of the work.
	share   float64
	propose proposer
	// thins is set if the candidates only lack parts of the best run.
	thins bool
	// next is the index of the next candidate, modulo their number. It stays the same after a gain.
	next int
	// debt is the work without a clear gain, divided by the share. The least debt has the next turn.
	debt float64
}

// strategies returns the strategies in the order of their first turns.
func (s *shrinker) strategies() []*strategy {
	// Some repeat much of the large run, and others are mere guesses, so they begin with a debt.
	run := float64(s.best.size.events)
	return []*strategy{
		{share: 2, propose: s.inSmallWorld(failedRun.withLatestFaults)},
		{share: 2, propose: s.inSmallWorld(failedRun.withLatestStep)},
		{share: 3, propose: s.inSmallWorld(s.withLatestChanges)},
		{share: 2, debt: run, thins: true, propose: failedRun.withThinnerPlan},
		{share: 2, debt: 2 * run, thins: true, propose: failedRun.withThinnerLoad},
		{share: 0.5, debt: 3 * run, propose: failedRun.withLessTime},
		{share: 1, debt: 2 * run, propose: s.inSmallWorld(failedRun.withNewCalls)},
		{share: 1.5, debt: run, propose: s.inSmallWorld(s.withNewFaults)},
	}
}

// sample adopts random reductions until the best run is small, or the gains stop. It does nothing
// for runs that count no events, such as those in real time.
func (s *shrinker) sample(ctx context.Context) {
	s.sampling = true
	defer func() { s.sampling = false }()
	if s.needsSampling() {
		s.adoptFirst(ctx, s.best.cutAtFirst(s.best.summary.MainFailure().Symptom))
	}
	all := s.strategies()
	smallest := s.best
	for misses := 0; misses < missesMax && s.needsSampling() && s.mayContinue(ctx); {
		st := slices.MinFunc(all, func(a, b *strategy) int { return cmp.Compare(a.debt, b.debt) })
		before := s.best.size
		work := s.takeTurn(ctx, st, misses)
		if misses++; s.best.size != before {
			misses = 0
		}
		if s.best.size.isBetterThan(smallest.size) {
			smallest = s.best
		}
		switch {
		case s.best.size.weight() <= clearGain*before.weight():
			forgive(all, st, s.best.size.events)
		case misses >= restartMisses && len(s.reserves) > 0:
			s.best, s.reserves = s.reserves[0], s.reserves[1:]
			misses = 0
			forgive(all, st, s.best.size.events)
		default:
			st.debt += float64(work) / st.share
		}
	}
	s.best = smallest
}

// forgive limits the debts after the strategy latest has replaced the best run with one that has the
// given number of events. That run is likely to have needless parts, so the thinning comes first.
func forgive(all []*strategy, latest *strategy, events uint64) {
	least := latest.debt
	for _, st := range all {
		st.debt = min(st.debt-least, float64(debtRunsMax*events))
		if st.thins {
			st.debt = -creditRuns * float64(events) / st.share
		}
		if !latest.thins {
			st.next = 0
		}
	}
}

// keptRunsMax bounds shrinker.leads and shrinker.reserves.
const keptRunsMax = 6

// keepSmallest adds a run to a list, and returns the smallest ones in ascending order.
func keepSmallest(runs []failedRun, r failedRun) []failedRun {
	runs = append(runs, r)
	slices.SortStableFunc(runs, func(a, b failedRun) int { return cmp.Compare(a.size.weight(), b.size.weight()) })
	return runs[:min(len(runs), keptRunsMax)]
}

// reserve keeps a run with the wanted failure for a restart, unless it has the random choices of the
// best run or is much more expensive.
func (s *shrinker) reserve(r failedRun) {
	isDifferent := r.SecondSeed != s.best.SecondSeed && r.Schedule != s.best.Schedule
	if isDifferent && r.size.events <= reserveCostMax*s.best.size.events {
		s.reserves = keepSmallest(s.reserves, r)
	}
}

// takeTurn attempts the next candidates of a strategy, and returns the work for which it is charged.
func (s *shrinker) takeTurn(ctx context.Context, st *strategy, misses int) (events uint64) {
	before := s.events
	batch := st.draw(min(1+misses/missesPerCandidate, batchMax), s.best, s.rng)
	if adopted := s.attemptAll(ctx, batch); adopted != noCandidate {
		st.next += adopted
	} else {
		st.next += len(batch)
	}
	if runs.IsUsage(s.err) {
		s.err = nil // a small world may lack what its faults need; any other cause recurs in the rounds
	}
	s.adoptFirst(ctx, s.masked)
	s.masked = nil
	return cmp.Or(s.events-before, s.best.size.events)
}

// needsSampling reports whether the best run is a large, simulated one.
func (s *shrinker) needsSampling() bool {
	return !s.best.Wall && s.best.size.events > 0 && !s.best.size.isSmall()
}

// draw returns the strategy's next candidates, at most count.
func (st *strategy) draw(count int, best failedRun, rng *rand.Rand) (batch []candidate) {
	for i := range count {
		if all := st.propose(best, rng); len(all) > 0 {
			batch = append(batch, all[(st.next+i)%len(all)])
		}
	}
	return batch
}

// keptShares lists the shares of the parts that a thinner run keeps.
var keptShares = []float64{0.05, 0.25, 0.5, 0.7, 0.85}

// thinnedChunksMax bounds the number of chunks of which a thinner run lacks only one.
const thinnedChunksMax = 14

// thinned returns runs that keep growing shares of some parts, and all essential ones. Of few parts, it
// then removes one small chunk at a time.
func (r failedRun) thinned(parts []part, rng *rand.Rand) (all []candidate) {
	idle := xslices.Filter(parts, func(p part) bool { return p.idle && !p.essential })
	parts = xslices.Filter(parts, func(p part) bool { return !p.idle && !p.essential })
	ranked := shuffled(parts, rng)
	counts := xslices.Map(keptShares, func(share float64) int { return int(share * float64(len(parts))) })
	for _, kept := range slices.Compact(counts) {
		if kept+1 < len(parts) {
			all = append(all, r.without(slices.Concat(idle, ranked[kept:])))
		}
	}
	if len(parts) <= 2*fewParts {
		for chunk := range slices.Chunk(parts, 1+len(parts)/thinnedChunksMax) {
			all = append(all, r.without(slices.Concat(idle, chunk)))
		}
	}
	return all
}

// noiseLevels lists standard deviations for the logarithm of a part's suspicion. The largest lets the
// search recover from a wrong estimate.
var noiseLevels = []float64{0.5, 1.5, 4}

// shuffled returns the parts in a random order, in which the suspicious ones tend to come first.
func shuffled(parts []part, rng *rand.Rand) []part {
	parts = slices.Clone(parts)
	noise := xrand.Pick(rng, noiseLevels...)
	for i := range parts {
		parts[i].suspicion *= math.Exp(noise * rng.NormFloat64())
	}
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(b.suspicion, a.suspicion) })
	return parts
}

// withThinnerPlan returns runs with fewer parts of one kind other than calls.
func (r failedRun) withThinnerPlan(rng *rand.Rand) []candidate {
	kinds := []partKind{stepPart, faultPart, actionPart}
	for _, i := range rng.Perm(len(kinds)) {
		if kinds[i] == faultPart && r.size.faults <= 1 {
			continue
		}
		if all := r.thinned(r.parts[kinds[i]], rng); len(all) > 0 {
			return all
		}
	}
	return nil
}

// withThinnerLoad returns runs with fewer calls.
func (r failedRun) withThinnerLoad(rng *rand.Rand) []candidate {
	calls := r.parts[callPart]
	if len(calls) == 0 {
		return r.withoutProbes()
	}
	if r.size.operations <= smallOperations/2 {
		return nil
	}
	isRead := func(p part) bool {
		return !p.essential && !p.inFlight && r.summary.Script.Lines[p.call-1].Result.Inert
	}
	isSetup := func(p part) bool { return !p.essential && r.isSetup(p) }
	return slices.Concat(
		r.withInvolvedGroups(byWorkload, byKey),
		r.withoutManyCalls(xslices.Filter(calls, isSetup)),
		r.thinned(calls, rng),
		r.withoutManyCalls(xslices.Filter(calls, isRead)),
		r.withHalfOfGroups(xrand.Pick(rng, byKey, byClient)),
		r.withoutProbes(),
	)
}

// withLessTime returns runs that reach their failure sooner.
func (r failedRun) withLessTime(*rand.Rand) []candidate {
	return slices.Concat(r.shorterWindows(), r.withShorterPauses())
}
