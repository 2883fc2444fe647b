package shrink

import (
	"context"
	"slices"
	"time"

	"ordeal/nemesis"
)

// The shortest trials that are made of parts take sizeMin, and each next size sizeStep times as long.
const (
	sizeMin  = 300 * time.Millisecond
	sizeStep = 3
)

// partsMax is how many parts of one kind are tried of each size at most, seekRounds how often: each time other parts,
// in other systems, with another second seed.
const (
	partsMax   = 12
	seekRounds = 3
)

// Faults that are tried by themselves are packGap apart.
const packGap = 60 * time.Millisecond

// seek looks for a short trial that fails alike and is made of what the long one did, the shortest ones first: single
// faults, faults of one family close together, and parts of the time. None of these is the trial that it was. But ten
// seconds under faults are mostly waiting for the right few of them to meet, and a trial of a third of a second costs
// little more than its start. So all trials of one size together cost about what the long one did, and what is found is
// nearly as small as it can be.
func (s *Shrinker[C, S]) seek(ctx context.Context) error {
	if s.Tries > 0 {
		return nil
	}
	whole := s.common.Duration
	for d := sizeMin; 2*d <= whole && ctx.Err() == nil; d *= sizeStep {
		var all []candidate[C]
		for round := range seekRounds {
			parts := slices.Concat(s.singles(d, round), s.families(d, round), s.windows(d, round))
			for i, c := range parts {
				c.common.SecondSeed += uint64(round)
				c.lean = true
				all = append(all, s.inSystem(c, i+round))
			}
		}
		if found, err := s.first(ctx, all, 1); found != nil || err != nil {
			return err
		}
	}
	return nil
}

// inSystem is the trial in one of three systems, in turn: the smallest one; that with the first thing that can be taken
// away left as it is, since that may matter; and its own.
func (s *Shrinker[C, S]) inSystem(c candidate[C], turn int) candidate[C] {
	systems := append(s.leaner(c), c)
	return systems[turn%len(systems)]
}

// singles are single faults, of each family the last one that did something; in the next round the one before it.
func (s *Shrinker[C, S]) singles(d time.Duration, round int) (all []candidate[C]) {
	for _, family := range s.byFamily() {
		if round >= len(family) {
			continue
		}
		e := family[len(family)-1-round]
		if all = append(all, s.packed(d, e)); len(all) == partsMax {
			break
		}
	}
	return all
}

// families are as many of the last faults of each family, one after another, as there is time for, where that is more
// than one.
func (s *Shrinker[C, S]) families(d time.Duration, _ int) (all []candidate[C]) {
	for _, family := range s.byFamily() {
		from, takes := len(family), packGap
		for from > 0 && takes+family[from-1].For+packGap <= d {
			from--
			takes += family[from].For + packGap
		}
		if len(family)-from > 1 && len(all) < partsMax {
			all = append(all, s.packed(d, family[from:]...))
		}
	}
	return all
}

// byFamily are the faults that did something, the family first that struck last.
func (s *Shrinker[C, S]) byFamily() (all []nemesis.Schedule) {
	at := map[string]int{}
	for _, e := range slices.Backward(s.effective(s.common.Schedule)) {
		name := nemesis.FamilyOf(e.Fault)
		i, known := at[name]
		if !known {
			i = len(all)
			at[name], all = i, append(all, nil)
		}
		all[i] = append(all[i], e)
	}
	for _, family := range all {
		slices.Reverse(family)
	}
	return all
}

// packed is a trial of length d in which these faults strike one after another.
func (s *Shrinker[C, S]) packed(d time.Duration, faults ...nemesis.Entry) candidate[C] {
	part, at := slices.Clone(faults), packGap
	for i := range part {
		part[i].At = at
		part[i].For = min(part[i].For, d-at-packGap)
		at += part[i].For + packGap
	}
	return s.with(func(c *Common) { c.Schedule, c.Duration = part, d })
}

// windows are parts of the trial that take d, the last one first: the trial was ended behind its failure.
func (s *Shrinker[C, S]) windows(d time.Duration, round int) (all []candidate[C]) {
	shift := d / seekRounds * time.Duration(round)
	for to := s.common.Duration - shift; to > 0 && len(all) < partsMax; to -= d {
		if c := s.part(max(0, to-d), to); len(c.common.Schedule) > 0 {
			all = append(all, c)
		}
	}
	return all
}

// part leaves the time between from and to.
func (s *Shrinker[C, S]) part(from, to time.Duration) candidate[C] {
	return s.with(func(c *Common) {
		c.Duration = max(DurationMin, to-from)
		c.Schedule = between(s.common.Schedule, from, to)
	})
}

// between is what happens of a schedule from one time to another, counted from the first.
func between(all nemesis.Schedule, from, to time.Duration) (part nemesis.Schedule) {
	for _, e := range all {
		if e.At >= to || e.At < from && e.At+e.For <= from {
			continue
		}
		begins, ends := max(e.At, from), min(e.At+e.For, to)
		e.At, e.For = begins-from, ends-begins
		part = append(part, e)
	}
	return part
}
