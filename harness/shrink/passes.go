package shrink

import (
	"slices"
	"time"

	"ordeal/nemesis"
)

// Pass shrinks a system-specific part of a configuration, such as the number of regions.
type Pass[C any] struct {
	// Parts returns the maximum number of parts that can be removed.
	Parts func(C) int
	// Smaller returns configurations with n parts removed. It must not modify c.
	Smaller func(c C, n int) []C
}

// pass shrinks one dimension of a run.
type pass[C any] struct {
	parts   func() int
	smaller func(n int) []candidate[C]
	// seeds is the maximum number of second seeds per candidate.
	seeds int
}

// Numbers of second seeds per candidate and round: the default for important passes, and manySeeds
// for those that are also cheap. Together, the seeds take at most seedsTime of virtual time.
const (
	defaultSeeds = 3
	manySeeds    = 6
	seedsTime    = 3 * time.Second
)

// passes returns the main passes in order of benefit. Fewer clients and a shorter duration speed up
// all later runs.
func (s *Shrinker[C, S]) passes() []pass[C] {
	one := func() int { return 1 }
	return []pass[C]{
		{one, s.truncatedAtFailure, 1},
		{one, s.withoutIneffective, 1},
		{one, func(int) []candidate[C] { return s.inSmallestSystems(s.with(func(*Common) {})) }, 1},
		{func() int { return 2 }, s.fewerClients, manySeeds},
		{func() int { return timeSteps }, s.shorterRuns, 1},
	}
}

// simplifyingPasses returns passes that mainly make a small run easier to read, so they are applied once. The
// first restores the original second seed.
func (s *Shrinker[C, S]) simplifyingPasses(secondSeed uint64) (all []pass[C]) {
	one := func() int { return 1 }
	all = append(all, pass[C]{one, func(int) []candidate[C] {
		if s.common.SecondSeed == secondSeed {
			return nil
		}
		return []candidate[C]{s.with(func(c *Common) { c.SecondSeed = secondSeed })}
	}, 1})
	for _, p := range s.Passes {
		all = append(all, pass[C]{func() int { return p.Parts(s.best.Config) }, s.adaptPass(p), 1})
	}
	return append(all, pass[C]{func() int { return 2 }, s.shorterFaults, 1})
}

// adaptPass adapts a system-specific Pass.
func (s *Shrinker[C, S]) adaptPass(p Pass[C]) func(n int) []candidate[C] {
	return func(n int) (all []candidate[C]) {
		for _, smaller := range p.Smaller(s.best.Config, n) {
			all = append(all, candidate[C]{config: smaller, common: s.common})
		}
		return all
	}
}

// timeSteps is the number of parts into which a duration is split. The largest cut leaves one part.
const timeSteps = 8

// faultMin is the minimum duration to which a fault is shortened.
const faultMin = 20 * time.Millisecond

func (s *Shrinker[C, S]) with(change func(*Common)) candidate[C] {
	c := candidate[C]{config: s.best.Config, common: s.common}
	c.common.Schedule = slices.Clone(s.common.Schedule)
	change(&c.common)
	return c
}

// withoutFaults returns very short runs without faults, in the original system and in the smallest systems.
// Clients usually perform the fewest operations in the original one.
func (s *Shrinker[C, S]) withoutFaults() []candidate[C] {
	c := s.with(func(c *Common) { c.Schedule, c.Duration = nil, min(c.Duration, noFaultsDuration) })
	c.allowMoreOps = true
	return append([]candidate[C]{c}, s.inSmallestSystems(c)...)
}

// inSmallestSystems returns c in the smallest systems: first with all passes except the first applied, since
// the first may matter, and then with all of them applied. It returns nil if there are no
// system-specific passes.
func (s *Shrinker[C, S]) inSmallestSystems(c candidate[C]) (all []candidate[C]) {
	for first := min(2, len(s.Passes)) - 1; first >= 0; first-- {
		small, parts := c, 0
		for _, p := range s.Passes[first:] {
			if n := p.Parts(small.config); n > 0 {
				small.config = p.Smaller(small.config, n)[0]
				parts += n
			}
		}
		if parts > 0 {
			all = append(all, small)
		}
	}
	return all
}

// truncatedAtFailure ends the run right after its failure, if that time is known and doing so skips
// healing or saves more than one time step. The run is identical up to that point, so it still
// fails.
func (s *Shrinker[C, S]) truncatedAtFailure(int) []candidate[C] {
	failed := s.outcome.FailedAfter
	d := max(DurationMin, failed.Truncate(time.Millisecond)+time.Millisecond)
	if failed == 0 || s.common.Unhealed && d > s.common.Duration/timeSteps*(timeSteps-1) {
		return nil
	}
	c := s.window(0, min(d, s.common.Duration))
	c.common.Unhealed = true
	return []candidate[C]{c}
}

// withoutIneffective removes the faults that had no effect.
func (s *Shrinker[C, S]) withoutIneffective(int) []candidate[C] {
	c := s.with(func(c *Common) { c.Schedule = s.effectiveFaults(c.Schedule) })
	if len(c.common.Schedule) == len(s.common.Schedule) {
		return nil
	}
	return []candidate[C]{c}
}

// withoutUnstarted removes the trailing faults that never started. The run is otherwise identical.
func (s *Shrinker[C, S]) withoutUnstarted() []candidate[C] {
	late := 0
	for _, f := range s.outcome.Faults {
		if f.AtS >= s.outcome.EndS {
			late++
		}
	}
	if late == 0 || late > len(s.common.Schedule) {
		return nil
	}
	return []candidate[C]{s.with(func(c *Common) {
		c.Schedule = c.Schedule[:len(c.Schedule)-late]
	})}
}

// effectiveFaults returns the faults that took effect in the best run.
func (s *Shrinker[C, S]) effectiveFaults(all nemesis.Schedule) nemesis.Schedule {
	left := map[string]int{}
	for _, f := range s.outcome.Faults {
		if f.TookEffect {
			left[f.Fault]++
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(e nemesis.Entry) bool {
		left[nemesis.Text(e.Fault)]--
		return left[nemesis.Text(e.Fault)] < 0
	})
}

// shorterRuns returns runs without the end or without the beginning. With the same second seed, a run
// is a prefix of the original, so in that case it is not cut off before its failure.
func (s *Shrinker[C, S]) shorterRuns(n int) (all []candidate[C]) {
	whole := s.common.Duration
	d := (whole / timeSteps * time.Duration(timeSteps-n)).Truncate(time.Millisecond)
	if n == timeSteps {
		d = DurationMin
	}
	if d < DurationMin || d >= whole {
		return nil
	}
	if s.round > 0 || s.outcome.FailedAfter == 0 {
		all = append(all, s.window(0, d))
	}
	return append(all, s.window(whole-d, whole))
}

// fewerFaults returns runs with n consecutive faults removed.
func (s *Shrinker[C, S]) fewerFaults(n int) (all []candidate[C]) {
	for at := 0; at < len(s.common.Schedule); at += n {
		end := min(at+n, len(s.common.Schedule))
		all = append(all, s.with(func(c *Common) {
			c.Schedule = slices.Delete(c.Schedule, at, end)
		}))
	}
	return all
}

// fewerClients halves the number of clients or, if parts is 2, reduces it to one.
func (s *Shrinker[C, S]) fewerClients(parts int) []candidate[C] {
	left := s.common.Clients / 2
	if parts == 2 {
		left = min(left, 1)
	}
	if left == 0 || parts == 1 && left == 1 {
		return nil
	}
	return []candidate[C]{s.with(func(c *Common) { c.Clients = left })}
}

// shorterFaults halves the duration of one fault or, if parts is 2, reduces it to faultMin.
func (s *Shrinker[C, S]) shorterFaults(parts int) (all []candidate[C]) {
	for i, e := range s.common.Schedule {
		less := faultMin
		if parts == 1 {
			less = (e.For / 2).Truncate(time.Millisecond)
		}
		if less >= faultMin && less < e.For {
			all = append(all, s.with(func(c *Common) { c.Schedule[i].For = less }))
		}
	}
	return all
}
