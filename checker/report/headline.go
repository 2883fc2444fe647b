package report

import "ordeal/checker"

// headline says in one line what a run came to.
func headline(d *Data) string {
	switch d.Verdict {
	case checker.OK:
		return "Every answer is explained and no promise was broken."
	case checker.FAIL:
		if len(d.Violations) == 0 {
			return broken
		}
		switch v := &d.Violations[0]; {
		case v.Headline != "":
			return clip(v.Headline)
		case len(v.Events) > 0 || d.Cause != nil || len(v.Ops) == 0 && v.At > 0: // the chain of causes has the rest
			return checker.Sentence(v.Check)
		}
		return accusation(&d.Violations[0])
	case checker.INCONCLUSIVE:
		return "Nothing went wrong, but the run did not try all that it should have."
	default:
		return "This run could not be judged. It does not count as passed."
	}
}

const broken = "The cluster broke a promise."

// accusation names what clients know best, reads of a register that are wrong, and is general about all else.
func accusation(v *checker.Violation) string {
	i := subjectOf(v)
	if i < 0 || v.Ops[i].Kind != checker.Get || len(v.Ops[i].Items) > 0 {
		return broken
	}
	read, written := &v.Ops[i], (*checker.Op)(nil)
	for k := range v.Ops {
		switch o := &v.Ops[k]; {
		case o.Kind.OfObject():
			return broken
		case (o.Kind == checker.Put || o.Kind == checker.CAS) && o.Value == read.Read:
			written = o
		}
	}
	if !read.Found {
		return "A client found nothing where there was a value."
	}
	for k := range v.Ops {
		// Somebody else's write was over before the read began, and began after the one that the read saw was over.
		o := &v.Ops[k]
		if written != nil && o.Kind != checker.Get && o.Outcome == checker.Ok && o.Invoke > written.Return && o.Return < read.Invoke {
			return "A client read an old value."
		}
	}
	return "A client read a value that was not there."
}
