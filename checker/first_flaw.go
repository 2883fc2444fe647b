package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// Whoever looks for a fault wants to know where it began: the first wrong answer leads there, those that follow may be
// its consequences, and come long after. So a flaw is looked for in ever shorter beginnings of a history.

// earlierMax is how often it is looked for in what came before the last one that was found.
const earlierMax = 50

// named returns the evidence of the first flaw that can be named, nil if there is none, and the history before it was
// complete.
func (s *shrinker) named(steps []step) (core, before []step) {
	before = steps
	for range earlierMax {
		var t tightener
		settled := slices.Clone(before)
		if t.x.build(settled, s.values) != none {
			break
		}
		t.settle(settled)
		f := t.x.findFlaw(settled)
		if f.flaw == noFlaw {
			break
		}
		if core == nil {
			s.wrong = t.x.countWrong(settled)
		}
		if f.flaw == flawInside {
			f.witness = t.x.firstAfter(settled, f)
		}
		core = t.x.evidence(before, settled, f)
		before = cutAt(before, completed(settled, f)-1)
	}
	return restore(core, steps), before
}

// firstAfter is who was the first to see the value again that flawInside is about.
func (x *index) firstAfter(steps []step, f conflict) int {
	first, v := f.witness, steps[f.witness].Saw()
	for i := range steps {
		if st := &steps[i]; st.Sure && st.Saw() == v && st.Call > steps[f.cause].Ret && st.Ret < steps[first].Ret {
			first = i
		}
	}
	return first
}

// completed is when all was there that makes a flaw.
func completed(steps []step, f conflict) world.Time {
	at := steps[f.witness].Ret
	if f.flaw == flawTwice || f.flaw == flawOverlap {
		at = max(at, steps[f.cause].Ret)
	}
	return at
}

// restore gives steps that a shorter history has as open the ends that they had.
func restore(core, steps []step) []step {
	for i := range core {
		if !core[i].Open {
			continue
		}
		for k := range steps {
			if steps[k].Op == core[i].Op {
				core[i].Ret, core[i].Sure, core[i].Open = steps[k].Ret, steps[k].Sure, false
			}
		}
	}
	return core
}

// countWrong says how many steps saw what they can't have seen: a value that nobody had written, or one that a later
// write had replaced before they began. Steps must be settled.
func (x *index) countWrong(steps []step) int {
	var writes, sights []int32
	for i := range steps {
		st := &steps[i]
		if st.Sure && st.Kind != register.Read {
			writes = append(writes, int32(i))
		}
		if st.Sure && st.Saw() != absent {
			sights = append(sights, int32(i))
		}
	}
	slices.SortFunc(writes, func(a, b int32) int { return cmp.Compare(steps[a].Ret, steps[b].Ret) })
	slices.SortFunc(sights, func(a, b int32) int { return cmp.Compare(steps[a].Call, steps[b].Call) })
	wrong := 0
	latest, other := int32(none), int32(none) // of two values
	for _, i := range sights {
		st := &steps[i]
		for ; len(writes) > 0 && steps[writes[0]].Ret < st.Call; writes = writes[1:] {
			switch w := writes[0]; {
			case latest == none || steps[w].Call > steps[latest].Call:
				if latest != none && steps[latest].Value != steps[w].Value {
					other = latest
				}
				latest = w
			case steps[w].Value != steps[latest].Value && (other == none || steps[w].Call > steps[other].Call):
				other = w
			}
		}
		since := latest
		if since != none && steps[since].Value == st.Saw() {
			since = other
		}
		if w := x.writer[st.Saw()]; w == none || st.Ret < steps[w].Call || since != none && steps[since].Call > steps[w].Ret {
			wrong++
		}
	}
	return wrong
}
