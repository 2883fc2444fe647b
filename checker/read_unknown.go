package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/internal/linear"
	"ordeal/checker/internal/register"
	"ordeal/world"
)

// Some systems say of a compare-and-swap that did not swap only that it did not. Then all that is known is that at some
// moment the key did not hold what was expected. Package linear has no place for such steps, so it decides without
// them, which is exact where it finds no order; and where it finds one, each of them needs a moment in it at which the
// key held something else.

func untold(s step) bool { return s.Untold() }

// anyUntold looks at steps of which mostly none is.
func anyUntold(steps []step) bool {
	for i := range steps {
		if steps[i].Value == anything {
			return true
		}
	}
	return false
}

// untoldPlaces finds those moments.
type untoldPlaces struct {
	// told are the other steps, and at is where each of them is among all.
	told []step
	at   []int32
	// order is one of all steps.
	order    []int32
	verifier register.Verifier
}

// chains asks package linear, with steps that must be sorted by call.
func (j *keyChecker) chains(steps []step, values int) (linear.Answer, error) {
	if !anyUntold(steps) {
		return j.linear.Check(steps, values)
	}
	u := &j.untold
	u.told, u.at = u.told[:0], u.at[:0]
	for i := range steps {
		if !steps[i].Untold() {
			u.told, u.at = append(u.told, steps[i]), append(u.at, int32(i))
		}
	}
	answer, err := j.linear.Check(u.told, values)
	if answer != linear.Explained || u.place(steps, j.linear.Order()) {
		return answer, err
	}
	return linear.Undecided, linear.ErrValueTwice // as for that, a search decides
}

// gap is the place in front of a step of an order.
type gap struct {
	state value
	// from and to bound the instants at which something can happen there.
	from, to world.Time
	// other is the next gap in which the key holds something else.
	other int32
}

// place puts the untold steps into an order of the others. False says nothing: another order may have room for them.
func (u *untoldPlaces) place(steps []step, order []int32) bool {
	gaps := make([]gap, len(order)+1)
	state, now := absent, Beginning
	for n, i := range order {
		gaps[n] = gap{state: state, from: now}
		_, state = u.told[i].Act(state)
		now = max(now, u.told[i].Call)
	}
	last := len(order)
	gaps[last] = gap{state: state, from: now, to: Never, other: int32(last + 1)}
	for n := last - 1; n >= 0; n-- {
		gaps[n].to = min(gaps[n+1].to, u.told[order[n]].Ret)
		if gaps[n].other = gaps[n+1].other; gaps[n].state != gaps[n+1].state {
			gaps[n].other = int32(n + 1)
		}
	}
	type placed struct{ gap, step int32 }
	var all []placed
	for i := range steps {
		st := &steps[i]
		if !st.Untold() {
			continue
		}
		// The first gap that does not end before the step begins.
		n, _ := slices.BinarySearchFunc(gaps, st.Call, func(g gap, t world.Time) int { return cmp.Compare(g.to, t) })
		if n < len(gaps) && gaps[n].state == st.Expect {
			n = int(gaps[n].other)
		}
		if n >= len(gaps) || gaps[n].from > st.Ret {
			return false
		}
		all = append(all, placed{int32(n), int32(i)})
	}
	slices.SortStableFunc(all, func(a, b placed) int { return cmp.Or(cmp.Compare(a.gap, b.gap), cmp.Compare(a.step, b.step)) })
	u.order = u.order[:0]
	for n := range gaps {
		for ; len(all) > 0 && all[0].gap == int32(n); all = all[1:] {
			u.order = append(u.order, all[0].step)
		}
		if n < len(order) {
			u.order = append(u.order, u.at[order[n]])
		}
	}
	return u.verifier.Verify(steps, u.order) == nil
}

// forgetUntold leaves out the untold steps if no order explains the others either.
func (s *shrinker) forgetUntold(steps []step) []step {
	if !anyUntold(steps) {
		return steps
	}
	told := slices.DeleteFunc(slices.Clone(steps), untold)
	if s.fails(told) {
		return told
	}
	// Any write may be the reason for a refusal and has to stay, unless the tightener refutes the
	// steps. It then refutes a part of them only for a reason that holds for all of them.
	var t tightener
	check := func(steps []step) judgement {
		if t.index(steps, s.values) && t.refutes(slices.Clone(steps)) {
			return unexplained
		}
		return explained
	}
	if s.untold = check(steps) == explained; !s.untold {
		s.check = check
	}
	return steps
}
