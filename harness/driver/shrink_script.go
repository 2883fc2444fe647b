package driver

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"time"

	"ordeal/workloads"
)

const (
	// readableParts is the number of calls and faults up to which a run is small enough to read.
	readableParts = 20

	// A run that has all needed parts may still pass, because its timing differs. These are the
	// assumed probabilities that it fails. The lower one makes the search persist.
	readableRecurrence = 0.9
	largeRecurrence    = 0.5

	// subsetsMax bounds the consecutive subsets of a large run that are tried with one second seed.
	subsetsMax = 12
	// otherSeedsMax bounds the further second seeds.
	otherSeedsMax = 12
)

// reduceScript turns the best run into a script, and removes calls, faults and idle time.
func (s *shrinker) reduceScript(ctx context.Context) {
	for first := true; s.canScript() && ctx.Err() == nil; first = false {
		halved := s.removeParts(ctx)
		if s.best.Script == nil {
			return
		}
		if first && len(s.best.faults) > 1 {
			// Either the faults matter or they do not, while the estimates treat them as independent.
			s.tryCandidates(ctx, s.fewerFaults(len(s.best.faults)), 1)
		}
		before := s.best.Duration
		s.tryCandidates(ctx, s.withoutIdleTime(), 1)
		if !halved && (s.isReadable() || 2*s.best.Duration > before) {
			return
		}
	}
}

// canScript reports whether the best run is simulated, and has recorded its calls.
func (s *shrinker) canScript() bool { return !s.best.Wall && s.summary.Script != nil }

// isReadable reports whether the best run is a script of few parts.
func (s *shrinker) isReadable() bool {
	return s.best.Script != nil && len(s.best.Script.Lines)+len(s.best.faults) <= readableParts
}

// removeParts removes calls and faults by probabilistic delta debugging (Wang et al., "Probabilistic
// Delta Debugging", 2021). It returns true as soon as half of them are gone, since the smaller run may
// have failed elsewhere, and then gives better estimates.
func (s *shrinker) removeParts(ctx context.Context) (halved bool) {
	base := s.copyOfBest()
	if truncated := s.truncatedAtFailure(0); truncated != nil && s.best.Unhealed {
		base = truncated[0]
	}
	parts := slices.Concat(callParts(s.summary.Script, base), faultParts(base.faults, s.effectiveFaults()))
	if len(parts) == 0 && base.Script == nil {
		s.tryCandidates(ctx, []candidate{base.withParts(nil)}, 1)
	}

	strategies := []strategy{likelySubsets, withoutPeriods, withOtherSeeds}
	for initial := len(parts); 2*len(parts) > initial; {
		i := slices.IndexFunc(strategies, func(runs strategy) bool { return s.tryEach(ctx, runs(base, parts)) })
		if i < 0 {
			return false
		}
		strategies[0], strategies[i] = strategies[i], strategies[0] // it is likely to succeed again
		base = s.best
		parts = s.best.parts
		halved = true
	}
	return halved
}

// A strategy yields a bounded number of variants of base, each with a subset of the parts.
type strategy func(base candidate, parts []part) iter.Seq[candidate]

// likelySubsets is the strategy that follows the estimates. It tests every part of a readable run.
func likelySubsets(base candidate, parts []part) iter.Seq[candidate] {
	if len(parts) <= readableParts {
		return growingSubsets(base, parts, readableRecurrence)
	}
	return func(yield func(candidate) bool) {
		attempts := 0
		for c := range growingSubsets(base, parts, largeRecurrence) {
			attempts++
			if !yield(c) || attempts == subsetsMax || len(c.parts) > max(2*readableParts, len(parts)/2) {
				return
			}
		}
	}
}

// withoutPeriods is the strategy that removes the unlikely calls of one period after another, since a
// needed call may be far from the failure.
func withoutPeriods(base candidate, parts []part) iter.Seq[candidate] {
	var unlikely []int
	for i, p := range parts {
		if p.line != nil && p.needed < changeNeeded && len(parts) > readableParts {
			unlikely = append(unlikely, i)
		}
	}
	return func(yield func(candidate) bool) {
		for _, periods := range []int{2, 4} {
			for removed := range slices.Chunk(unlikely, len(unlikely)/periods+1) {
				if !yield(base.withParts(withoutParts(parts, removed))) {
					return
				}
			}
		}
	}
}

// withOtherSeeds is the strategy for a failure that depends on timing more than on any part. It tries
// the small subsets again, with other second seeds.
func withOtherSeeds(base candidate, parts []part) iter.Seq[candidate] {
	return func(yield func(candidate) bool) {
		if len(parts) <= readableParts {
			return
		}
		for range min(int(seedsTime/base.Duration), otherSeedsMax) {
			base.SecondSeed++
			for c := range likelySubsets(base, parts) {
				if !yield(c) {
					return
				}
				if len(c.parts) > min(2*readableParts, len(parts)/2) {
					break
				}
			}
		}
	}
}

// growingSubsets yields runs with subsets of the parts, until all parts seem to be needed. Each run
// assumes that the previous ones have passed, which raises the estimates of the parts that they
// lacked. recurrence is the probability that a run fails if it has all needed parts.
func growingSubsets(base candidate, parts []part, recurrence float64) iter.Seq[candidate] {
	return func(yield func(candidate) bool) {
		parts := slices.Clone(parts)
		// repetitions counts the attempts for each subset. A repetition needs another second seed.
		repetitions := map[string]uint64{}
		for {
			removed, unneeded := chooseRemoval(parts)
			if len(removed) == 0 {
				return
			}
			c := base.withParts(withoutParts(parts, removed))
			slices.Sort(removed)
			subset := fmt.Sprint(removed)
			c.SecondSeed += repetitions[subset]
			repetitions[subset]++
			if !yield(c) {
				return
			}
			for _, i := range removed {
				parts[i].needed /= 1 - recurrence*unneeded // Bayes' rule
			}
		}
	}
}

// withParts returns c with exactly the given calls and faults.
func (c candidate) withParts(parts []part) candidate {
	var lines []workloads.Line
	c.parts = parts
	c.faults = nil
	for _, p := range parts {
		if p.line == nil {
			c.faults = append(c.faults, p.fault)
		} else {
			lines = append(lines, *p.line)
		}
	}
	return c.withLines(lines)
}

// withLines returns c with a script, and without the companions that have no calls in it. It takes
// ownership of lines.
func (c candidate) withLines(lines []workloads.Line) candidate {
	for i := range lines {
		lines[i].Result = workloads.CallResult{}
	}
	c.Script = &workloads.Script{Version: workloads.ScriptVersion, Lines: lines}
	c.Companions = slices.DeleteFunc(slices.Clone(c.Companions), func(name string) bool {
		return !slices.ContainsFunc(lines, func(l workloads.Line) bool { return l.Workload == name })
	})
	return c
}

// simplifyCalls removes the options of all calls of a script. If it is readable, it then removes
// parts of each call, such as the steps of a transaction, and reports whether it could.
func (s *shrinker) simplifyCalls(ctx context.Context) (simplified bool) {
	if s.best.Script == nil {
		return false
	}
	plain := slices.Clone(s.best.Script.Lines)
	for i := range plain {
		plain[i].Call = plain[i].Plain()
	}
	if !reflect.DeepEqual(plain, s.best.Script.Lines) {
		s.tryCandidates(ctx, []candidate{s.copyOfBest().withLines(plain)}, 1)
	}
	if !s.isReadable() {
		return false
	}
	for i := range s.best.Script.Lines {
		for s.tryCandidates(ctx, s.withSimplerCall(i), 1) {
			simplified = true
		}
	}
	return simplified
}

// withSimplerCall returns runs in which call i of the script lacks a part.
func (s *shrinker) withSimplerCall(i int) (all []candidate) {
	for _, call := range s.best.Script.Lines[i].Simpler() {
		lines := slices.Clone(s.best.Script.Lines)
		lines[i].Call = call
		all = append(all, s.copyOfBest().withLines(lines))
	}
	return all
}

// withoutIdleClients returns the best run with only the clients that its script uses, since the others
// still take part in the final reads. It returns nil if there are no others.
func (s *shrinker) withoutIdleClients(int) []candidate {
	if s.best.Script == nil {
		return nil
	}
	lines := slices.Clone(s.best.Script.Lines)
	var used []int
	for i, l := range lines {
		if l.Kind == workloads.CallGenerated {
			continue
		}
		if !slices.Contains(used, l.Client) {
			used = append(used, l.Client)
		}
		lines[i].Client = slices.Index(used, l.Client)
	}
	c := s.copyOfBest().withLines(lines)
	c.Clients = max(1, len(used))
	if c.Clients == s.best.Clients || c.Unhealed {
		return nil
	}
	return []candidate{c}
}

// idleLimits lists the lengths to which the pauses of a script are cut. A failure may need a pause,
// for example for an election.
var idleLimits = []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second}

// withoutIdleTime returns runs with shorter pauses between the calls and faults, the shortest first.
// Each saves at least a quarter of the duration.
func (s *shrinker) withoutIdleTime() (all []candidate) {
	for _, limit := range idleLimits {
		if c := s.withPausesUpTo(limit); 4*c.Duration <= 3*s.best.Duration {
			all = append(all, c)
		}
	}
	return all
}

// withPausesUpTo returns the best run, which must have a script, with its pauses cut to a limit.
// Events keep their order.
func (s *shrinker) withPausesUpTo(limit time.Duration) candidate {
	c := s.copyOfBest()
	lines := slices.Clone(c.Script.Lines)
	moments := []time.Duration{0, c.Duration}
	for _, l := range lines {
		moments = append(moments, max(0, l.At))
	}
	for _, e := range c.faults {
		moments = append(moments, e.At, e.At+e.For)
	}
	slices.Sort(moments)

	// saved is the time that is removed before each moment. Schedules have whole milliseconds.
	saved := map[time.Duration]time.Duration{}
	for i := 1; i < len(moments); i++ {
		excess := max(0, moments[i]-moments[i-1]-limit)
		saved[moments[i]] = saved[moments[i-1]] + excess.Truncate(time.Millisecond)
	}
	for i, l := range lines {
		lines[i].At -= saved[l.At]
	}
	for i, e := range c.faults {
		c.faults[i].At -= saved[e.At]
		c.faults[i].For -= saved[e.At+e.For] - saved[e.At]
	}
	c.Duration = max(DurationMin, c.Duration-saved[c.Duration])
	return c.withLines(lines)
}
