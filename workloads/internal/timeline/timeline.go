// Package timeline translates revisions between a recorded run and a run that repeats some of its
// calls. Shrinking needs this, because each omitted write lowers all later revisions.
package timeline

// A Timeline translates the revisions of a recorded run into those of a run that makes only some of
// its calls. If a put created revision 80 and now creates revision 2, then "compact at 80" becomes
// "compact at 2", and "read at 75" becomes "read at 1".
type Timeline struct {
	// Latest is the highest revision that a client of this run has seen.
	Latest int64
	// anchors has an element for each scripted call that has produced a revision in both runs.
	anchors []anchor
}

// anchor holds the revisions that one call has produced in the two runs.
type anchor struct {
	recorded int64
	actual   int64
}

// Anchor records the revisions that one call has produced in the two runs.
func (t *Timeline) Anchor(recorded, actual int64) {
	t.anchors = append(t.anchors, anchor{recorded: recorded, actual: actual})
}

// Translate returns the counterpart of a recorded revision, given the latest one at its call. A
// future revision stays as far in the future. Any other stays between the same changes.
func (t *Timeline) Translate(revision, recordedLatest int64) int64 {
	if revision > recordedLatest {
		return t.Latest + revision - recordedLatest
	}
	var below anchor
	limit := t.Latest
	for _, a := range t.anchors {
		if a.recorded > revision {
			limit = min(limit, a.actual-1)
		} else if a.recorded > below.recorded {
			below = a
		}
	}
	return max(below.actual, min(limit, below.actual+revision-below.recorded))
}
