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
// expected one.

func isBlindRefusal(s step) bool { return s.ValueUnknown() }

// anyBlindRefusal reports whether any step is a failed CAS that did not return the current value.
func anyBlindRefusal(steps []step) bool {
	for i := range steps {
		if steps[i].Value == anything {
			return true
		}
	}
	return false
}

// refusalPlacer inserts blind refusals (failed CAS operations that did not return the current
// value) into a linearization of the other steps.
type refusalPlacer struct {
	// others holds the other steps, and indexes holds their positions among all steps.
	others  []step
	indexes []int32
	// order is the resulting order of all steps.
	order    []int32
	verifier register.Verifier
}

// checkChains checks steps, which must be sorted by call, with package linear.
func (kc *keyChecker) checkChains(steps []step, values int) (linear.Result, error) {
	if !anyBlindRefusal(steps) {
		return kc.linear.Check(steps, values)
	}
	u := &kc.refusals
	u.others, u.indexes = u.others[:0], u.indexes[:0]
	for i := range steps {
		if !steps[i].ValueUnknown() {
			u.others, u.indexes = append(u.others, steps[i]), append(u.indexes, int32(i))
		}
	}
	result, err := kc.linear.Check(u.others, values)
	if result != linear.Linearizable || u.insertRefusals(steps, kc.linear.Order()) {
		return result, err
	}
	// this error makes the caller fall back to a search
	return linear.Undecided, linear.ErrDuplicateValue
}

// gap is the position before a step in an order.
type gap struct {
	state value
	// from and to bound the instants at which a step can take effect in the gap.
	from, to world.Time
	// nextChange is the next gap in which the key holds a different value.
	nextChange int32
}

// insertRefusals inserts the refusals into an order of the other steps. A false result is inconclusive,
// since they may fit into another order.
func (p *refusalPlacer) insertRefusals(steps []step, order []int32) bool {
	gaps := make([]gap, len(order)+1)
	state, now := absent, Beginning
	for n, i := range order {
		gaps[n] = gap{state: state, from: now}
		_, state = p.others[i].Apply(state)
		now = max(now, p.others[i].Call)
	}
	last := len(order)
	gaps[last] = gap{state: state, from: now, to: Never, nextChange: int32(last + 1)}
	for n := last - 1; n >= 0; n-- {
		gaps[n].to = min(gaps[n+1].to, p.others[order[n]].Ret)
		if gaps[n].nextChange = gaps[n+1].nextChange; gaps[n].state != gaps[n+1].state {
			gaps[n].nextChange = int32(n + 1)
		}
	}
	type placed struct{ gap, step int32 }
	var all []placed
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
		all = append(all, placed{int32(n), int32(i)})
	}
	slices.SortStableFunc(all, func(a, b placed) int { return cmp.Or(cmp.Compare(a.gap, b.gap), cmp.Compare(a.step, b.step)) })
	p.order = p.order[:0]
	for n := range gaps {
		for ; len(all) > 0 && all[0].gap == int32(n); all = all[1:] {
			p.order = append(p.order, all[0].step)
		}
		if n < len(order) {
			p.order = append(p.order, p.indexes[order[n]])
		}
	}
	return p.verifier.Verify(steps, p.order) == nil
}

// dropBlindRefusals removes the failed CAS operations that did not return the current value,
// provided that the other steps are not linearizable by themselves.
func (s *shrinker) dropBlindRefusals(steps []step) []step {
	if !anyBlindRefusal(steps) {
		return steps
	}
	remaining := slices.DeleteFunc(slices.Clone(steps), isBlindRefusal)
	if s.fails(remaining) {
		return remaining
	}
	// Any write may be the reason for a blind refusal, so normally all writes must be kept. The
	// exception is a history that the tightener refutes. The tightener can then check the
	// candidates, because it refutes a subset of the steps only for a reason that also holds for
	// the full history.
	var t tightener
	check := func(steps []step) keyResult {
		if t.indexWriters(steps, s.values) && t.refutes(slices.Clone(steps)) {
			return keyNotLinearizable
		}
		return keyLinearizable
	}
	if s.blindRefusals = check(steps) == keyLinearizable; !s.blindRefusals {
		s.check = check
	}
	return steps
}
