package availability

import (
	"ordeal/checker"
	"ordeal/world"
)

// Many tools record a lock that is taken, an empty queue and a mismatch of a compare-and-swap as
// failures. A correct system may refuse most such operations, so they do not show that it is
// unavailable. That excuse needs evidence too: the other operations on the object must be able to
// explain the refusal.

// refusals tells which refusals of a history the state of their object explains.
type refusals struct {
	history *History
	// explained is nil until the first refusal, since most histories have none.
	explained map[int]bool
}

// isExplained reports whether the operation at an index is such a refusal.
func (rs *refusals) isExplained(index int, o *checker.Op) bool {
	if o.Outcome == checker.Ok || !isRefusal(o) {
		return false
	}
	if from := rs.history.UncontendedFrom; from != 0 && o.Invoke >= from {
		return false
	}
	if rs.explained == nil {
		rs.explained = explainedRefusals(rs.history.Ops)
	}
	return rs.explained[index]
}

// isRefusal reports whether o may have failed only because of the state of its object.
func isRefusal(o *checker.Op) bool {
	switch o.Kind {
	case checker.Acquire: // a client may wait for the lock until it times out
		return o.Outcome != checker.Ok
	case checker.Dequeue, checker.Pop:
		return o.Outcome == checker.Failed
	case checker.CAS, checker.CAD:
		return o.Outcome == checker.Failed && o.Err == ""
	}
	return false
}

// likelyState is the state of an object if its operations took effect in the order of their
// invocations.
type likelyState struct {
	// count is the number of the holders of a lock, or of the elements of a queue.
	count int
	// value is that of a register. It is nil if the register is absent, or has not been written.
	value *string
	// changedUntil is the latest return of a successful change.
	changedUntil world.Time
	// suspects lists the unexplained refusals since the latest such change was invoked.
	suspects []suspect
}

// suspect identifies a refusal that a concurrent change may still explain.
type suspect struct {
	index    int
	returned world.Time
}

// explains reports whether the state explains a refusal.
func (s *likelyState) explains(o *checker.Op) bool {
	switch {
	case o.Invoke < s.changedUntil:
		return true
	case o.Kind == checker.Acquire:
		return s.count > 0
	case o.Kind == checker.Dequeue || o.Kind == checker.Pop:
		return s.count <= 0
	}
	return s.value == nil || o.Expect == nil || *s.value != *o.Expect
}

// apply updates the state, and reports whether o has certainly changed it.
func (s *likelyState) apply(o *checker.Op) (changed bool) {
	switch {
	case o.Kind == checker.Dequeue || o.Kind == checker.Pop:
		// Even one with an unknown outcome may have taken an element.
		s.count = max(0, s.count-1)
	case o.Outcome != checker.Ok:
	case o.Kind == checker.Acquire || o.Kind == checker.Enqueue || o.Kind == checker.Push:
		s.count++
	case o.Kind == checker.Release || o.Kind == checker.Drain:
		s.count = 0
	case o.Kind == checker.Put || (o.Kind == checker.CAS && o.Swapped):
		s.value = new(o.Value)
	case o.Kind == checker.Delete || (o.Kind == checker.CAD && o.Swapped):
		s.value = nil
	default:
		return false
	}
	return o.Outcome == checker.Ok
}

// explainedRefusals returns the set of the indexes of the refusals in h that need no other cause
// than the state of their object. It errs in their favor.
func explainedRefusals(h checker.Operations) map[int]bool {
	states := map[string]*likelyState{}
	explained := map[int]bool{}
	for i, o := range checker.Each(h) {
		s := states[o.Key]
		if s == nil {
			s = &likelyState{changedUntil: checker.Beginning}
			states[o.Key] = s
		}
		switch {
		case isRefusal(o) && s.explains(o):
			explained[i] = true
		case isRefusal(o):
			s.suspects = append(s.suspects, suspect{index: i, returned: o.Return})
		case s.apply(o):
			for _, earlier := range s.suspects {
				explained[earlier.index] = earlier.returned != checker.Never && earlier.returned > o.Invoke
			}
			s.suspects = nil
			s.changedUntil = max(s.changedUntil, o.Return)
		}
	}
	return explained
}
