package checker

import "ordeal/world"

// Many tools record a lock that is taken, an empty queue and a mismatch of a compare-and-swap as failures.
// A correct system may refuse most such operations, so they do not show that it is unavailable. That
// excuse needs evidence too: the other operations on the object must be able to explain the refusal.

// isRefusal reports whether o may have failed only because of the state of its object.
func isRefusal(o *Op) bool {
	switch o.Kind {
	case Acquire: // a client may wait for the lock until it times out
		return o.Outcome != Ok
	case Dequeue, Pop:
		return o.Outcome == Failed
	case CAS, CAD:
		return o.Outcome == Failed && o.Err == ""
	}
	return false
}

// likelyState is the state of an object if its operations took effect in the order of their invocations.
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
func (s *likelyState) explains(o *Op) bool {
	switch {
	case o.Invoke < s.changedUntil:
		return true
	case o.Kind == Acquire:
		return s.count > 0
	case o.Kind == Dequeue || o.Kind == Pop:
		return s.count <= 0
	}
	return s.value == nil || o.Expect == nil || *s.value != *o.Expect
}

// apply updates the state, and reports whether o has certainly changed it.
func (s *likelyState) apply(o *Op) (changed bool) {
	switch {
	case o.Kind == Dequeue || o.Kind == Pop: // even one with an unknown outcome may have taken an element
		s.count = max(0, s.count-1)
	case o.Outcome != Ok:
	case o.Kind == Acquire || o.Kind == Enqueue || o.Kind == Push:
		s.count++
	case o.Kind == Release || o.Kind == Drain:
		s.count = 0
	case o.Kind == Put || (o.Kind == CAS && o.Swapped):
		s.value = new(o.Value)
	case o.Kind == Delete || (o.Kind == CAD && o.Swapped):
		s.value = nil
	default:
		return false
	}
	return o.Outcome == Ok
}

// explainedRefusals returns the set of the indexes of the refusals in h that need no other cause than the
// state of their object. It errs in their favor.
func explainedRefusals(h Operations) map[int]bool {
	states := map[string]*likelyState{}
	explained := map[int]bool{}
	for i, o := range Each(h) {
		s := states[o.Key]
		if s == nil {
			s = &likelyState{changedUntil: Beginning}
			states[o.Key] = s
		}
		switch {
		case isRefusal(o) && s.explains(o):
			explained[i] = true
		case isRefusal(o):
			s.suspects = append(s.suspects, suspect{index: i, returned: o.Return})
		case s.apply(o):
			for _, earlier := range s.suspects {
				explained[earlier.index] = earlier.returned != Never && earlier.returned > o.Invoke
			}
			s.suspects = nil
			s.changedUntil = max(s.changedUntil, o.Return)
		}
	}
	return explained
}
