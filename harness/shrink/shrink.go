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
	// OnProgress, if not nil, is called after each run and whenever a smaller failing run is found,
	// with the number of runs so far.
	OnProgress func(runs int, best Found[C, S])

	best Found[C, S]
	// common and outcome describe the best run.
	common  Common
	outcome Outcome
	runs    int
	// round counts the reduction rounds. Each uses different second seeds.
	round int
	// err is the first error of Run. No runs follow it.
	err error
}

// Found is a failing run.
type Found[C, S any] struct {
	Config  C
	Summary *S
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
	s.best, s.common, s.outcome, s.err = from, common, s.Outcome(from.Summary), nil
	// The largest reductions come first: a minimal run without faults, or truncation at the failure.
	if s.tryCandidates(ctx, s.withoutFaults(), manySeeds) == nil {
		s.tryCandidates(ctx, s.truncatedAtFailure(0), 1)
		s.halve(ctx)
	}
	s.reduce(ctx)
	s.round = 0 // simplification keeps the second seed
	s.exhaustAll(ctx, s.simplifyingPasses(common.SecondSeed))
	s.removeUnusedFaults(ctx)
	return s.best, s.err
}

// removeUnusedFaults removes the faults that had no effect or never started. It runs even after the deadline,
// because it takes only two runs and makes the schedule easier to read. In real time, where a run
// may take minutes, it respects the deadline.
func (s *Shrinker[C, S]) removeUnusedFaults(ctx context.Context) {
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	if s.Tries == 0 {
		ctx = context.WithoutCancel(ctx)
	}
	s.tryCandidates(ctx, s.withoutUnstarted(), 1)
	s.tryCandidates(ctx, s.withoutIneffective(0), 1)
}

// reduce applies all passes in rounds, each with different second seeds, until a round gains
// little.
func (s *Shrinker[C, S]) reduce(ctx context.Context) {
	for gained := true; gained && ctx.Err() == nil; s.round++ {
		before, ops := s.common, s.outcome.Ops
		if !before.Unhealed {
			// Healing dominates the run time, so first search for a part that fails without it.
			s.searchShortRuns(ctx)
		}
		if s.exhaustAll(ctx, s.passes()); before.Unhealed {
			s.searchShortRuns(ctx)
		}
		// Faults are removed last because there may be many.
		s.exhaust(ctx, pass[C]{func() int { return len(s.common.Schedule) }, s.fewerFaults, defaultSeeds})
		gained = len(s.common.Schedule) < len(before.Schedule) || s.common.Clients < before.Clients ||
			4*s.common.Duration < 3*before.Duration || 4*s.outcome.Ops < 3*ops
	}
}

func (s *Shrinker[C, S]) exhaustAll(ctx context.Context, passes []pass[C]) {
	for _, p := range passes {
		s.exhaust(ctx, p)
	}
}

// halve repeatedly halves the fault phase if the failure appears only afterward. Such a failure may
// depend on timing, so short runs need many attempts, and even a short run of processes takes a
// second. A few halvings achieve most of the reduction before that search starts.
func (s *Shrinker[C, S]) halve(ctx context.Context) {
	for s.Tries == 0 && s.outcome.FailedAfter == 0 && s.common.Duration >= 2*sizeMin {
		half, whole := (s.common.Duration / 2).Truncate(time.Millisecond), s.common.Duration
		if s.tryCandidates(ctx, []candidate[C]{s.window(0, half), s.window(half, whole)}, defaultSeeds) == nil {
			return
		}
	}
}

// position is a candidate's position within a pass: index at among the candidates with that number of
// parts removed.
type position struct{ parts, at int }

// exhaust applies a pass until it can remove nothing more, starting with large parts and halving
// their size. It does not retry failed removals after a successful one.
func (s *Shrinker[C, S]) exhaust(ctx context.Context, p pass[C]) {
	for from := (position{parts: p.parts()}); ctx.Err() == nil && s.err == nil; {
		var all []candidate[C]
		for parts := min(from.parts, p.parts()); parts >= 1; parts /= 2 {
			for at, c := range p.smaller(parts) {
				if c.position = (position{parts, at}); parts < from.parts || at >= from.at {
					all = append(all, c)
				}
			}
		}
		found := s.tryCandidates(ctx, all, min(max(int(seedsTime/s.common.Duration), 1), p.seeds))
		if found == nil {
			return
		}
		from = found.position
	}
}

// tryCandidates tries each candidate with the given number of second seeds. It adopts and returns the first
// that fails in the same way, or returns nil.
func (s *Shrinker[C, S]) tryCandidates(ctx context.Context, all []candidate[C], seeds int) *candidate[C] {
	if len(all) == 0 || s.err != nil {
		return nil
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
	if s.err = err; err != nil || summary == nil {
		return nil
	}
	c := tried[i]
	s.best, s.common, s.outcome = Found[C, S]{Config: configs[i], Summary: summary}, c.common, s.Outcome(summary)
	s.reportProgress()
	return &c
}

// isSmaller reports whether a run has fewer faults than the best one, or at most 10% more operations.
func (s *Shrinker[C, S]) isSmaller(o Outcome) bool {
	return len(o.Faults) < len(s.outcome.Faults) || o.Ops*10 <= s.outcome.Ops*11
}

func (s *Shrinker[C, S]) reportProgress() {
	if s.OnProgress != nil {
		s.OnProgress(s.runs, s.best)
	}
}
