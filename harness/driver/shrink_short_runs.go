package driver

import (
	"context"
	"slices"
	"time"

	"ordeal/nemesis"
)

const (
	// sizeMin is the duration of the shortest candidate runs.
	sizeMin = 300 * time.Millisecond
	// sizeStep is the factor between the durations of successive sizes.
	sizeStep = 3
)

const (
	// partsMax is the maximum number of candidates of each type and size.
	partsMax = 12
	// searchRounds is the number of rounds per size. Each uses different parts, systems and second
	// seeds.
	searchRounds = 3
)

// packGap is the gap between faults that are packed into a short run.
const packGap = 60 * time.Millisecond

// searchShortRuns searches for a short run that fails in the same way and is built from parts of
// the long one: single faults, closely packed faults of one family, and time windows. It tries the
// shortest first. These runs are not prefixes of the original. However, a long run mostly waits for
// the right few faults to coincide, and a 300 ms run costs little more than its startup. All runs
// of one size together therefore cost about as much as the original, and a hit is nearly minimal.
//
// It does nothing in real time, and stops after the first size at which it finds a failing run.
func (s *shrinker) searchShortRuns(ctx context.Context) {
	if s.best.Wall {
		return
	}
	whole := s.best.Duration
	for d := sizeMin; 2*d <= whole && ctx.Err() == nil; d *= sizeStep {
		var all []candidate
		for round := range searchRounds {
			parts := slices.Concat(s.singleFaultRuns(d, round), s.familyRuns(d), s.windowRuns(d, round))
			for i, c := range parts {
				c.SecondSeed += uint64(round)
				c.allowMoreOps = true
				// Rotate among the smallest system, the smallest without the first pass applied,
				// and the original.
				systems := append(s.inSmallestSystems(c), c)
				all = append(all, systems[(i+round)%len(systems)])
			}
		}
		if found := s.tryCandidates(ctx, all, 1); found {
			return
		}
	}
}

// singleFaultRuns returns runs with a single fault. It takes the last effective fault of each
// family in round 0, the one before it in round 1, and so on.
func (s *shrinker) singleFaultRuns(d time.Duration, round int) (all []candidate) {
	for _, family := range s.byFamily() {
		if round < len(family) && len(all) < partsMax {
			all = append(all, s.packedRun(d, family[len(family)-1-round]))
		}
	}
	return all
}

// familyRuns returns a run for each family with as many of its last faults as fit into d, if that
// is more than one.
func (s *shrinker) familyRuns(d time.Duration) (all []candidate) {
	for _, family := range s.byFamily() {
		from := len(family)
		takes := packGap
		for from > 0 && takes+family[from-1].For+packGap <= d {
			from--
			takes += family[from].For + packGap
		}
		if len(family)-from > 1 && len(all) < partsMax {
			all = append(all, s.packedRun(d, family[from:]...))
		}
	}
	return all
}

// byFamily groups the effective faults by family, starting with the family that was injected last.
// The faults of each family remain in their original order.
func (s *shrinker) byFamily() (all []nemesis.Schedule) {
	for _, e := range slices.Backward(s.effectiveFaults()) {
		family := nemesis.FamilyOf(e.Fault)
		i := slices.IndexFunc(all, func(f nemesis.Schedule) bool { return nemesis.FamilyOf(f[0].Fault) == family })
		if i < 0 {
			i = len(all)
			all = append(all, nil)
		}
		all[i] = slices.Insert(all[i], 0, e)
	}
	return all
}

// packedRun returns a run of duration d that injects the given faults one after another. They are
// packGap apart, and each is cut so that it ends packGap before the run does.
func (s *shrinker) packedRun(d time.Duration, faults ...nemesis.Entry) candidate {
	part := slices.Clone(faults)
	at := packGap
	for i := range part {
		part[i].At = at
		part[i].For = min(part[i].For, d-at-packGap)
		at += part[i].For + packGap
	}
	return s.with(func(c *candidate) {
		c.faults = part
		c.Duration = d
	})
}

// windowRuns returns time windows of duration d, the latest first, because the run ends right after
// its failure. Windows without faults are skipped. Each round shifts the windows, so that faults
// that one round separates can share a window in the next.
func (s *shrinker) windowRuns(d time.Duration, round int) (all []candidate) {
	shift := d / searchRounds * time.Duration(round)
	for to := s.best.Duration - shift; to > 0 && len(all) < partsMax; to -= d {
		if c := s.window(max(0, to-d), to); len(c.faults) > 0 {
			all = append(all, c)
		}
	}
	return all
}

// window returns the run restricted to the time between from and to, with times relative to from. A
// fault that overlaps an end of the window is cut to fit.
//
// The run lasts at least DurationMin.
func (s *shrinker) window(from, to time.Duration) candidate {
	c := candidate{Config: s.best.Config}
	c.Duration = max(DurationMin, to-from)
	for _, e := range s.best.faults {
		// A fault without a duration is kept even if it lies exactly at the start.
		endedBefore := e.At < from && e.At+e.For <= from
		if endedBefore || e.At >= to {
			continue
		}
		begins := max(e.At, from)
		ends := min(e.At+e.For, to)
		e.At = begins - from
		e.For = ends - begins
		c.faults = append(c.faults, e)
	}
	return c
}
