// Package shrink makes a failing trial small, whatever system it is of: it tries trials with less of everything, and
// keeps each that fails in one of the ways in which the first one did. Less is a shorter time under faults, fewer
// faults and clients, faults that are over sooner, and what else only trials of one system have (Pass).
//
// A smaller trial is another trial, so a failure that needs luck may be missed in it. Each candidate is therefore tried
// with other second seeds too, which leave its faults as they are. What comes out fails for certain: it has been seen
// to, and a trial is the same each time.
//
// What is tried at the end of each trial may be all that it takes, so that comes first. If not, the trial is cut where
// it failed, and no more time is spent on healing systems. Then small trials are made of its parts, the shortest ones
// first (seek.go): to take a long trial apart costs its length each time, and it seldom fails the same way without one
// of its faults. What is found is taken apart by the delta debugging of Zeller and Hildebrandt (Simplifying and
// Isolating Failure-Inducing Input, 2002) over several kinds of things in turn, until a round gains little or the time
// is up.
package shrink

import (
	"context"
	"errors"
	"slices"
	"time"

	"ordeal/nemesis"
	"ordeal/world"
)

// DurationMin is the shortest time under faults that is tried, bareTime that of a trial without any.
const (
	DurationMin = 20 * time.Millisecond
	bareTime    = 100 * time.Millisecond
)

// Common is what trials of every system have, and can have less of.
type Common struct {
	Duration time.Duration
	Clients  int
	Schedule nemesis.Schedule
	// SecondSeed draws everything anew but the schedule.
	SecondSeed uint64
	// Unhealed trials end when the faults do.
	Unhealed bool
}

// Outcome is what has to be known of a trial that was made.
type Outcome struct {
	Failed bool
	// Kinds names the ways in which it failed, the most telling one first.
	Kinds []string
	// FailedAfter is how long faults had been striking when it failed; 0 if it showed only after that.
	FailedAfter time.Duration
	// Ops is how many operations clients did.
	Ops    int
	Faults []world.FaultRecord
	// EndS is when the run ended, in seconds on the clock of its world. Later faults had no turn.
	EndS float64
}

// Shrinker is a search among trials that are made of C, and leave S. Its fields are set before Shrink and not changed
// afterwards.
type Shrinker[C, S any] struct {
	// Run makes trials until one of them fits, and returns its index and summary; none if none does, or ctx ended
	// first. It may make several at a time, but asks whether they fit one after another.
	Run func(ctx context.Context, trials []C, fits func(*S) bool) (int, *S, error)
	// With returns a trial with other common parts. Without a schedule it must have no faults.
	With func(C, Common) C
	// Outcome says what there is to know of a summary.
	Outcome func(*S) Outcome
	// Alike says whether two kinds of failure may be of one mistake.
	Alike func(a, b string) bool
	// Passes take away what only trials of this system have.
	Passes []Pass[C]
	// Tries, if above 0, is how often each candidate is made, for trials that are not the same each time. No trial is then
	// sought that is made of parts of the one that failed: that takes more of them than there is time for.
	Tries int
	// Told, if not nil, is called after each trial that was made, and whenever a smaller one has been found.
	Told func(Progress[C, S])

	// kinds are the ways in which the trial has failed that is to be made smaller.
	kinds []string
	best  Found[C, S]
	// common and outcome are those of the best one.
	common  Common
	outcome Outcome
	made    int
	// round counts how often the trial was taken apart: each time with other second seeds.
	round int
}

// Found is a trial that fails.
type Found[C, S any] struct {
	Config  C
	Summary *S
}

// Progress is how far a search is.
type Progress[C, S any] struct {
	// Made is how many trials were made.
	Made int
	Best Found[C, S]
}

// candidate is a smaller trial.
type candidate[C any] struct {
	config C
	common Common
	// lean trials may have more operations than the best one: they are short.
	lean  bool
	place place
}

// Shrink returns the smallest trial that it has found to fail as the one given does, when nothing can be made smaller
// or ctx ends. The trial must have failed, and common must be what it has. An error is that of a trial that could not
// be made.
func (s *Shrinker[C, S]) Shrink(ctx context.Context, from Found[C, S], common Common) (Found[C, S], error) {
	s.best, s.common, s.outcome = from, common, s.Outcome(from.Summary)
	s.kinds = s.outcome.Kinds
	if err := s.begin(ctx); err != nil {
		return s.best, err
	}
	if err := s.takeApart(ctx); err != nil {
		return s.best, err
	}
	s.round = 0 // what is simpler needs no other second seed
	for _, pass := range s.simpler(common.SecondSeed) {
		if err := s.exhaust(ctx, pass); err != nil {
			return s.best, err
		}
	}
	return s.best, s.tidy(ctx)
}

// tidy leaves out the faults that did nothing or had no turn, even if the time has run out: it takes two trials, and a
// schedule is read by people. In wall time a trial may take minutes, so there it keeps to the time.
func (s *Shrinker[C, S]) tidy(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil
	}
	if s.Tries == 0 {
		ctx = context.WithoutCancel(ctx)
	}
	if _, err := s.first(ctx, s.withoutLate(), 1); err != nil {
		return err
	}
	_, err := s.first(ctx, s.withoutIdle(0), 1)
	return err
}

// takeApart makes the trial smaller in all ways, round after round, each with other second seeds, until a round has
// gained little.
func (s *Shrinker[C, S]) takeApart(ctx context.Context) error {
	for gained := true; gained && ctx.Err() == nil; s.round++ {
		before, ops := s.common, s.outcome.Ops
		steps := []func(context.Context) error{s.smallerAll, s.seek}
		if !s.common.Unhealed {
			// Healing takes longest, however few clients there were. A part of the trial may fail without.
			slices.Reverse(steps)
		}
		for _, step := range append(steps, s.withFewerFaults) {
			if err := step(ctx); err != nil {
				return err
			}
		}
		gained = len(s.common.Schedule) < len(before.Schedule) || s.common.Clients < before.Clients ||
			4*s.common.Duration < 3*before.Duration || 4*s.outcome.Ops < 3*ops
	}
	return nil
}

// smallerAll makes the trial smaller as a whole.
func (s *Shrinker[C, S]) smallerAll(ctx context.Context) error {
	for _, pass := range s.passes() {
		if err := s.exhaust(ctx, pass); err != nil {
			return err
		}
	}
	return nil
}

// withFewerFaults takes faults away, of which there may be many, so this comes last.
func (s *Shrinker[C, S]) withFewerFaults(ctx context.Context) error {
	faults := func() int { return len(s.common.Schedule) }
	return s.exhaust(ctx, pass[C]{faults, s.fewerFaults, usualSeeds})
}

// begin tries what makes a trial much smaller at once: one that has hardly begun when it ends, and to end it where it
// failed.
func (s *Shrinker[C, S]) begin(ctx context.Context) error {
	if found, err := s.first(ctx, s.bare(), manySeeds); err != nil || found != nil {
		return err
	}
	if _, err := s.first(ctx, s.untilFailed(0), 1); err != nil {
		return err
	}
	return s.halve(ctx)
}

// halve leaves half of the time under faults, again and again, where the failure shows only after them. It may need luck, so
// a short trial must be made many times, and a trial of processes takes a second even if it is short. Few of half the time
// have gained most already when the search for a short one begins.
func (s *Shrinker[C, S]) halve(ctx context.Context) error {
	for s.Tries == 0 && s.outcome.FailedAfter == 0 && s.common.Duration >= 2*sizeMin {
		half, whole := (s.common.Duration / 2).Truncate(time.Millisecond), s.common.Duration
		found, err := s.first(ctx, []candidate[C]{s.part(0, half), s.part(half, whole)}, usualSeeds)
		if err != nil || found == nil {
			return err
		}
	}
	return nil
}

// place is where a candidate is among those of a pass: the at-th of those that have so many parts less.
type place struct{ parts, at int }

// exhaust takes away all that a pass can: first large parts, then ones of half the size and so on. What could not be
// taken away is not tried again when something else was.
func (s *Shrinker[C, S]) exhaust(ctx context.Context, p pass[C]) error {
	for from := (place{parts: p.parts()}); ctx.Err() == nil; {
		var all []candidate[C]
		for parts := min(from.parts, p.parts()); parts >= 1; parts /= 2 {
			for at, c := range p.smaller(parts) {
				if c.place = (place{parts, at}); parts < from.parts || at >= from.at {
					all = append(all, c)
				}
			}
		}
		found, err := s.first(ctx, all, min(max(int(seedsTime/s.common.Duration), 1), p.seeds))
		if err != nil || found == nil {
			return err
		}
		from = found.place
	}
	return nil
}

// first tries candidates, each with so many second seeds, and takes the first that fails in the right way: nil if none
// does.
func (s *Shrinker[C, S]) first(ctx context.Context, all []candidate[C], seeds int) (*candidate[C], error) {
	if len(all) == 0 {
		return nil, nil
	}
	if s.Tries > 0 {
		seeds = s.Tries
	}
	var tried []candidate[C]
	var trials []C
	for more := range seeds {
		// All candidates with the second seed that they have, then all with another one.
		for _, c := range all {
			c.common.SecondSeed += uint64(s.round*seeds + more)
			tried, trials = append(tried, c), append(trials, s.With(c.config, c.common))
		}
	}
	i, summary, err := s.Run(ctx, trials, func(sum *S) bool {
		s.made++
		s.tell()
		o := s.Outcome(sum)
		return o.Failed && s.alike(o) && (all[0].lean || s.smaller(o))
	})
	if err != nil || summary == nil {
		return nil, err
	}
	c := tried[i]
	s.best, s.common, s.outcome = Found[C, S]{Config: trials[i], Summary: summary}, c.common, s.Outcome(summary)
	s.tell()
	return &c, nil
}

// alike says whether a trial has failed by what is sought: the first, and most telling, way in which each has failed.
func (s *Shrinker[C, S]) alike(o Outcome) bool {
	return len(o.Kinds) > 0 && len(s.kinds) > 0 && s.Alike(s.kinds[0], o.Kinds[0])
}

// smaller says whether a trial is no longer than the best one, give or take a tenth. Fewer faults are worth more
// operations.
func (s *Shrinker[C, S]) smaller(o Outcome) bool {
	return len(o.Faults) < len(s.outcome.Faults) || o.Ops*10 <= s.outcome.Ops*11
}

func (s *Shrinker[C, S]) tell() {
	if s.Told != nil {
		s.Told(Progress[C, S]{Made: s.made, Best: s.best})
	}
}
