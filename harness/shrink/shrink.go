// Package shrink minimizes a failing run of any system. It tries smaller runs and keeps each one
// that fails in the same way as the original. A smaller run has a shorter fault phase, fewer or
// shorter faults, fewer clients, or less of a system-specific setting (see [Pass]).
//
// A smaller run behaves differently, so it may miss a timing-dependent failure. Each candidate is
// therefore also tried with other second seeds, which leave its faults unchanged. The result has
// been observed to fail, and a simulated run fails again on every replay.
//
// The search first tries a run without faults, since the final checks alone may trigger the
// failure. It then truncates the run at the failure, which avoids healing. Next, it builds short
// runs from parts of the original, shortest first, because each attempt on a long run is expensive
// and rarely fails in the same way once a fault is removed. Finally, it applies delta debugging
// (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", 2002) to each
// dimension in turn, until a round gains little or time runs out.
package shrink

import (
	"context"
	"errors"
	"slices"
	"time"

	"ordeal/nemesis"
	"ordeal/world"
)

// DurationMin is the shortest fault phase that is tried, and noFaultsDuration is the duration of a run
// without faults.
const (
	DurationMin      = 20 * time.Millisecond
	noFaultsDuration = 100 * time.Millisecond
)

// Common holds the shrinkable settings that all systems share.
type Common struct {
	Duration time.Duration
	Clients  int
	Schedule nemesis.Schedule
	// SecondSeed changes all random choices except the schedule.
	SecondSeed uint64
	// Unhealed ends the run after the fault phase.
	Unhealed bool
}

// Outcome holds the results of a run that the shrinker needs.
type Outcome struct {
	Failed bool
	// Kind identifies the failure. A smaller run is accepted only if its kind is the same.
	Kind string
	// FailedAfter is the time from the start of the fault phase to the failure, or 0 if the failure
	// appeared later.
	FailedAfter time.Duration
	// Ops is the number of client operations.
	Ops    int
	Faults []world.FaultRecord
	// EndS is the end time of the run, in seconds on its own clock. Later faults never started.
	EndS float64
}

// Shrinker searches runs with configuration type C and summary type S. Its fields must be set
// before calling Shrink and not modified afterward.
type Shrinker[C, S any] struct {
	// Run performs runs until fits returns true, and returns the index and summary of that run. The
	// summary is nil if no run fits or ctx ends first. Runs may be concurrent, but calls to fits
	// must not be.
	Run func(ctx context.Context, configs []C, fits func(*S) bool) (int, *S, error)
	// With returns a configuration with the given common settings. An empty schedule must mean no
	// faults.
	With func(C, Common) C
	// Outcome extracts the outcome from a summary.
	Outcome func(*S) Outcome
	// Passes shrink the system-specific settings.
	Passes []Pass[C]
	// Tries, if positive, is the number of attempts per candidate, for nondeterministic runs. It
	// disables the search among parts of the original run, which would take too long.
	Tries int
	// OnProgress, if not nil, is called after each run and whenever a smaller failing run is found.
	OnProgress func(Progress[C, S])

	best Found[C, S]
	// common and outcome describe the best run.
	common  Common
	outcome Outcome
	runs    int
	// round counts the reduction rounds. Each uses different second seeds.
	round int
}

// Found is a failing run.
type Found[C, S any] struct {
	Config  C
	Summary *S
}

// Progress describes the progress of a search.
type Progress[C, S any] struct {
	// Runs is the number of runs performed.
	Runs int
	Best Found[C, S]
}

// candidate is a smaller run to try.
type candidate[C any] struct {
	config C
	common Common
	// allowMoreOps is set for short runs, which may have more operations than the best run.
	allowMoreOps bool
	position     position
}

// Shrink returns the smallest run found that fails in the same way as from. It returns when no
// further reduction is possible or ctx ends. from must have failed, and common must hold its
// settings. An error means that a run could not be performed.
func (s *Shrinker[C, S]) Shrink(ctx context.Context, from Found[C, S], common Common) (Found[C, S], error) {
	s.best, s.common, s.outcome = from, common, s.Outcome(from.Summary)
	if err := s.tryLargestReductions(ctx); err != nil {
		return s.best, err
	}
	if err := s.reduce(ctx); err != nil {
		return s.best, err
	}
	s.round = 0 // simplification keeps the second seed
	for _, pass := range s.simplifyingPasses(common.SecondSeed) {
		if err := s.exhaust(ctx, pass); err != nil {
			return s.best, err
		}
	}
	return s.best, s.removeUnusedFaults(ctx)
}

// removeUnusedFaults removes the faults that had no effect or never started. It runs even after the deadline,
// because it takes only two runs and makes the schedule easier to read. In real time, where a run
// may take minutes, it respects the deadline.
func (s *Shrinker[C, S]) removeUnusedFaults(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil
	}
	if s.Tries == 0 {
		ctx = context.WithoutCancel(ctx)
	}
	if _, err := s.tryCandidates(ctx, s.withoutUnstarted(), 1); err != nil {
		return err
	}
	_, err := s.tryCandidates(ctx, s.withoutIneffective(0), 1)
	return err
}

// reduce applies all passes in rounds, each with different second seeds, until a round gains
// little.
func (s *Shrinker[C, S]) reduce(ctx context.Context) error {
	for gained := true; gained && ctx.Err() == nil; s.round++ {
		before, ops := s.common, s.outcome.Ops
		steps := []func(context.Context) error{s.applyMainPasses, s.searchShortRuns}
		if !s.common.Unhealed {
			// Healing dominates the run time, so first search for a part that fails without it.
			slices.Reverse(steps)
		}
		for _, step := range append(steps, s.removeFaults) {
			if err := step(ctx); err != nil {
				return err
			}
		}
		gained = len(s.common.Schedule) < len(before.Schedule) || s.common.Clients < before.Clients ||
			4*s.common.Duration < 3*before.Duration || 4*s.outcome.Ops < 3*ops
	}
	return nil
}

// applyMainPasses applies the passes that shrink the run as a whole.
func (s *Shrinker[C, S]) applyMainPasses(ctx context.Context) error {
	for _, pass := range s.passes() {
		if err := s.exhaust(ctx, pass); err != nil {
			return err
		}
	}
	return nil
}

// removeFaults removes faults. It runs last because there may be many.
func (s *Shrinker[C, S]) removeFaults(ctx context.Context) error {
	faults := func() int { return len(s.common.Schedule) }
	return s.exhaust(ctx, pass[C]{faults, s.fewerFaults, defaultSeeds})
}

// tryLargestReductions tries the largest reductions: a minimal run without faults, and truncating the run at its
// failure.
func (s *Shrinker[C, S]) tryLargestReductions(ctx context.Context) error {
	if found, err := s.tryCandidates(ctx, s.withoutFaults(), manySeeds); err != nil || found != nil {
		return err
	}
	if _, err := s.tryCandidates(ctx, s.truncatedAtFailure(0), 1); err != nil {
		return err
	}
	return s.halve(ctx)
}

// halve repeatedly halves the fault phase if the failure appears only afterward. Such a failure may
// depend on timing, so short runs need many attempts, and even a short run of processes takes a
// second. A few halvings achieve most of the reduction before that search starts.
func (s *Shrinker[C, S]) halve(ctx context.Context) error {
	for s.Tries == 0 && s.outcome.FailedAfter == 0 && s.common.Duration >= 2*sizeMin {
		half, whole := (s.common.Duration / 2).Truncate(time.Millisecond), s.common.Duration
		found, err := s.tryCandidates(ctx, []candidate[C]{s.window(0, half), s.window(half, whole)}, defaultSeeds)
		if err != nil || found == nil {
			return err
		}
	}
	return nil
}

// position is a candidate's position within a pass: index at among the candidates with that number of
// parts removed.
type position struct{ parts, at int }

// exhaust applies a pass until it can remove nothing more, starting with large parts and halving
// their size. It does not retry failed removals after a successful one.
func (s *Shrinker[C, S]) exhaust(ctx context.Context, p pass[C]) error {
	for from := (position{parts: p.parts()}); ctx.Err() == nil; {
		var all []candidate[C]
		for parts := min(from.parts, p.parts()); parts >= 1; parts /= 2 {
			for at, c := range p.smaller(parts) {
				if c.position = (position{parts, at}); parts < from.parts || at >= from.at {
					all = append(all, c)
				}
			}
		}
		found, err := s.tryCandidates(ctx, all, min(max(int(seedsTime/s.common.Duration), 1), p.seeds))
		if err != nil || found == nil {
			return err
		}
		from = found.position
	}
	return nil
}

// tryCandidates tries each candidate with the given number of second seeds. It adopts and returns the first
// that fails in the same way, or returns nil.
func (s *Shrinker[C, S]) tryCandidates(ctx context.Context, all []candidate[C], seeds int) (*candidate[C], error) {
	if len(all) == 0 {
		return nil, nil
	}
	if s.Tries > 0 {
		seeds = s.Tries
	}
	var tried []candidate[C]
	var configs []C
	for more := range seeds {
		// Try all candidates with one second seed before moving on to the next.
		for _, c := range all {
			c.common.SecondSeed += uint64(s.round*seeds + more)
			tried, configs = append(tried, c), append(configs, s.With(c.config, c.common))
		}
	}
	i, summary, err := s.Run(ctx, configs, func(sum *S) bool {
		s.runs++
		s.reportProgress()
		o := s.Outcome(sum)
		return o.Failed && o.Kind == s.outcome.Kind && (all[0].allowMoreOps || s.isSmaller(o))
	})
	if err != nil || summary == nil {
		return nil, err
	}
	c := tried[i]
	s.best, s.common, s.outcome = Found[C, S]{Config: configs[i], Summary: summary}, c.common, s.Outcome(summary)
	s.reportProgress()
	return &c, nil
}

// isSmaller reports whether a run has fewer faults than the best one, or at most 10% more operations.
func (s *Shrinker[C, S]) isSmaller(o Outcome) bool {
	return len(o.Faults) < len(s.outcome.Faults) || o.Ops*10 <= s.outcome.Ops*11
}

func (s *Shrinker[C, S]) reportProgress() {
	if s.OnProgress != nil {
		s.OnProgress(Progress[C, S]{Runs: s.runs, Best: s.best})
	}
}
