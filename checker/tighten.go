package checker

import (
	"slices"

	"ordeal/checker/internal/register"
)

// The cost of a search grows exponentially with the number of overlapping steps, and a write of
// unknown outcome overlaps everything after its invocation. Unique values bound most of these
// writes. For example, given
//
//	put 7      invoked at 10, outcome unknown
//	get → 7    invoked at 20, returned at 25
//
// the put certainly took effect, and did so by time 25. Without any read of 7, it can be ordered
// last, and is dropped.

// tightener reduces the steps of one key to fewer and shorter ones without changing whether they
// are linearizable. It relies on unique values: each value is written by one step, so the key holds
// it during one contiguous period that starts with that step.
type tightener struct {
	steps []step
	// writer holds, for each value, the step that wrote it, or none.
	writer []int32
	// consumer holds, for each value, a step that certainly took effect and replaced it, or none.
	consumer []int32
	// lastSeen holds, for each value, the last step in call order that certainly took effect and
	// observed it, or none.
	lastSeen []int32
	// dropped marks the steps that reduce has found to be redundant.
	dropped []bool
}

// none is the invalid step index.
const none = -1

// indexWriters returns the step that wrote each value, or nil if a value is written twice.
func indexWriters(steps []step, values int) []int32 {
	writer := slices.Repeat([]int32{none}, values)
	for i := range steps {
		if st := &steps[i]; st.Kind != register.Read && st.Value != absent {
			if writer[st.Value] != none {
				return nil
			}
			writer[st.Value] = int32(i)
		}
	}
	return writer
}

// newTightener returns a tightener that modifies steps, or nil if a value is written twice. It
// marks each write as certain if a certain step observed its value, and lowers the write's return
// time to the earliest return time of those observers.
func newTightener(steps []step, values int) *tightener {
	writer := indexWriters(steps, values)
	if writer == nil {
		return nil
	}
	// A swap that took effect observed its expected value, so certainty and times propagate
	// backward from value to value. Times only decrease, so the loop ends even in a cycle of swaps.
	for i := range steps {
		for st := &steps[i]; st.Certain && writer[st.Observed()] != none; {
			w := &steps[writer[st.Observed()]]
			if w.Certain && w.Ret <= st.Ret {
				break
			}
			w.Certain = true
			w.Ret = min(w.Ret, st.Ret)
			st = w
		}
	}
	return &tightener{steps: steps, writer: writer}
}

// isImpossible reports whether st fails in every state: it observed its expected value and did not
// swap.
func isImpossible(st step) bool { return st.Kind == register.Read && st.Value == st.Expect }

// refutes reports whether some step is impossible in any order: it observed a value that was never
// written or was written only later, or it replaced a value that another swap had replaced. Unless
// it returns true, it fills in t.consumer and t.lastSeen.
func (t *tightener) refutes() bool {
	steps := t.steps
	t.consumer = slices.Repeat([]int32{none}, len(t.writer))
	t.lastSeen = slices.Repeat([]int32{none}, len(t.writer))
	for i := range steps {
		st := &steps[i]
		v := st.Observed()
		w := t.writer[v]
		switch {
		case isImpossible(*st):
			return true
		case !st.Certain || v == absent:
			continue
		case w == none || st.Ret < steps[w].Call: // never written, or written too late
			return true
		case st.Kind == register.Swap && t.consumer[v] != none:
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
		if !st.ValueUnknown() || t.lastSeen[st.Expect] == none {
			return false
		}
		heldFrom := steps[t.writer[st.Expect]].Ret
		heldUntil := steps[t.lastSeen[st.Expect]].Call
		return heldFrom < st.Call && st.Ret < heldUntil
	})
}

// reduce returns the steps without the redundant ones, which fit into every linearization of the
// others. It must be called after refutes, and the steps must be sorted by call.
func (t *tightener) reduce() (kept []step) {
	t.dropped = make([]bool, len(t.steps))
	t.dropReads()
	t.dropIdleCondDeletes()
	t.dropUnknownWrites()
	t.dropUnknownDeletes()
	// Dropping deletes may have made more writes redundant.
	t.dropUnknownWrites()
	for i, st := range t.steps {
		if !t.dropped[i] {
			kept = append(kept, st)
		}
	}
	return kept
}

// dropReads drops each read of a value, unless it is the last invoked step that observed the value.
//
// This is sound because the key holds the value continuously from the instant w of its write to the
// instant z of its last observation. A dropped read was invoked no later than the last observation,
// and hence before z. It returned no earlier than the write's return time, as lowered by
// newTightener, and hence after w. So the interval of the read contains z, or the read returns
// between w and z.
//
// A read that found the key absent is dropped if it was invoked before the first write, because it
// can then observe the initial state, or if its interval contains another such read.
func (t *tightener) dropReads() {
	first := Never
	earliestReturn := Never
	if i := slices.IndexFunc(t.steps, func(st step) bool { return st.Kind != register.Read }); i >= 0 {
		first = t.steps[i].Call
	}
	for i, st := range slices.Backward(t.steps) {
		switch {
		case st.Kind != register.Read:
		case st.Value != absent:
			t.dropped[i] = t.lastSeen[st.Value] != int32(i)
		default:
			t.dropped[i] = st.Call <= first || st.Ret >= earliestReturn
			earliestReturn = min(earliestReturn, st.Ret)
		}
	}
}

// isUnknownCondDelete reports whether st is a conditional delete of unknown outcome.
func isUnknownCondDelete(st step) bool {
	return !st.Certain && st.Kind == register.Swap && st.Value == absent
}

// dropIdleCondDeletes drops the conditional deletes of unknown outcome that are not needed: the
// expected value was never written, another step replaced it, or an earlier delete with the same
// condition can substitute for them.
func (t *tightener) dropIdleCondDeletes() {
	expected := make([]bool, len(t.writer))
	for i, st := range t.steps {
		if isUnknownCondDelete(st) {
			cannotApply := t.writer[st.Expect] == none || t.consumer[st.Expect] != none
			t.dropped[i] = cannotApply || expected[st.Expect]
			expected[st.Expect] = true
		}
	}
}

// dropUnknownWrites drops the writes of unknown outcome whose value was never observed, since they
// can be ordered last. It keeps such a write if a conditional delete of unknown outcome expects its
// value, either directly or through a sequence of retained swaps. Together, the write and the
// delete may have made the key absent, which is observable.
func (t *tightener) dropUnknownWrites() {
	needed := make([]bool, len(t.writer))
	for i, st := range t.steps {
		if t.dropped[i] || !isUnknownCondDelete(st) {
			continue
		}
		// Follow the swaps backward, up to a write that certainly took effect.
		for v := st.Expect; !needed[v] && t.writer[v] != none && !t.steps[t.writer[v]].Certain; {
			needed[v] = true
			v = t.steps[t.writer[v]].Observed()
		}
	}
	for i, st := range t.steps {
		if !st.Certain && st.Value != absent && !needed[st.Value] {
			t.dropped[i] = true
		}
	}
}

// dropUnknownDeletes drops the deletes of unknown outcome that cannot have been observed, because
// they were invoked after the return of the last step that found the key absent. No such step needs
// more than one delete. If n steps found the key absent, dropUnknownDeletes therefore keeps only
// the n earliest unconditional deletes of unknown outcome.
func (t *tightener) dropUnknownDeletes() {
	finds := 0
	until := Beginning
	for i, st := range t.steps {
		if !t.dropped[i] && st.ObservedAbsent() {
			finds++
			until = max(until, st.Ret)
		}
	}
	for i, st := range t.steps {
		switch {
		case st.Certain || st.Value != absent:
		case st.Call > until || (st.Kind == register.Write && finds == 0):
			t.dropped[i] = true
		case st.Kind == register.Write:
			finds--
		}
	}
}

// countWrong returns the number of steps that observed a value that had not been written, or that a
// later write had replaced before they were invoked. It returns 0 if values repeat.
func countWrong(steps []step, values int) (wrong int) {
	steps = slices.Clone(steps)
	register.Sort(steps)
	t := newTightener(steps, values)
	if t == nil {
		return 0
	}
	replaced := register.ReplacedBefore(len(steps), func(i int) *step { return &steps[i] })
	for i, st := range steps {
		if !st.Certain || st.Observed() == absent {
			continue
		}
		w := t.writer[st.Observed()]
		if w == none || st.Ret < steps[w].Call || steps[w].Ret < replaced[i] {
			wrong++
		}
	}
	return wrong
}
