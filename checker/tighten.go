package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// tightener rewrites the steps of one key to fewer and shorter ones without changing whether an order explains them.
// It counts on unique values: a value is written by one step, so that the time during which the key held it is one
// stretch, which begins with that step. Its slices are scratch, kept from key to key.
type tightener struct {
	// writer, consumer and lastSeen hold, for each value, the step that wrote it, a sure step that
	// replaced it, and the last invoked sure step that saw it; or none.
	writer, consumer, lastSeen []int32
	// seenRet is, for each value, the earliest return of a sure step that saw it, or Never.
	seenRet []world.Time
	queue   []value
	needed  []bool
	keep    []bool
	nils    []int32
	last    []int32
}

// none is the index of no step.
const none = -1

// filled returns n copies of v, in the memory of s if possible.
func filled[T any](s []T, n int, v T) []T {
	s = slices.Grow(s[:0], n)[:n]
	for i := range s {
		s[i] = v
	}
	return s
}

// index finds the writer of each value, and reports whether no value is written twice.
func (t *tightener) index(steps []step, values int) (unique bool) {
	t.writer = filled(t.writer, values, none)
	for i := range steps {
		if st := &steps[i]; st.Kind != register.Read && st.Value != absent {
			if t.writer[st.Value] != none {
				return false
			}
			t.writer[st.Value] = int32(i)
		}
	}
	return true
}

// impossible reports whether st fails in every state: it saw what it expected and did not swap.
func impossible(st step) bool { return st.Kind == register.Read && st.Value == st.Expect }

// refutes settles steps, and reports whether one of them is impossible in any order. It must
// follow index.
func (t *tightener) refutes(steps []step) bool {
	t.settle(steps)
	t.consumer, t.lastSeen = filled(t.consumer, len(t.writer), none), filled(t.lastSeen, len(t.writer), none)
	for i := range steps {
		st := &steps[i]
		v := st.Saw()
		switch w := t.writer[v]; {
		case impossible(*st):
			return true
		case !st.Sure || v == absent:
			continue
		case w == none || st.Ret < steps[w].Call || st.Kind == register.Swap && t.consumer[v] != none:
			return true
		case st.Kind == register.Swap:
			t.consumer[v] = int32(i)
		}
		if l := t.lastSeen[v]; l == none || steps[l].Call < st.Call {
			t.lastSeen[v] = int32(i)
		}
	}
	// A conditional write cannot be refused while the key must hold the expected value.
	return slices.ContainsFunc(steps, func(st step) bool {
		return st.Untold() && t.lastSeen[st.Expect] != none &&
			steps[t.writer[st.Expect]].Ret < st.Call && st.Ret < steps[t.lastSeen[st.Expect]].Call
	})
}

// settle marks as sure each write whose value a sure step saw, and lowers its return to that of the
// first such step. It must follow index.
func (t *tightener) settle(steps []step) {
	t.seenRet, t.queue = filled(t.seenRet, len(t.writer), Never), t.queue[:0]
	see := func(st *step) {
		if v := st.Saw(); st.Sure && v != absent && st.Ret < t.seenRet[v] {
			t.seenRet[v], t.queue = st.Ret, append(t.queue, v)
		}
	}
	for i := range steps {
		see(&steps[i])
	}
	// A swap that acted saw what it expected, so that sureness and times travel backwards from value to value. Times
	// only fall, and to one of finitely many, which is why this ends even where the swaps form a cycle.
	for len(t.queue) > 0 {
		v := t.queue[len(t.queue)-1]
		t.queue = t.queue[:len(t.queue)-1]
		if w := t.writer[v]; w != none {
			steps[w].Sure, steps[w].Ret = true, min(steps[w].Ret, t.seenRet[v])
			see(&steps[w])
		}
	}
}

// reduce leaves out steps that change nothing: whatever order explains the others has room for them. It must follow
// refutes; the steps are used up. What it returns is sorted by call.
func (t *tightener) reduce(steps []step) []step {
	t.keep = filled(t.keep, len(steps), true)
	t.dropReads(steps)
	t.dropAbsentReads(steps)
	t.dropIdleCondDeletes(steps)
	t.dropUnsureWrites(steps)
	t.dropUnsureDeletes(steps)
	t.dropUnsureWrites(steps)
	n := 0
	for i := range steps {
		if t.keep[i] {
			steps[n] = steps[i]
			n++
		}
	}
	steps = steps[:n]
	register.Sort(steps)
	return steps
}

// dropReads keeps of all reads of one value the one invoked last, and not even that where the value was replaced by
// a step invoked no earlier.
//
// Why that changes nothing: the key holds the value from its write, at w, to the last sighting, at z, without a break.
// A read that was left out was invoked no later than the last sighting was, hence before z, and it returned no earlier
// than settle lets the write end, hence after w. So z lies in its interval, or its return lies between w and z.
func (t *tightener) dropReads(steps []step) {
	t.last = append(t.last[:0], t.consumer...)
	for i := range steps {
		st := &steps[i]
		if st.Kind != register.Read || st.Value == absent {
			continue
		}
		other := t.last[st.Value]
		if other != none && steps[other].Call >= st.Call {
			t.keep[i] = false
			continue
		}
		if other != none && steps[other].Kind == register.Read {
			t.keep[other] = false
		}
		t.last[st.Value] = int32(i)
	}
}

// dropAbsentReads leaves out reads of absent that have a place anyway: those invoked before the first write was, when
// the key is as it was at the start, and those during which another one began and ended.
func (t *tightener) dropAbsentReads(steps []step) {
	first := Never
	t.nils = t.nils[:0]
	for i := range steps {
		if st := &steps[i]; st.Kind != register.Read {
			first = min(first, st.Call)
		} else if st.Value == absent {
			t.nils = append(t.nils, int32(i))
		}
	}
	slices.SortFunc(t.nils, func(a, b int32) int {
		return cmp.Or(cmp.Compare(steps[a].Ret, steps[b].Ret), cmp.Compare(steps[b].Call, steps[a].Call))
	})
	latest := int32(none) // of those kept, the one invoked last
	for _, i := range t.nils {
		st := &steps[i]
		if st.Call <= first || latest != none && steps[latest].Call >= st.Call {
			t.keep[i] = false
			continue
		}
		latest = i
	}
}

// dropIdleCondDeletes leaves out conditional deletes of unknown outcome that cannot have acted: nobody wrote what they
// expect, or somebody else replaced it, or one that expects the same was invoked earlier and can stand in for all of
// them.
func (t *tightener) dropIdleCondDeletes(steps []step) {
	t.last = append(t.last[:0], t.consumer...)
	for i := range steps {
		st := &steps[i]
		if st.Sure || st.Kind != register.Swap || st.Value != absent {
			continue
		}
		other := t.last[st.Expect]
		switch {
		case t.writer[st.Expect] == none:
			t.keep[i] = false
		case other == none:
			t.last[st.Expect] = int32(i)
		case steps[other].Sure || steps[other].Call <= st.Call:
			t.keep[i] = false
		default:
			t.keep[other] = false
			t.last[st.Expect] = int32(i)
		}
	}
}

// dropUnsureWrites leaves out writes that may or may not have acted and whose value nobody saw: an order can have them
// last. It keeps those whose value a conditional delete of unknown outcome expects, directly or by way of swaps that
// are kept: write and delete together may have made the key absent, and that can be seen.
func (t *tightener) dropUnsureWrites(steps []step) {
	needed := append(t.needed[:0], make([]bool, len(t.writer))...)
	t.needed = needed
	t.queue = t.queue[:0]
	for i := range steps {
		if st := &steps[i]; t.keep[i] && !st.Sure && st.Kind == register.Swap && st.Value == absent {
			t.queue = append(t.queue, st.Expect)
		}
	}
	for len(t.queue) > 0 {
		v := t.queue[len(t.queue)-1]
		t.queue = t.queue[:len(t.queue)-1]
		if v == absent || needed[v] {
			continue
		}
		needed[v] = true
		if w := t.writer[v]; w != none && !steps[w].Sure {
			t.queue = append(t.queue, steps[w].Saw())
		}
	}
	for i := range steps {
		if st := &steps[i]; !st.Sure && st.Value != absent && !needed[st.Value] {
			t.keep[i] = false
		}
	}
}

// dropUnsureDeletes leaves out deletes of unknown outcome whose effect nobody can have seen: those invoked after the
// last step that found the key absent had returned, and of the blind ones all but the earliest, one for each step that
// found the key absent: none of these needs two.
func (t *tightener) dropUnsureDeletes(steps []step) {
	finds, until := 0, world.Time(0)
	for i := range steps {
		if st := &steps[i]; t.keep[i] && st.SawNothing() {
			finds++
			until = max(until, st.Ret)
		}
	}
	t.nils = t.nils[:0]
	for i := range steps {
		st := &steps[i]
		if !t.keep[i] || st.Sure || st.Value != absent {
			continue
		}
		if finds == 0 || st.Call > until {
			t.keep[i] = false
		} else if st.Kind == register.Write {
			t.nils = append(t.nils, int32(i))
		}
	}
	slices.SortFunc(t.nils, func(a, b int32) int {
		return cmp.Or(cmp.Compare(steps[a].Call, steps[b].Call), cmp.Compare(a, b))
	})
	for _, i := range t.nils[min(finds, len(t.nils)):] {
		t.keep[i] = false
	}
}

// countWrong returns the number of steps that saw a value which had not been written, or which a
// later write had replaced before they began. It returns 0 if values repeat.
func countWrong(steps []step, values int) int {
	var t tightener
	if !t.index(steps, values) {
		return 0
	}
	steps = slices.Clone(steps)
	t.settle(steps)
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
		if w := t.writer[st.Saw()]; w == none || st.Ret < steps[w].Call || since != none && steps[since].Call > steps[w].Ret {
			wrong++
		}
	}
	return wrong
}
