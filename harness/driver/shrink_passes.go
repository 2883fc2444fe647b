package driver

import (
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// Each pass proposes smaller variants of the best run, and never performs them. Where a pass takes
// a number of parts, a larger number removes more; exhaust starts with the largest and halves it.

// ShrinkPass shrinks a system-specific part of a configuration, such as the number of regions.
type ShrinkPass struct {
	// Parts returns the maximum number of parts that can be removed.
	Parts func(harness.Config) int
	// Smaller returns configurations with n parts removed. It must not modify c.
	Smaller func(c harness.Config, n int) []harness.Config
}

// pass shrinks one dimension of a run.
type pass struct {
	// parts returns the maximum number of parts that can be removed from the best run.
	parts func() int
	// smaller returns the candidates with n parts removed, for n from 1 to parts.
	smaller func(n int) []candidate
	// seeds is the maximum number of second seeds per candidate.
	seeds int
}

const (
	// defaultSeeds is the number of second seeds per candidate and round for important passes.
	defaultSeeds = 3
	// manySeeds is that number for important passes that are also cheap.
	manySeeds = 6
	// seedsTime bounds the virtual time that the seeds of one candidate take together.
	seedsTime = 3 * time.Second
)

// passes returns the main passes in order of benefit. Fewer clients and a shorter duration speed up
// all later runs.
func (s *shrinker) passes() []pass {
	smallestSystems := func(int) []candidate { return s.inSmallestSystems(s.copyOfBest()) }
	return []pass{
		{parts: fixedParts(1), smaller: s.truncatedAtFailure, seeds: 1},
		{parts: func() int { return len(s.best.Companions) }, smaller: s.fewerCompanions, seeds: defaultSeeds},
		{parts: fixedParts(1), smaller: s.withoutIneffective, seeds: 1},
		{parts: fixedParts(1), smaller: smallestSystems, seeds: 1},
		{parts: fixedParts(2), smaller: s.fewerClients, seeds: manySeeds},
		{parts: fixedParts(timeSteps), smaller: s.shorterRuns, seeds: 1},
	}
}

// fixedParts returns pass.parts for a pass whose number of parts does not depend on the run.
func fixedParts(n int) func() int { return func() int { return n } }

// simplifyingPasses returns passes that mainly make a small run easier to read, so they are applied
// once. The first restores the original second seed.
func (s *shrinker) simplifyingPasses(secondSeed uint64) (all []pass) {
	restoreSeed := func(int) []candidate {
		if s.best.SecondSeed == secondSeed {
			return nil
		}
		return []candidate{s.with(func(c *candidate) { c.SecondSeed = secondSeed })}
	}
	all = append(all, pass{parts: fixedParts(1), smaller: restoreSeed, seeds: 1})
	all = append(all, pass{parts: fixedParts(1), smaller: s.truncatedAtFailure, seeds: 1})
	all = append(all, pass{parts: fixedParts(1), smaller: s.withoutIdleClients, seeds: 1})
	all = append(all, pass{parts: func() int { return len(s.best.plan().Steps) }, smaller: s.fewerSteps, seeds: 1})
	for _, p := range s.driver.Passes {
		smaller := func(n int) (all []candidate) {
			for _, config := range p.Smaller(s.best.Config, n) {
				all = append(all, candidate{Config: config, faults: s.best.faults})
			}
			return all
		}
		all = append(all, pass{parts: func() int { return p.Parts(s.best.Config) }, smaller: smaller, seeds: 1})
	}
	return append(all, pass{parts: fixedParts(2), smaller: s.shorterFaults, seeds: 1})
}

// timeSteps is the number of parts into which a duration is split. The largest cut leaves one part.
const timeSteps = 8

// faultMin is the minimum duration to which a fault is shortened.
const faultMin = 20 * time.Millisecond

// copyOfBest returns a copy of the best run, whose faults the caller may modify.
func (s *shrinker) copyOfBest() candidate {
	return candidate{Config: s.best.Config, faults: slices.Clone(s.best.faults)}
}

// with returns a changed copy of the best run.
func (s *shrinker) with(change func(*candidate)) candidate {
	c := s.copyOfBest()
	change(&c)
	return c
}

// withoutFaults returns very short runs without faults, in the original system and in the smallest
// systems. Clients usually perform the fewest operations in the original one.
func (s *shrinker) withoutFaults() []candidate {
	isMinimal := s.runs > 0 && len(s.best.faults) == 0 && s.best.Duration <= noFaultsDuration
	if isMinimal || s.best.Script != nil {
		return nil
	}
	c := s.with(func(c *candidate) {
		c.faults = nil
		c.Duration = min(c.Duration, noFaultsDuration)
	})
	c.allowMoreOps = true
	return append([]candidate{c}, s.inSmallestSystems(c)...)
}

// inSmallestSystems returns c in the smallest systems: first with all passes except the first
// applied, since the first may matter, and then with all of them applied. It returns nil if there
// are no system-specific passes.
func (s *shrinker) inSmallestSystems(c candidate) (all []candidate) {
	// first is the index of the first pass that is applied: 1 if there are several, and then 0.
	for first := min(2, len(s.driver.Passes)) - 1; first >= 0; first-- {
		small := c
		parts := 0
		for _, p := range s.driver.Passes[first:] {
			if n := p.Parts(small.Config); n > 0 {
				small.Config = p.Smaller(small.Config, n)[0]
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
func (s *shrinker) truncatedAtFailure(int) []candidate {
	failed := s.failedAfter()
	if failed == 0 {
		return nil
	}
	d := max(DurationMin, failed.Truncate(time.Millisecond)+time.Millisecond)
	savesLittle := d > s.best.Duration/timeSteps*(timeSteps-1)
	if s.best.Unhealed && savesLittle {
		return nil
	}
	c := s.window(0, min(d, s.best.Duration))
	c.Unhealed = true
	if c.Script != nil {
		isLate := func(l workloads.Line) bool { return l.At > c.Duration }
		c = c.withLines(slices.DeleteFunc(slices.Clone(c.Script.Lines), isLate))
	}
	return []candidate{c}
}

// fewerSteps returns runs with n consecutive steps removed.
func (s *shrinker) fewerSteps(n int) (all []candidate) {
	for at := 0; at < len(s.best.plan().Steps); at += n {
		plan := s.best.plan()
		plan.Steps = slices.Delete(plan.Steps, at, min(at+n, len(plan.Steps)))
		all = append(all, s.with(func(c *candidate) { c.Schedule = plan.String() }))
	}
	return all
}

// withoutIneffective removes the faults that had no effect. It returns nil if there are none.
func (s *shrinker) withoutIneffective(int) []candidate {
	c := s.with(func(c *candidate) { c.faults = s.effectiveFaults() })
	if len(c.faults) == len(s.best.faults) {
		return nil
	}
	return []candidate{c}
}

// withoutUnstarted removes the trailing faults that never started. The run is otherwise identical.
func (s *shrinker) withoutUnstarted() []candidate {
	late := 0
	for _, f := range s.summary.Faults {
		if f.AtS >= s.summary.VirtualS {
			late++
		}
	}
	if late == 0 || late > len(s.best.faults) {
		return nil
	}
	return []candidate{s.with(func(c *candidate) {
		c.faults = c.faults[:len(c.faults)-late]
	})}
}

// effectiveFaults returns the faults that took effect in the best run. A summary identifies faults
// only by their text, so among equal faults the earliest are kept.
func (s *shrinker) effectiveFaults() nemesis.Schedule {
	left := map[string]int{}
	for _, f := range s.summary.Faults {
		if f.TookEffect {
			left[f.Fault]++
		}
	}
	return slices.DeleteFunc(slices.Clone(s.best.faults), func(e nemesis.Entry) bool {
		text := nemesis.Text(e.Fault)
		left[text]--
		return left[text] < 0
	})
}

// shorterRuns returns runs without the end or without the beginning. With the same second seed, a
// run is a prefix of the original, so in that case it is not cut off before its failure.
//
// n is the number of time steps to remove, from 1 to timeSteps.
func (s *shrinker) shorterRuns(n int) (all []candidate) {
	whole := s.best.Duration
	d := (whole / timeSteps * time.Duration(timeSteps-n)).Truncate(time.Millisecond)
	if n == timeSteps {
		d = DurationMin
	}
	if d < DurationMin || d >= whole {
		return nil
	}
	if s.round > 0 || s.failedAfter() == 0 {
		all = append(all, s.window(0, d))
	}
	return append(all, s.window(whole-d, whole))
}

// fewerFaults returns runs with n consecutive faults removed. The removed ranges do not overlap,
// and the last one may be shorter.
func (s *shrinker) fewerFaults(n int) (all []candidate) {
	for at := 0; at < len(s.best.faults); at += n {
		end := min(at+n, len(s.best.faults))
		all = append(all, s.with(func(c *candidate) {
			c.faults = slices.Delete(c.faults, at, end)
		}))
	}
	return all
}

// fewerCompanions returns runs with n consecutive companions removed. The main workload stays,
// because it determines the system's settings.
func (s *shrinker) fewerCompanions(n int) (all []candidate) {
	for at := 0; at+n <= len(s.best.Companions); at++ {
		all = append(all, s.with(func(c *candidate) {
			c.Companions = slices.Delete(slices.Clone(c.Companions), at, at+n)
		}))
	}
	return all
}

// fewerClients halves the number of clients or, if parts is 2, reduces it to one. It returns nil if
// no client would be left.
func (s *shrinker) fewerClients(parts int) []candidate {
	left := s.best.Clients / 2
	if parts == 2 {
		left = min(left, 1)
	}
	// A single client is proposed only once, for 2 parts.
	if left == 0 || (parts == 1 && left == 1) {
		return nil
	}
	return []candidate{s.with(func(c *candidate) { c.Clients = left })}
}

// shorterFaults halves the duration of one fault or, if parts is 2, reduces it to faultMin. There
// is one candidate for each fault that becomes shorter without falling below faultMin.
func (s *shrinker) shorterFaults(parts int) (all []candidate) {
	for i, e := range s.best.faults {
		less := faultMin
		if parts == 1 {
			less = (e.For / 2).Truncate(time.Millisecond)
		}
		if less >= faultMin && less < e.For {
			all = append(all, s.with(func(c *candidate) { c.faults[i].For = less }))
		}
	}
	return all
}
