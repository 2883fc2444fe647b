package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/internal/linear"
	"ordeal/checker/internal/register"
	"ordeal/world"
)

// Some systems do not return the current value when a compare-and-swap fails. This file calls such
// a failure a blind refusal. A blind refusal shows only that, at some instant, the key did not hold
// the expected value. Package linear does not support these steps, so it runs without them. If the
// other steps have no linearization, neither does the whole history. If they do have one, each
// blind refusal must fit into it at an instant at which the key held a value other than the
// expected one. A read that reports only that its key exists is the same step: it excludes the
// absence of a value.

// anyBlindRefusal reports whether any step is a failed CAS that did not return the current value.
func anyBlindRefusal(steps []step) bool {
	return slices.ContainsFunc(steps, func(s step) bool { return s.ValueUnknown() })
}

// checkChains checks steps, which must be sorted by call, with package linear.
func (kc *keyChecker) checkChains(steps []step, values int) (linearizable bool, err error) {
	if !anyBlindRefusal(steps) {
		return kc.linear.Check(steps, values)
	}
	others := make([]step, 0, len(steps))
	indexes := make([]int32, 0, len(steps))
	for i := range steps {
		if !steps[i].ValueUnknown() {
			others = append(others, steps[i])
			indexes = append(indexes, int32(i))
		}
	}

	linearizable, err = kc.linear.Check(others, values)
	if err != nil || !linearizable {
		return false, err
	}
	order := kc.linear.Order()
	for n, i := range order {
		order[n] = indexes[i]
	}

	if !refusalsFit(steps, order) {
		return false, linear.ErrUndecided // they may fit into another order
	}
	return true, nil
}

// gap is the position before a step in an order.
type gap struct {
	// state is the value of the key in the gap.
	state value
	// from is the earliest instant at which a step can take effect in the gap.
	from world.Time
	// to is the latest such instant.
	to world.Time
	// nextChange is the next gap in which the key holds a different value.
	nextChange int32
	// refusals holds the blind refusals that take effect in the gap.
	refusals []int32
}

// refusalsFit reports whether the blind refusals among steps can be inserted into an order of the
// other steps.
func refusalsFit(steps []step, order []int32) bool {
	gaps := make([]gap, len(order)+1)
	// A forward pass finds the state and the earliest instant of each gap, and a backward pass
	// finds its latest instant.
	state := absent
	now := Beginning
	for n, i := range order {
		gaps[n] = gap{state: state, from: now}
		_, state = steps[i].Apply(state)
		now = max(now, steps[i].Call)
	}

	last := len(order)
	gaps[last] = gap{state: state, from: now, to: Never, nextChange: int32(last + 1)}
	for n := last - 1; n >= 0; n-- {
		gaps[n].to = min(gaps[n+1].to, steps[order[n]].Ret)
		gaps[n].nextChange = gaps[n+1].nextChange
		if gaps[n].state != gaps[n+1].state {
			gaps[n].nextChange = int32(n + 1)
		}
	}

	for i := range steps {
		st := &steps[i]
		if !st.ValueUnknown() {
			continue
		}
		// Find the first gap that does not end before the step is invoked.
		n, _ := slices.BinarySearchFunc(gaps, st.Call, func(g gap, t world.Time) int { return cmp.Compare(g.to, t) })
		if n < len(gaps) && gaps[n].state == st.Expect {
			n = int(gaps[n].nextChange)
		}
		if n >= len(gaps) || gaps[n].from > st.Ret {
			return false
		}
		gaps[n].refusals = append(gaps[n].refusals, int32(i))
	}

	// Each refusal was placed by itself, so the verifier has to accept the combined order.
	all := make([]int32, 0, len(steps))
	all = append(all, gaps[0].refusals...)
	for n, i := range order {
		all = append(all, i)
		all = append(all, gaps[n+1].refusals...)
	}
	var verifier register.Verifier
	return verifier.Verify(steps, all) == nil
}

// dropBlindRefusals removes the failed CAS operations that did not return the current value,
// provided that the other steps are not linearizable by themselves.
func (s *shrinker) dropBlindRefusals(steps []step) []step {
	if !anyBlindRefusal(steps) {
		return steps
	}
	remaining := slices.DeleteFunc(slices.Clone(steps), func(st step) bool { return st.ValueUnknown() })
	if s.fails(remaining) {
		return remaining
	}
	// Any write may be the reason for a blind refusal, so normally all writes must be kept. The
	// exception is a history that the tightener refutes. The tightener can then check the
	// candidates, because it refutes a subset of the steps only for a reason that also holds for
	// the full history.
	check := func(steps []step) keyResult {
		t := newTightener(slices.Clone(steps), s.values)
		return resultOf(t == nil || !t.refutes())
	}
	s.blindRefusals = check(steps) == keyLinearizable
	if !s.blindRefusals {
		s.check = check
	}
	return steps
}
