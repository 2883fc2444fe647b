package driver

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
)

const (
	// DurationMin is the shortest fault phase that is tried, and the lower bound of -duration.
	DurationMin = 20 * time.Millisecond
	// noFaultsDuration is the duration of a run without faults.
	noFaultsDuration = 100 * time.Millisecond
	// serialAttempts is the number of candidates that tryEach runs one at a time.
	serialAttempts = 2
)

// A shrinker minimizes a failing run of any system. It tries smaller runs and keeps each one that
// fails in the same way as the original. A smaller run has a shorter fault phase, fewer or shorter
// faults, fewer or simpler calls, or less of a system-specific setting (see [ShrinkPass]).
//
// A smaller run behaves differently, so it may miss a timing-dependent failure. Each candidate is
// therefore also tried with other second seeds, which leave its faults unchanged. The result has
// been observed to fail, and a simulated run fails again on every replay.
//
// The search first tries a run without faults, and truncates the run at the failure, which avoids
// healing. It then repeats subsets of the recorded calls and faults, as a script. Most failures need
// only a few, and such runs are cheap.
//
// A failure that depends on timing rarely survives that. The search then lets the clients generate
// their calls again, in short runs that it builds from the original faults, and applies delta
// debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", 2002) to each
// dimension in turn. The result is short enough for many attempts with scripts. Runs in real time
// always generate their calls.
type shrinker struct {
	// driver performs the runs.
	driver *Driver
	// best is the smallest failing run so far.
	best candidate
	// summary is the outcome of best.
	summary *harness.Summary
	// overhead is the real time that a run takes in addition to its fault phase.
	overhead time.Duration
	// runs counts the finished runs, for the status line.
	runs int
	// round counts the reduction rounds. Each uses different second seeds.
	round int
	// timedOut is set if the search was cut short by its deadline.
	timedOut bool
	// internalError is the reason of the latest attempt that has ended with an internal error, or "".
	internalError string
	// err is the first error of a run. No runs follow it.
	err error
}

// candidate is a smaller run to try.
type candidate struct {
	harness.Config
	// faults replaces the main schedule of Config.Schedule when the candidate is run.
	faults nemesis.Schedule
	// allowMoreOps is set for short runs, which may have more operations than the best run.
	allowMoreOps bool
	// parts holds the calls and faults with their estimates, for removeParts.
	parts []part
	// position tells exhaust where to continue if the candidate is adopted.
	position position
}

// plan returns the faults and the steps of the candidate.
func (c candidate) plan() nemesis.Plan {
	plan, _ := nemesis.ParsePlan(c.Schedule) // it is the text of a valid plan
	plan.Schedule = c.faults
	plan.Steps = slices.DeleteFunc(plan.Steps, func(s nemesis.Step) bool { return c.Unhealed && s.Stage == nemesis.After })
	return plan
}

// shrink improves s.best until no further reduction is possible or ctx ends.
func (s *shrinker) shrink(ctx context.Context) {
	secondSeed := s.best.SecondSeed
	s.tryCandidates(ctx, s.withoutFaults(), 1)
	s.tryCandidates(ctx, s.truncatedAtFailure(0), 1)
	generated := s.best
	generatedSummary := s.summary
	s.reduceScript(ctx)
	if !s.isReadable() && generated.Script == nil {
		s.restartFrom(ctx, generated, generatedSummary)
	}

	s.round = 0 // simplification keeps the second seed
	if simplified := s.simplifyCalls(ctx); simplified {
		s.reduceScript(ctx) // simpler calls depend on fewer others
	}
	s.exhaust(ctx, s.simplifyingPasses(secondSeed)...)
	s.timedOut = s.timedOut || ctx.Err() != nil
	s.removeUnusedFaults(ctx)
}

// restartFrom reduces a run with generated calls, and then its script. It keeps the current best run
// if that remains the smaller one.
func (s *shrinker) restartFrom(ctx context.Context, generated candidate, summary *harness.Summary) {
	scripted := s.best
	scriptedSummary := s.summary
	s.best = generated
	s.summary = summary

	if !s.best.Wall {
		otherSeeds := s.withoutFaults()
		for i := range otherSeeds {
			otherSeeds[i].SecondSeed++
		}
		s.tryCandidates(ctx, otherSeeds, defaultSeeds)
	}
	s.halve(ctx)
	if s.canScript() {
		s.searchShortRuns(ctx)
		s.exhaust(ctx, s.passes()...)
	} else {
		s.reduce(ctx)
	}
	if s.summary != summary {
		s.reduceScript(ctx)
	}

	size := func(sum *harness.Summary) int { return operationsOf(sum) + len(sum.Faults) }
	if scripted.Script != nil && size(scriptedSummary) < size(s.summary) {
		s.best = scripted
		s.summary = scriptedSummary
	}
}

// failedAfter returns the time from the start of the fault phase to the failure of the best run, or
// 0 if the failure appeared later.
func (s *shrinker) failedAfter() time.Duration {
	t := s.summary.Times
	if t.FaultsStart == 0 || t.Failure <= t.FaultsStart || (t.FaultsEnd > 0 && t.Failure > t.FaultsEnd) {
		return 0
	}
	return t.Failure.Sub(t.FaultsStart)
}

// removeUnusedFaults removes the faults that had no effect or never started. It runs even after the
// deadline, because it takes only two runs and makes the schedule easier to read. In real time,
// where a run may take minutes, it respects the deadline.
func (s *shrinker) removeUnusedFaults(ctx context.Context) {
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	if !s.best.Wall {
		ctx = context.WithoutCancel(ctx)
	}
	s.tryCandidates(ctx, s.withoutUnstarted(), 1)
	s.tryCandidates(ctx, s.withoutIneffective(0), 1)
}

// reduce applies all passes in rounds, each with different second seeds, until a round gains
// little.
func (s *shrinker) reduce(ctx context.Context) {
	for gained := true; gained && ctx.Err() == nil; s.round++ {
		before := s.best
		ops := s.summary.Ops.All()
		if !before.Unhealed {
			// Healing dominates the run time, so first search for a part that fails without it.
			s.searchShortRuns(ctx)
		}
		s.exhaust(ctx, s.passes()...)
		if before.Unhealed {
			s.searchShortRuns(ctx)
		}
		// Faults are removed last because there may be many.
		s.exhaust(ctx, pass{
			parts:   func() int { return len(s.best.faults) },
			smaller: s.fewerFaults,
			seeds:   defaultSeeds,
		})
		// A round has gained enough if it removed a fault, a client, or a quarter of the duration
		// or of the operations.
		fewerFaults := len(s.best.faults) < len(before.faults)
		fewerClients := s.best.Clients < before.Clients
		shorter := 4*s.best.Duration < 3*before.Duration
		fewerOps := 4*s.summary.Ops.All() < 3*ops
		gained = fewerFaults || fewerClients || shorter || fewerOps
	}
}

// halve repeatedly halves the fault phase if the failure appears only afterward. Such a failure may
// depend on timing, so short runs need many attempts, and even a short run of processes takes a
// second. A few halvings achieve most of the reduction before that search starts.
func (s *shrinker) halve(ctx context.Context) {
	for !s.best.Wall && s.failedAfter() == 0 && s.best.Duration >= 2*sizeMin {
		half := (s.best.Duration / 2).Truncate(time.Millisecond)
		whole := s.best.Duration
		halves := []candidate{s.window(0, half), s.window(half, whole)}
		if found := s.tryCandidates(ctx, halves, defaultSeeds); !found {
			return
		}
	}
}

// position is a candidate's position within a pass.
type position struct {
	// parts is the number of parts that the candidate removes.
	parts int
	// at is its index among the candidates that remove as many.
	at int
}

// exhaust applies each pass until it can remove nothing more, starting with large parts and halving
// their size. It does not retry failed removals after a successful one.
func (s *shrinker) exhaust(ctx context.Context, passes ...pass) {
	for _, p := range passes {
		from := position{parts: p.parts()}
		for ctx.Err() == nil && s.err == nil {
			affordable := max(int(seedsTime/s.best.Duration), 1)
			found := s.tryCandidates(ctx, p.candidatesFrom(from), min(affordable, p.seeds))
			if !found {
				break
			}
			from = s.best.position
		}
	}
}

// candidatesFrom returns the candidates of the pass at and after a position, those that remove the
// most parts first.
func (p pass) candidatesFrom(from position) (all []candidate) {
	for parts := min(from.parts, p.parts()); parts >= 1; parts /= 2 {
		for at, c := range p.smaller(parts) {
			c.position = position{parts: parts, at: at}
			if parts < from.parts || at >= from.at {
				all = append(all, c)
			}
		}
	}
	return all
}

// tryCandidates tries each candidate with the given number of second seeds. It adopts the first
// that fails in the same way, and reports whether there is one.
func (s *shrinker) tryCandidates(ctx context.Context, all []candidate, seeds int) (found bool) {
	if s.best.Wall {
		seeds = wallTries
	}
	return s.tryEach(ctx, func(yield func(candidate) bool) {
		// Try all candidates with one second seed before moving on to the next.
		for i := range seeds * len(all) {
			c := all[i%len(all)]
			c.SecondSeed += uint64(s.round*seeds + i/len(all))
			if !yield(c) {
				return
			}
		}
	})
}

// tryEach adopts the first candidate that fails in the same way, and reports whether there is one.
// The first candidates often do, which would waste a concurrent run, so they run one at a time.
func (s *shrinker) tryEach(ctx context.Context, all iter.Seq[candidate]) (found bool) {
	next, stop := iter.Pull(all)
	defer stop()
	for range serialAttempts {
		if s.tryConcurrently(ctx, next, 1) {
			return true
		}
	}
	return s.tryConcurrently(ctx, next, math.MaxInt)
}

// tryConcurrently implements tryEach for at most the next n candidates.
func (s *shrinker) tryConcurrently(ctx context.Context, next func() (candidate, bool), n int) (found bool) {
	if s.err != nil {
		return false
	}
	// tried lists the candidates in the order of configs.
	var tried []candidate
	configs := func(yield func(harness.Config) bool) {
		for range n {
			c, more := next()
			if !more {
				return
			}
			if !s.hasTimeFor(ctx, c.Config) {
				s.timedOut = true
				continue
			}
			c.Config = c.WithSchedule(c.plan().String())
			tried = append(tried, c)
			if !yield(c.Config) {
				return
			}
		}
	}

	s.err = s.driver.Each(ctx, configs, func(i int, sum *harness.Summary) bool {
		found = failsAlike(sum, s.summary) && (tried[i].allowMoreOps || s.isSmaller(sum))
		if found {
			s.best = tried[i]
			s.summary = sum
		}
		if sum.Kind == harness.KindInternal {
			s.internalError = sum.Reasons[0]
		}
		s.runs++
		s.driver.Console.Status(fmt.Sprintf("shrinking, %d runs: %s", s.runs, sizeOf(s.summary)))
		return !found
	})
	return found
}

// failsAlike reports whether run a has failed in the same way as the failed run b. A new
// failure must not shrink to a known one.
func failsAlike(a, b *harness.Summary) bool {
	if a.Verdict != checker.FAIL || a.Signature().Status != b.Signature().Status {
		return false
	}
	// Which liveness check detects a stuck system first varies between runs of the same bug.
	if isStuck(a) && isStuck(b) {
		return true
	}
	// In real time, even the repetitions of one run differ in the anomaly that comes first.
	return a.Kind == b.Kind && (a.MainFinding().Symptom == b.MainFinding().Symptom || b.Config.Wall)
}

// isStuck reports whether the system has failed to recover, while its history is correct.
func isStuck(s *harness.Summary) bool {
	isEvidence := func(l workloads.Line) bool { return l.Result.Involved }
	if s.Script != nil && slices.ContainsFunc(s.Script.Lines, isEvidence) {
		return false
	}
	return s.Kind == harness.KindNoRecovery || s.MainFinding().Follows
}

// isSmaller reports whether a run has fewer faults than the best one, or at most 10% more
// operations.
func (s *shrinker) isSmaller(o *harness.Summary) bool {
	return len(o.Faults) < len(s.summary.Faults) || o.Ops.All()*10 <= s.summary.Ops.All()*11
}
