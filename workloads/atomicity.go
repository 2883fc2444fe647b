package workloads

// atomicityTracker tracks whether the keys of a group were always written atomically. Batches are
// atomic, and so is a range deletion within one region. If a split has divided the group, a
// deletion has two parts. Once the regions merge again, a batch can land between those parts, and
// from then on the group may legitimately appear torn. The number of parts is known only when a
// deletion ends, so reports of torn reads are deferred until then.
type atomicityTracker struct {
	// deleting counts the deletions in progress.
	deleting int
	// multiPart is set once a deletion had, or may have had, several parts.
	multiPart bool
	// torn holds the torn reads observed during deletions.
	torn []string
}

// atomicityOf returns the atomicity tracker of a group. Clients that do not share a KeySet cannot
// see each other's deletions, so for them the batch workload is unsuitable if regions split and
// merge again.
func (s *KeySet) atomicityOf(g group) *atomicityTracker {
	tracker := s.groups[g.prefix]
	if tracker == nil {
		tracker = &atomicityTracker{}
		s.groups[g.prefix] = tracker
	}
	return tracker
}

// recordTornRead records a torn read and returns those that are now known to be violations.
func (a *atomicityTracker) recordTornRead(torn string) (violations []string) {
	a.torn = append(a.torn, torn)
	return a.takeViolations()
}

// finishDeletion records the end of a deletion, which was atomic if whole is set. It returns the
// torn reads that are now known to be violations.
func (a *atomicityTracker) finishDeletion(whole bool) (violations []string) {
	a.deleting--
	a.multiPart = a.multiPart || !whole
	return a.takeViolations()
}

// takeViolations returns the deferred reads once no deletion is in progress. After a deletion in
// several parts, it discards them and all later ones.
func (a *atomicityTracker) takeViolations() (violations []string) {
	switch {
	case a.multiPart:
		a.torn = nil
	case a.deleting == 0:
		violations = a.torn
		a.torn = nil
	}
	return violations
}
