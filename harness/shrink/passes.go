package shrink

import (
	"slices"
	"time"

	"ordeal/nemesis"
)

// Pass makes smaller what only trials of one system have, such as its number of regions.
type Pass[C any] struct {
	// Parts is how many things can be taken away at most.
	Parts func(C) int
	// Smaller returns the trials without n of them. It leaves the one that it is given as it is.
	Smaller func(c C, n int) []C
}

// pass makes one kind of thing smaller.
type pass[C any] struct {
	parts   func() int
	smaller func(n int) []candidate[C]
	// seeds is how many second seeds each candidate gets at most.
	seeds int
}

// usualSeeds is how many second seeds a candidate gets in a round where much depends on it, manySeeds where it costs
// little as well. All of them together take no longer than seedsTime, of virtual time.
const (
	usualSeeds = 3
	manySeeds  = 6
	seedsTime  = 3 * time.Second
)

// passes are in the order in which most is gained: few clients and a short time make all that follows quick.
func (s *Shrinker[C, S]) passes() []pass[C] {
	one := func() int { return 1 }
	return []pass[C]{
		{one, s.untilFailed, 1},
		{one, s.withoutIdle, 1},
		{one, func(int) []candidate[C] { return s.leaner(s.with(func(*Common) {})) }, 1},
		{func() int { return 2 }, s.fewerClients, manySeeds},
		{func() int { return timeSteps }, s.shorter, 1},
	}
}

// simpler are passes that make a small trial easier to read, but hardly smaller, so one time is enough. The first gives
// it back the second seed that the trial had in the beginning.
func (s *Shrinker[C, S]) simpler(secondSeed uint64) (all []pass[C]) {
	one := func() int { return 1 }
	all = append(all, pass[C]{one, func(int) []candidate[C] {
		if s.common.SecondSeed == secondSeed {
			return nil
		}
		return []candidate[C]{s.with(func(c *Common) { c.SecondSeed = secondSeed })}
	}, 1})
	for _, p := range s.Passes {
		all = append(all, pass[C]{func() int { return p.Parts(s.best.Config) }, s.special(p), 1})
	}
	return append(all, pass[C]{func() int { return 2 }, s.shorterFaults, 1})
}

// special is a pass over what only trials of this system have.
func (s *Shrinker[C, S]) special(p Pass[C]) func(n int) []candidate[C] {
	return func(n int) (all []candidate[C]) {
		for _, smaller := range p.Smaller(s.best.Config, n) {
			all = append(all, candidate[C]{config: smaller, common: s.common})
		}
		return all
	}
}

// timeSteps is into how many parts a time is cut: the largest cut leaves one in so many.
const timeSteps = 8

// faultMin is the shortest time that a fault is cut to.
const faultMin = 20 * time.Millisecond

func (s *Shrinker[C, S]) with(change func(*Common)) candidate[C] {
	c := candidate[C]{config: s.best.Config, common: s.common}
	c.common.Schedule = slices.Clone(s.common.Schedule)
	change(&c.common)
	return c
}

// bare is a trial without faults that has hardly begun when it ends, in its own system, where clients mostly
// do least then, and in the smallest ones.
func (s *Shrinker[C, S]) bare() []candidate[C] {
	c := s.with(func(c *Common) { c.Schedule, c.Duration = nil, min(c.Duration, bareTime) })
	c.lean = true
	return append([]candidate[C]{c}, s.leaner(c)...)
}

// leaner is a trial in the smallest systems: one that keeps what the first of the passes takes, since that may matter,
// and then one from which they have taken all that they can. There are none where only the common parts can be made smaller.
func (s *Shrinker[C, S]) leaner(c candidate[C]) (all []candidate[C]) {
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

// untilFailed ends the trial right behind its failure, if that is known and spares more than the last of timeSteps, or
// that the system is healed. Up to there it is the same trial, so this does not miss it.
func (s *Shrinker[C, S]) untilFailed(int) []candidate[C] {
	failed := s.outcome.FailedAfter
	d := max(DurationMin, failed.Truncate(time.Millisecond)+time.Millisecond)
	if failed == 0 || s.common.Unhealed && d > s.common.Duration/timeSteps*(timeSteps-1) {
		return nil
	}
	c := s.part(0, min(d, s.common.Duration))
	c.common.Unhealed = true
	return []candidate[C]{c}
}

// withoutIdle leaves out the faults that did nothing.
func (s *Shrinker[C, S]) withoutIdle(int) []candidate[C] {
	c := s.with(func(c *Common) { c.Schedule = s.effective(c.Schedule) })
	if len(c.common.Schedule) == len(s.common.Schedule) {
		return nil
	}
	return []candidate[C]{c}
}

// withoutLate leaves out the last faults, those that had no turn. It is the same trial up to there.
func (s *Shrinker[C, S]) withoutLate() []candidate[C] {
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

// effective are the faults that did something in the best trial.
func (s *Shrinker[C, S]) effective(all nemesis.Schedule) nemesis.Schedule {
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

// shorter ends the trial earlier, or leaves out its beginning. With the same second seed it is the same trial up to
// where it ends, so it is not ended before its failure then.
func (s *Shrinker[C, S]) shorter(n int) (all []candidate[C]) {
	whole := s.common.Duration
	d := (whole / timeSteps * time.Duration(timeSteps-n)).Truncate(time.Millisecond)
	if n == timeSteps {
		d = DurationMin
	}
	if d < DurationMin || d >= whole {
		return nil
	}
	if s.round > 0 || s.outcome.FailedAfter == 0 {
		all = append(all, s.part(0, d))
	}
	return append(all, s.part(whole-d, whole))
}

// fewerFaults leaves out n faults in a row.
func (s *Shrinker[C, S]) fewerFaults(n int) (all []candidate[C]) {
	for at := 0; at < len(s.common.Schedule); at += n {
		end := min(at+n, len(s.common.Schedule))
		all = append(all, s.with(func(c *Common) {
			c.Schedule = slices.Delete(c.Schedule, at, end)
		}))
	}
	return all
}

// fewerClients leaves half of the clients, or, with two parts less, one.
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

// shorterFaults ends a fault after half its time, or, with two parts less, at once.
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
