package report

import "ordeal/checker"

// headline returns a one-line summary of the outcome of a run.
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
		// the causal chain has the details
		case len(v.Events) > 0 || d.Cause != nil || len(v.Ops) == 0 && v.At > 0:
			return checker.Sentence(v.Check)
		case len(v.Ops) > 0:
			return clip(v.Title())
		}
		return broken
	case checker.INCONCLUSIVE:
		return "Nothing went wrong, but the run did not try all that it should have."
	default:
		return "This run could not be judged. It does not count as passed."
	}
}

const broken = "The cluster broke a promise."
