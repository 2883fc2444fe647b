package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// tightener reduces the steps of one key to fewer and shorter ones without changing whether they
// are linearizable. It relies on unique values: each value is written by one step, so the key holds
// it during one contiguous period that starts with that step. Its slices are scratch space, reused
// across keys.
type tightener struct {
	// For each value, writer is the step that wrote the value. consumer is a step that certainly
	// took effect and replaced the value. lastSeen is the last step, in call order, that certainly
	// took effect and observed the value. Each entry is none if there is no such step.
	writer, consumer, lastSeen []int32
	// seenRet holds, for each value, the earliest return time of a step that certainly observed the
	// value, or Never if there is no such step.
	seenRet     []world.Time
	queue       []value
	needed      []bool
	keep        []bool
	absentSteps []int32
	last        []int32
}

// none is the invalid step index.
const none = -1

// filled returns n copies of v, in the memory of s if possible.
func filled[T any](s []T, n int, v T) []T {
	s = slices.Grow(s[:0], n)[:n]
	for i := range s {
		s[i] = v
	}
	return s
}

// indexWriters finds the writer of each value, and reports whether no value is written twice.
func (t *tightener) indexWriters(steps []step, values int) (unique bool) {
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

// isImpossible reports whether st fails in every state: it observed its expected value and did not
// swap.
func isImpossible(st step) bool { return st.Kind == register.Read && st.Value == st.Expect }

// refutes marks the observed writes, and reports whether some step is impossible in any order. It
// must be called after indexWriters.
func (t *tightener) refutes(steps []step) bool {
	t.markObservedWrites(steps)
	t.consumer, t.lastSeen = filled(t.consumer, len(t.writer), none), filled(t.lastSeen, len(t.writer), none)
	for i := range steps {
		st := &steps[i]
		v := st.Observed()
		switch w := t.writer[v]; {
		case isImpossible(*st):
			return true
		case !st.Certain || v == absent:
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
		return st.ValueUnknown() && t.lastSeen[st.Expect] != none &&
			steps[t.writer[st.Expect]].Ret < st.Call && st.Ret < steps[t.lastSeen[st.Expect]].Call
	})
}

// markObservedWrites finds each write whose value was observed by a step that certainly took
// effect. It sets the write's Certain flag, and lowers the write's return time to the earliest
// return time of those observers. It must be called after indexWriters.
func (t *tightener) markObservedWrites(steps []step) {
	t.seenRet, t.queue = filled(t.seenRet, len(t.writer), Never), t.queue[:0]
	see := func(st *step) {
		if v := st.Observed(); st.Certain && v != absent && st.Ret < t.seenRet[v] {
			t.seenRet[v], t.queue = st.Ret, append(t.queue, v)
		}
	}
	for i := range steps {
		see(&steps[i])
	}
	// A swap that took effect observed its expected value, so certainty and times propagate
	// backward from value to value. Times only decrease and come from a finite set, so the loop
	// terminates even if the swaps form a cycle.
	for len(t.queue) > 0 {
		v := t.queue[len(t.queue)-1]
		t.queue = t.queue[:len(t.queue)-1]
		if w := t.writer[v]; w != none {
			steps[w].Certain, steps[w].Ret = true, min(steps[w].Ret, t.seenRet[v])
			see(&steps[w])
		}
	}
}

// reduce removes redundant steps, which fit into every linearization of the others. It must be
// called after refutes, and overwrites steps. The result is sorted by call.
func (t *tightener) reduce(steps []step) []step {
	t.keep = filled(t.keep, len(steps), true)
	t.dropReads(steps)
	t.dropAbsentReads(steps)
	t.dropIdleCondDeletes(steps)
	t.dropUnknownWrites(steps)
	t.dropUnknownDeletes(steps)
	t.dropUnknownWrites(steps)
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

// dropReads keeps only the last invoked read of each value. It drops that read too if the value was
// replaced by a step that was invoked no earlier than the read.
//
// This is sound because the key holds the value continuously from the instant w of its write to the
// instant z of its last observation. A dropped read was invoked no later than the last observation,
// and hence before z. It returned no earlier than the write's return time, as lowered by
// markObservedWrites, and hence after w. So the interval of the read contains z, or the read
// returns between w and z.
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

// dropAbsentReads drops redundant reads that found the key absent. Such a read is redundant if it
// was invoked before the first write, because it can then observe the initial state, or if its
// interval contains another such read.
func (t *tightener) dropAbsentReads(steps []step) {
	first := Never
	t.absentSteps = t.absentSteps[:0]
	for i := range steps {
		if st := &steps[i]; st.Kind != register.Read {
			first = min(first, st.Call)
		} else if st.Value == absent {
			t.absentSteps = append(t.absentSteps, int32(i))
		}
	}
	slices.SortFunc(t.absentSteps, func(a, b int32) int {
		return cmp.Or(cmp.Compare(steps[a].Ret, steps[b].Ret), cmp.Compare(steps[b].Call, steps[a].Call))
	})
	latest := int32(none) // the last invoked of the kept reads
	for _, i := range t.absentSteps {
		st := &steps[i]
		if st.Call <= first || latest != none && steps[latest].Call >= st.Call {
			t.keep[i] = false
			continue
		}
		latest = i
	}
}

// dropIdleCondDeletes drops the conditional deletes of unknown outcome that are not needed: the
// expected value was never written, another step replaced it, or an earlier delete with the same
// condition can substitute for them.
func (t *tightener) dropIdleCondDeletes(steps []step) {
	t.last = append(t.last[:0], t.consumer...)
	for i := range steps {
		st := &steps[i]
		if st.Certain || st.Kind != register.Swap || st.Value != absent {
			continue
		}
		other := t.last[st.Expect]
		switch {
		case t.writer[st.Expect] == none:
			t.keep[i] = false
		case other == none:
			t.last[st.Expect] = int32(i)
		case steps[other].Certain || steps[other].Call <= st.Call:
			t.keep[i] = false
		default:
			t.keep[other] = false
			t.last[st.Expect] = int32(i)
		}
	}
}

// dropUnknownWrites drops the writes of unknown outcome whose value was never observed, since they
// can be ordered last. It keeps such a write if a conditional delete of unknown outcome expects its
// value, either directly or through a sequence of retained swaps. Together, the write and the
// delete may have made the key absent, which is observable.
func (t *tightener) dropUnknownWrites(steps []step) {
	needed := append(t.needed[:0], make([]bool, len(t.writer))...)
	t.needed = needed
	t.queue = t.queue[:0]
	for i := range steps {
		if st := &steps[i]; t.keep[i] && !st.Certain && st.Kind == register.Swap && st.Value == absent {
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
		if w := t.writer[v]; w != none && !steps[w].Certain {
			t.queue = append(t.queue, steps[w].Observed())
		}
	}
	for i := range steps {
		if st := &steps[i]; !st.Certain && st.Value != absent && !needed[st.Value] {
			t.keep[i] = false
		}
	}
}

// dropUnknownDeletes drops the deletes of unknown outcome that cannot have been observed, because
// they were invoked after the return of the last step that found the key absent. No such step needs
// more than one delete. If n steps found the key absent, dropUnknownDeletes therefore keeps only
// the n earliest unconditional deletes of unknown outcome.
func (t *tightener) dropUnknownDeletes(steps []step) {
	finds, until := 0, world.Time(0)
	for i := range steps {
		if st := &steps[i]; t.keep[i] && st.ObservedAbsent() {
			finds++
			until = max(until, st.Ret)
		}
	}
	t.absentSteps = t.absentSteps[:0]
	for i := range steps {
		st := &steps[i]
		if !t.keep[i] || st.Certain || st.Value != absent {
			continue
		}
		if finds == 0 || st.Call > until {
			t.keep[i] = false
		} else if st.Kind == register.Write {
			t.absentSteps = append(t.absentSteps, int32(i))
		}
	}
	slices.SortFunc(t.absentSteps, func(a, b int32) int {
		return cmp.Or(cmp.Compare(steps[a].Call, steps[b].Call), cmp.Compare(a, b))
	})
	for _, i := range t.absentSteps[min(finds, len(t.absentSteps)):] {
		t.keep[i] = false
	}
}

// countWrong returns the number of steps that observed a value that had not been written, or that a
// later write had replaced before they were invoked. It returns 0 if values repeat.
func countWrong(steps []step, values int) int {
	var t tightener
	if !t.indexWriters(steps, values) {
		return 0
	}
	steps = slices.Clone(steps)
	t.markObservedWrites(steps)
	var writes, observations []int32
	for i := range steps {
		st := &steps[i]
		if st.Certain && st.Kind != register.Read {
			writes = append(writes, int32(i))
		}
		if st.Certain && st.Observed() != absent {
			observations = append(observations, int32(i))
		}
	}
	slices.SortFunc(writes, func(a, b int32) int { return cmp.Compare(steps[a].Ret, steps[b].Ret) })
	slices.SortFunc(observations, func(a, b int32) int { return cmp.Compare(steps[a].Call, steps[b].Call) })
	wrong := 0
	latest, other := int32(none), int32(none) // the latest writes of two distinct values
	for _, i := range observations {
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
		if since != none && steps[since].Value == st.Observed() {
			since = other
		}
		if w := t.writer[st.Observed()]; w == none || st.Ret < steps[w].Call || since != none && steps[since].Call > steps[w].Ret {
			wrong++
		}
	}
	return wrong
}
