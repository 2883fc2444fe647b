package checker

import (
	"slices"

	"ordeal/checker/internal/linear"
	"ordeal/checker/internal/register"
	"ordeal/world"
)

// shrinkWholeMax is how many steps are shrunk without looking for the neighbourhood of the contradiction first.
const shrinkWholeMax = 200

// near leaves of a long history, sorted by call, the neighbourhood of a contradiction and what that rests on. It looks
// at ever wider neighbourhoods, which costs no more than some looks at the whole history.
func (s *shrinker) near(steps []step) []step {
	if len(steps) <= shrinkWholeMax {
		return steps
	}
	steps = slices.Clone(steps)
	register.Sort(steps)
	begin, end := max(0, steps[0].Call), steps[len(steps)-1].Call
	at := end
	if answer, _ := s.j.chains(steps, s.values); answer == linear.Unexplained {
		at = s.j.linear.Where()
	} else {
		steps = s.prefix(steps)
		at = lastReturn(steps)
	}
	// So wide that some dozen steps begin in it, if they are spread evenly.
	for width := max(1, (end-begin)/world.Time(len(steps))*16); width > 0 && width <= 2*(end-begin); width *= 2 {
		if around := s.around(steps, at-width, at+width); len(around) < len(steps) && s.fails(around) {
			return around
		}
	}
	return steps
}

func lastReturn(steps []step) world.Time {
	var last world.Time
	for i := range steps {
		if steps[i].Sure {
			last = max(last, steps[i].Ret)
		}
	}
	return last
}

// around cuts the history at the end and leaves out, of what was over at the beginning, all that can go by the rules of
// mayGo, but all at once: reads; what conditional steps expected; writes whose value nobody saw who is left; deletes.
// The steps must be sorted by call.
func (s *shrinker) around(steps []step, begin, end world.Time) []step {
	over := func(st *step) bool { return st.Call < begin && (st.Ret < begin || !st.Sure) }
	cut := cutAt(steps, end)
	left := cut[:0]
	for _, st := range cut {
		if over(&st) && st.Kind == register.Read {
			continue
		}
		if over(&st) && st.Kind == register.Swap {
			st.Forget()
		}
		left = append(left, st)
	}
	s.count(left)
	left = slices.DeleteFunc(left, func(st step) bool {
		return over(&st) && st.Value != absent && s.seen[st.Value] == 0
	})
	finds, barrier := absences(left)
	blind := 0
	return slices.DeleteFunc(left, func(st step) bool {
		if st.Kind == register.Read || st.Value != absent || !over(&st) {
			return false
		}
		if !st.Sure { // all over are blind by now, and the earliest come first
			blind++
			return blind > finds
		}
		return finds == 0 || st.Ret < barrier
	})
}

// absences counts the steps that found the key absent. barrier is the latest call of a step that
// proves the key present before any of them began: an earlier delete cannot explain an absence.
func absences(steps []step) (finds int, barrier world.Time) {
	first, barrier := Never, Beginning
	for i := range steps {
		if st := &steps[i]; st.SawNothing() {
			finds, first = finds+1, min(first, st.Call)
		}
	}
	for i := range steps {
		if st := &steps[i]; st.Sure && st.Value != absent && !st.Untold() && st.Ret < first {
			barrier = max(barrier, st.Call)
		}
	}
	return finds, barrier
}
