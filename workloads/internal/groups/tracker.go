package groups

// Tracker tracks whether the keys of a group were always written atomically. Batches are
// atomic, and so is a range deletion within one region. If a split has divided the group, a
// deletion has two parts. Once the regions merge again, a batch can land between those parts, and
// from then on the group may legitimately appear torn. The number of parts is known only when a
// deletion ends, so reports of torn reads are deferred until then.
type Tracker struct {
	// deleting counts the deletions in progress.
	deleting int
	// multiPart is set once a deletion had, or may have had, several parts.
	multiPart bool
	// torn holds the torn reads observed during deletions.
	torn []string
}

// BeginDeletion records the start of a deletion.
func (t *Tracker) BeginDeletion() { t.deleting++ }

// RecordTornRead records a torn read and returns those that are now known to be violations.
func (t *Tracker) RecordTornRead(torn string) (violations []string) {
	t.torn = append(t.torn, torn)
	return t.takeViolations()
}

// FinishDeletion records the end of a deletion, which was atomic if whole is set. It returns the
// torn reads that are now known to be violations.
func (t *Tracker) FinishDeletion(whole bool) (violations []string) {
	t.deleting--
	t.multiPart = t.multiPart || !whole
	return t.takeViolations()
}

// takeViolations returns the deferred reads once no deletion is in progress. After a deletion in
// several parts, it discards them and all later ones.
func (t *Tracker) takeViolations() (violations []string) {
	switch {
	case t.multiPart:
		t.torn = nil
	case t.deleting == 0:
		violations = t.torn
		t.torn = nil
	}
	return violations
}
