package shrink

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

const (
	// readableLength is the number of faults, actions and requests up to which a run is small enough
	// to read.
	readableLength = 15
	// lengthPerRound makes the search persist with a large run. It ends after one round without a gain,
	// and one more for every lengthPerRound of its length.
	lengthPerRound = 4
	// fruitlessRoundsMax bounds that number of rounds.
	fruitlessRoundsMax = 8
	// fewParts is the number of parts of a kind up to which each is removed by itself.
	fewParts = 32
	// chunksPerRound bounds the number of chunks into which more parts are divided. Each round
	// without a gain adds as many.
	chunksPerRound = 8
	// A run that is already small gets one further attempt for each budgetPerPolish of the budget, and
	// half as many to simplify it. An attempt with more than eventsPerPolish events counts as several.
	budgetPerPolish = 1200 * time.Millisecond
	eventsPerPolish = 6000
	// An attempt with simulated processes, whose events are far more expensive, counts as processPolishCost.
	processPolishCost = 2
)

// A shrinker minimizes a failing run of any system.
type shrinker struct {
	Options
	Effort
	// best is the smallest failing run so far.
	best failedRun
	// original is the run with which the search has begun.
	original failedRun
	// leads holds failed attempts from which small worlds can be derived; see noteLead.
	leads []failedRun
	// reserves holds larger runs with the same failure, from which the sampling can restart.
	reserves []failedRun
	// masked holds the cuts that may show the failure, of attempts in which a later one has outranked it.
	masked []candidate
	// shown is the size in the status.
	shown size
	// rng makes the random choices. It depends only on the original run.
	rng *rand.Rand
	// sampling is set while sample runs.
	sampling bool
	// polishLeft is the number of attempts that remain for a small run.
	polishLeft float64
	// lag is the time for which a run must continue after its failure, for the checks to recognize it.
	lag time.Duration
	// round counts the rounds that have ended.
	round int
	// fruitlessRounds counts the latest rounds that have gained nothing.
	fruitlessRounds int

	// growthAllowed is the length by which a candidate may exceed the best run.
	growthAllowed int
	// irreplaceable holds the number of messages of each fault that single messages could not replace.
	irreplaceable map[randomFault]int

	// spent is the cost of the attempts so far.
	spent time.Duration
	// events is the sum of their Summary.Events.
	events uint64
	// overhead is the time that a run in real time takes in addition to its fault phase.
	overhead time.Duration
	// repetitions counts the attempts of each candidate, by its fingerprint.
	repetitions map[uint64]uint64

	// err is the first error of a run. No runs follow it.
	err error
}

// shrink improves s.best until it finds no further reduction, the budget is spent or ctx ends.
func (s *shrinker) shrink(ctx context.Context) {
	s.polishLeft = float64(s.Budget) / float64(budgetPerPolish)
	simplifyLeft := s.polishLeft / 2
	s.sampleAndCut(ctx)

	simplified := false
	for ; s.mayContinue(ctx) && s.fruitlessRounds < s.patience(); s.round++ {
		before := s.best
		s.performRound(ctx)
		// Simpler settings may make the failure rarer, so they wait until removal stalls.
		if !simplified && (!s.best.isSmallerThan(before) || s.polishLeft <= 0) {
			s.polishLeft += simplifyLeft
			s.simplify(ctx)
			simplified = true
		}
		s.fruitlessRounds++
		if s.best.isSmallerThan(before) {
			s.fruitlessRounds = 0
			s.sample(ctx)
		}
	}

	// Faults and steps that did nothing would only puzzle the reader of the plan.
	s.adoptFirstAtAnyCost(ctx, s.best.withoutIdleParts())
	if s.best.actsAfterFailure() {
		s.sampleAndCut(ctx)
	}
}

// sampleAndCut calls sample and cut. If the failure turns out to need later responses, those count toward
// the size, so it begins again.
func (s *shrinker) sampleAndCut(ctx context.Context) {
	for {
		lag := s.lag
		s.sample(ctx)
		s.cut(ctx)
		if s.lag <= lag || !s.needsSampling() {
			return
		}
		s.reserves = nil // their sizes omit those responses
	}
}

// cut ends the best run after its failure. If the earliest cut hides the failure, all later candidates
// continue for as long as the cut that shows it, or else to their end.
func (s *shrinker) cut(ctx context.Context) {
	cuts := s.best.cuts()
	switch adopted := s.adoptFirstAtAnyCost(ctx, cuts); {
	case len(cuts) == 0 || adopted == 0:
		return
	case adopted == noCandidate:
		s.lag = runs.DurationMax
	default:
		s.lag = cutDelays[adopted]
	}
	s.best, _ = newFailedRun(s.best.summary, s.lag) // its plan has been parsed before
}

// patience returns the number of consecutive rounds without a gain that end the search.
func (s *shrinker) patience() int {
	if s.best.Wall {
		return 1 // each round repeats its candidates anyway
	}
	return min(1+s.best.length/lengthPerRound, fruitlessRoundsMax)
}

// performRound performs one round. The clients' calls account for most of the cost of a run, so it
// begins with the candidates that have few calls.
func (s *shrinker) performRound(ctx context.Context) {
	s.removeLoad(ctx)
	s.adoptFirst(ctx, s.best.failingStepAlone(s.round))
	s.adoptFirst(ctx, s.best.withoutUnrelatedParts())
	if s.best.Script == nil {
		s.adoptFirst(ctx, s.best.withLikeliest(callPart, fewParts))
	}
	s.adoptFirst(ctx, s.best.withPackedFaults())
	s.adoptWhilePossible(ctx, failedRun.shorterWindows)

	s.removeParts(ctx, stepPart)
	s.removeParts(ctx, faultPart)
	s.replaceRandomFaults(ctx)
	s.removeParts(ctx, actionPart)
	s.adoptWhilePossible(ctx, failedRun.withFewerClients)
	s.removeParts(ctx, callPart)
	s.adoptFirst(ctx, s.best.withShorterPauses())
}

// removeParts removes parts of one kind. It first keeps only the likeliest ones. It then removes one
// chunk after another, the least likely first, and halves the size of the chunks.
func (s *shrinker) removeParts(ctx context.Context, kind partKind) {
	s.adoptFirst(ctx, s.best.withLikeliest(kind, len(s.best.parts[kind])))

	chunksMax := chunksPerRound * (1 + s.fruitlessRounds)
	for size := len(s.best.parts[kind]); size > 0 && s.mayContinue(ctx); {
		left := len(s.best.parts[kind])
		size = max(1, (min(size, left)+1)/2)
		if left > fewParts && left > size*chunksMax {
			return
		}
		s.removeChunks(ctx, kind, size)
		if size == 1 {
			return
		}
	}
}

// removeChunks tries once to remove each chunk of the given size.
func (s *shrinker) removeChunks(ctx context.Context, kind partKind, size int) {
	// kept counts the parts whose removal has failed. They remain the least likely ones.
	for kept := 0; kept < len(s.best.parts[kind]); {
		chunks := slices.Collect(slices.Chunk(s.best.parts[kind][kept:], size))
		adopted := s.adoptFirst(ctx, xslices.Map(chunks, s.best.without))
		if adopted == noCandidate {
			return
		}
		kept += adopted * size
	}
}

// adoptWhilePossible adopts candidates until none of those that are proposed for the best run fails.
func (s *shrinker) adoptWhilePossible(ctx context.Context, propose func(failedRun) []candidate) {
	for s.adoptFirst(ctx, propose(s.best)) != noCandidate {
	}
}

// simplify makes the calls and faults that remain easier to read, and the system smaller.
func (s *shrinker) simplify(ctx context.Context) {
	s.adoptFirst(ctx, s.best.withPlainCalls())
	if s.best.isReadable() {
		s.adoptWhilePossible(ctx, failedRun.withSimplerCall)
		s.adoptWhilePossible(ctx, failedRun.withShorterFault)
	}
	s.adoptFirst(ctx, s.best.withoutIdleClients())
	for _, pass := range s.Passes {
		s.applyPass(ctx, pass)
	}
	s.adoptFirst(ctx, s.best.withShorterPauses())
}

// applyPass removes all parts of a pass if it can, and otherwise half as many, and so on.
func (s *shrinker) applyPass(ctx context.Context, pass runs.ShrinkPass) {
	for n := pass.Parts(s.best.Config); n > 0 && s.mayContinue(ctx); {
		base := s.best.trimmed()
		candidates := xslices.Map(pass.Smaller(base.Config, n), func(c runs.Config) candidate {
			return candidate{Config: c, plan: base.plan}
		})
		if s.adoptFirst(ctx, candidates) == noCandidate {
			n /= 2
		}
		n = min(n, pass.Parts(s.best.Config))
	}
}
