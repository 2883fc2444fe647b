package shrink

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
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
	isPolished := s.best.size.isSmall() && s.polishLeft <= 0
	return s.spent < s.Budget && !isPolished && s.err == nil && ctx.Err() == nil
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
	configs := make([]runs.Config, len(batch))
	fingerprints := make([]uint64, len(batch))
	// inBatch counts the candidates of this batch by their fingerprints.
	inBatch := map[uint64]uint64{}
	for i, c := range batch {
		configs[i] = c.config()
		fingerprint := configs[i].Fingerprint()
		configs[i].SecondSeed += s.repetitions[fingerprint] + inBatch[fingerprint]
		if c.CutAt == 0 && !c.Unhealed && s.best.size.events > 0 {
			configs[i].CutAt = deadlineFor(s.best.failedAt)
		}
		fingerprints[i] = fingerprint
		inBatch[fingerprint]++
	}

	adopted = noCandidate
	results := make([]*runs.Summary, len(batch))
	next := 0
	isDone := false
	// Runs that have begun are not canceled, since replacing their workers would cost more.
	needed := func(yield func(runs.Config) bool) {
		for _, c := range configs {
			if isDone || !yield(c) {
				return
			}
		}
	}
	s.err = s.Runner.Each(ctx, needed, func(i int, result *runs.Summary) bool {
		results[i] = result
		for ; !isDone && next < len(batch) && results[next] != nil; next++ {
			s.repetitions[fingerprints[next]]++
			if s.take(results[next]) {
				adopted = next
			}
			isDone = adopted != noCandidate || s.spent >= s.Budget
		}
		return true
	})
	return adopted
}

// take counts an attempt, and reports whether it has become the best run.
func (s *shrinker) take(result *runs.Summary) (adopted bool) {
	s.Attempts++
	s.spent += result.Cost()
	s.events += result.Events
	if s.best.size.isSmall() {
		s.polishLeft -= polishCost(result)
	}
	if result.Kind == known.KindInternal {
		s.InternalError = result.Reasons[0]
	}
	if result.HasRecords() && secondsToTime(result.VirtualS).Add(time.Millisecond) < result.Config.CutAt {
		result.Config.CutAt = 0 // the run has ended before its deadline
	}
	s.noteLead(result)
	if failsAlike(result, s.best.summary) {
		run, err := newFailedRun(result, s.lag)
		if adopted = err == nil && s.isGain(run); adopted {
			s.best = run
		} else if err == nil && s.sampling {
			s.reserve(run)
		}
	} else {
		s.noteOtherFailure(result)
	}
	s.reportProgress()
	return adopted
}

// polishCost returns how much of shrinker.polishLeft an attempt on a small run uses. It is 0 for a run
// without events, such as one in real time, which only the budget limits.
func polishCost(result *runs.Summary) float64 {
	switch hasProcesses := result.HistoryHash != ""; {
	case result.Events == 0:
		return 0
	case hasProcesses:
		return processPolishCost
	}
	return max(1, float64(result.Events)/eventsPerPolish)
}

// isGain reports whether a run with the same failure should replace the best one.
func (s *shrinker) isGain(run failedRun) bool {
	switch {
	case s.sampling:
		return run.size.isBetterThan(s.best.size)
	case s.growthAllowed == 0 && s.best.size.isSmall() && s.best.size.events > 0:
		return run.size.isWithin(s.best.size) || run.size.isBetterThan(s.best.size)
	}
	// While clients generate their calls, the number of those varies from run to run.
	return s.best.Script == nil || run.length <= s.best.length+s.growthAllowed
}

// reportProgress calls Status. The search may pass through runs with more faults or operations, but the
// status never shows those.
func (s *shrinker) reportProgress() {
	if s.best.size.isWithin(s.shown) {
		s.shown = s.best.size
	}
	if s.Status != nil {
		s.Status(fmt.Sprintf("shrinking, %s: %s and %s left", phrase.Plural(s.Attempts, "run"),
			phrase.Plural(s.shown.operations, "operation"), phrase.Plural(s.shown.faults, "fault")))
	}
}

// noteOtherFailure keeps the smallest run with a new failure whose check and name the original run
// does not have. It may show another bug.
func (s *shrinker) noteOtherFailure(result *runs.Summary) {
	isSame := func(f known.Failure) bool {
		main := result.MainFailure()
		return f.Check == main.Check || f.Name == main.Name || f.Name == result.Cause().Name
	}
	original := s.original.summary
	if !result.HasNewFailure() || result.Kind == original.Kind || slices.ContainsFunc(original.Failures, isSame) {
		return
	}
	if s.Other == nil || sizeOf(result).isBetterThan(sizeOf(s.Other)) {
		s.Other = result
	}
}

// failsAlike reports whether run a has failed in the same way as the failed run b. A new
// failure must not shrink to a known one, nor to one of another finding.
func failsAlike(a, b *runs.Summary) bool {
	if a.Verdict != checker.FAIL || a.Cause().Status != b.Cause().Status || a.HasOtherTrigger(b) {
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
func isStuck(s *runs.Summary) bool {
	return !citesCalls(s) && (s.Kind == known.KindNoRecovery || s.MainFailure().Follows)
}

// citesCalls reports whether the evidence for the failure includes calls of the clients.
func citesCalls(s *runs.Summary) bool {
	isEvidence := func(l workloads.Line) bool { return l.Result.Involved }
	return s.Script != nil && slices.ContainsFunc(s.Script.Lines, isEvidence)
}
