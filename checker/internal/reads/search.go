package reads

import (
	"maps"
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// candidates returns the writes that step r may have observed, latest first.
func (s *search) candidates(r int32) []int32 {
	st := &s.steps[r]
	var all []int32
	add := func(w int32) {
		write := &s.steps[w]
		// A step that must observe the current value cannot have observed this write if another
		// write ran entirely between the two.
		if w != r && write.Call <= st.Ret && (st.WeakRead || write.Ret >= s.replaced[r]) {
			all = append(all, w)
		}
	}

	switch {
	case st.ValueUnknown():
		for w := range s.steps {
			if s.steps[w].isWrite() && st.canObserve(s.steps[w].Value) {
				add(int32(w))
			}
		}
	case st.canObserve(st.Observed()):
		for _, w := range s.writers[st.Observed()] {
			add(w)
		}
	}
	slices.Reverse(all)
	return all
}

// assignWriters assigns the writer of each step that has only one candidate. It returns false if a
// completed step has no candidate.
func (s *search) assignWriters() bool {
	for i := range s.steps {
		st := &s.steps[i]
		if !st.needsWriter() {
			continue
		}
		if st.WeakRead && (st.ValueUnknown() || len(s.writers[st.Value]) > 1) {
			// Defer enumerating the candidates: there may be many, and usually one of them fits.
			s.guessed[i] = true
			continue
		}
		all := s.candidates(int32(i))
		switch {
		case len(all) == 0 && st.Certain:
			return false
		case len(all) == 1:
			s.writerOf[i] = all[0]
		default:
			s.guessed[i] = true
		}
	}
	return true
}

// guesses is a set of steps whose writer was guessed.
type guesses map[int32]bool

// solve searches for a writer for every step that does not have one yet. If it fails, it returns a
// set of guesses that includes all guesses that caused the conflict.
func (s *search) solve() (found bool, culprits guesses) {
	s.workLeft -= len(s.steps)
	if s.workLeft < 0 {
		return false, nil
	}
	if culprits, ok := s.arrange(); !ok {
		return false, culprits
	}

	r := s.findUnsatisfied()
	if r == none {
		return true, nil
	}
	culprits = guesses{}
	if !s.steps[r].Certain {
		culprits = s.guessesInBlock(s.root(r)) // r need not have taken effect unless its value was observed
	}

	for _, w := range s.candidates(r) {
		s.writerOf[r] = w
		found, blamed := s.solve()
		if found || s.workLeft < 0 {
			return found, nil
		}
		s.writerOf[r] = none
		// If the guess for r played no part in the conflict, no other candidate can resolve it. The
		// search jumps back to a guess that did (conflict-directed backjumping).
		if !blamed[r] {
			return false, blamed
		}
		maps.Copy(culprits, blamed)
	}
	delete(culprits, r)
	return false, culprits
}

// findUnsatisfied returns a step that took effect, has no writer yet, and is not satisfied by the
// current order. It returns none if there is no such step.
func (s *search) findUnsatisfied() int32 {
	hasWeakRead := false
	for i := range s.steps {
		if st := &s.steps[i]; st.needsWriter() && s.applied[i] && s.writerOf[i] == none {
			if !st.WeakRead {
				return int32(i)
			}
			hasWeakRead = true
		}
	}
	if !hasWeakRead {
		return none
	}
	return s.replay()
}

// replay walks the order that arrange found, and matches each weak read that has no writer with the
// earliest suitable version. It returns a read that has no suitable version, or none if every read
// was matched.
func (s *search) replay() int32 {
	// Each write creates a version, which is identified by its position in the order. since holds
	// the earliest time at which each position can have existed, and versions holds the positions of
	// each value.
	position := make([]int32, len(s.steps))
	since := make([]world.Time, 0, len(s.steps))
	versions := map[register.Value][]int32{}
	now := beginning
	for _, b := range s.order {
		for w := b; w != none; w = s.next[w] {
			now = max(now, s.steps[w].Call)
			position[w] = int32(len(since))
			versions[s.steps[w].Value] = append(versions[s.steps[w].Value], position[w])
			if s.steps[w].Value != register.Absent { // for the weak reads that report only existence
				versions[register.Anything] = append(versions[register.Anything], position[w])
			}
			since = append(since, now)
			now = max(now, s.called[w])
		}
	}

	// sees returns the first position, at floor or later, that read r can have observed, or none.
	sees := func(r, floor int32) int32 {
		all := versions[s.steps[r].Value]
		n, _ := slices.BinarySearch(all, floor)
		if n == len(all) || since[all[n]] > s.steps[r].Ret {
			return none
		}
		return all[n]
	}

	if s.level < Monotonic {
		for i := range s.steps {
			if s.steps[i].WeakRead && s.writerOf[i] == none && sees(int32(i), 0) == none {
				return int32(i)
			}
		}
		return none
	}

	for _, session := range s.sessions {
		// floor is the newest position that the client has observed. free is its latest read
		// without a writer, which is to blame if a later step needs an older position.
		floor := int32(0)
		free := int32(none)
		for _, i := range session {
			w := i
			if s.steps[i].WeakRead {
				w = s.writerOf[i]
			}
			switch {
			case w == none:
				free = i
				floor = sees(i, floor)
				if floor == none {
					return i
				}
			case position[w] < floor:
				return free
			default:
				floor = position[w]
			}
		}
	}
	return none
}
