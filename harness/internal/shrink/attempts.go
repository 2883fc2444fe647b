package shrink

import (
	"context"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/workloads"
)

// Candidates run concurrently, but their results are taken in order, and those that follow the
// adopted candidate are discarded without being counted or charged. The sequence of attempts is
// therefore the same on any number of cores. No choice depends on a measured time either, except
// for where that sequence ends.

// noCandidate is the result of adoptFirst if it has adopted none.
const noCandidate = -1

// wallTries is how often a candidate is attempted in real time. One failure is enough to adopt it.
const wallTries = 3

// mayContinue reports whether further attempts may be made.
func (s *shrinker) mayContinue(ctx context.Context) bool {
	s.TimedOut = s.TimedOut || s.spent >= s.Budget
	return s.spent < s.Budget && s.err == nil && ctx.Err() == nil
}

// canAfford reports whether a candidate may be attempted. A run in real time may take minutes, so the
// budget must suffice for both the attempt and its confirmation.
func (s *shrinker) canAfford(c candidate) bool {
	affordable := !c.Wall || s.spent+2*(c.Duration+s.overhead) <= s.Budget
	s.TimedOut = s.TimedOut || !affordable
	return affordable
}

// adoptFirstAtAnyCost is adoptFirst for the few candidates that are worth exceeding the budget. In
// real time, it respects the budget.
func (s *shrinker) adoptFirstAtAnyCost(ctx context.Context, candidates []candidate) (adopted int) {
	if s.best.Wall {
		return s.adoptFirst(ctx, candidates)
	}
	for i, c := range candidates {
		if s.err == nil && s.attemptAll(ctx, []candidate{c}) != noCandidate {
			return i
		}
	}
	return noCandidate
}

// adoptFirst attempts the candidates in order, and adopts the first that fails like the best run. It
// returns the index of that candidate, or noCandidate.
func (s *shrinker) adoptFirst(ctx context.Context, candidates []candidate) (adopted int) {
	if s.best.Wall {
		return s.adoptFirstInRealTime(ctx, candidates)
	}
	for next := 0; next < len(candidates) && s.mayContinue(ctx); {
		// The batches grow with the number of misses, so that few runs are discarded.
		size := min(max(1, next/2), len(candidates)-next)
		if i := s.attemptAll(ctx, candidates[next:next+size]); i != noCandidate {
			return next + i
		}
		next += size
	}
	return noCandidate
}

// adoptFirstInRealTime is adoptFirst for runs that cannot be repeated exactly. It performs one at a
// time, and goes through the list wallTries times.
func (s *shrinker) adoptFirstInRealTime(ctx context.Context, candidates []candidate) (adopted int) {
	for range wallTries {
		for i, c := range candidates {
			if s.mayContinue(ctx) && s.canAfford(c) && s.attemptAll(ctx, []candidate{c}) != noCandidate {
				return i
			}
		}
	}
	return noCandidate
}

// attemptAll performs a batch of candidates concurrently, and takes their results in order until one
// is adopted or the budget is spent. It returns the index of the adopted one, or noCandidate.
func (s *shrinker) attemptAll(ctx context.Context, batch []candidate) (adopted int) {
	configs := make([]harness.Config, len(batch))
	fingerprints := make([]uint64, len(batch))
	// inBatch counts the candidates of this batch by their fingerprints.
	inBatch := map[uint64]uint64{}
	for i, c := range batch {
		configs[i] = c.config()
		fingerprint := configs[i].Fingerprint()
		configs[i].SecondSeed += s.repetitions[fingerprint] + inBatch[fingerprint]
		fingerprints[i] = fingerprint
		inBatch[fingerprint]++
	}

	adopted = noCandidate
	results := make([]*harness.Summary, len(batch))
	next := 0
	s.err = s.Runner.Each(ctx, slices.Values(configs), func(i int, result *harness.Summary) bool {
		results[i] = result
		for ; next < len(batch) && results[next] != nil; next++ {
			s.repetitions[fingerprints[next]]++
			if s.take(results[next]) {
				adopted = next
			}
			if adopted != noCandidate || s.spent >= s.Budget {
				return false
			}
		}
		return true
	})
	return adopted
}

// take counts an attempt, and reports whether it has become the best run.
func (s *shrinker) take(result *harness.Summary) (adopted bool) {
	s.Attempts++
	s.spent += result.Cost()
	if result.Kind == known.KindInternal {
		s.InternalError = result.Reasons[0]
	}
	if failsAlike(result, s.best.summary) {
		run, err := newFailedRun(result, s.lag)
		// While clients generate their calls, the number of those varies from run to run.
		adopted = err == nil && (s.best.Script == nil || run.steps <= s.best.steps+s.growthAllowed)
		if adopted {
			s.best = run
		}
	}
	if s.Status != nil {
		s.Status(fmt.Sprintf("shrinking, %d runs: %s", s.Attempts, Size(s.best.summary)))
	}
	return adopted
}

// failsAlike reports whether run a has failed in the same way as the failed run b. A new
// failure must not shrink to a known one.
func failsAlike(a, b *harness.Summary) bool {
	if a.Verdict != checker.FAIL || a.Cause().Status != b.Cause().Status {
		return false
	}
	// Which liveness check detects a stuck system first varies between runs of the same bug.
	if isStuck(a) && isStuck(b) {
		return true
	}
	// In real time, even the repetitions of one run differ in the anomaly that comes first.
	return a.Kind == b.Kind && (a.MainFailure().Symptom == b.MainFailure().Symptom || b.Config.Wall)
}

// isStuck reports whether the system has failed to recover, while its history is correct.
func isStuck(s *harness.Summary) bool {
	return !citesCalls(s) && (s.Kind == known.KindNoRecovery || s.MainFailure().Follows)
}

// citesCalls reports whether the evidence for the failure includes calls of the clients.
func citesCalls(s *harness.Summary) bool {
	isEvidence := func(l workloads.Line) bool { return l.Result.Involved }
	return s.Script != nil && slices.ContainsFunc(s.Script.Lines, isEvidence)
}
