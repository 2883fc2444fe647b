package report

import "ordeal/checker"

// headline returns a one-line summary of the outcome of a run.
func headline(d *Data) string {
	switch d.Verdict {
	case checker.OK:
		switch {
		case !d.Linearizable:
			return "No violation was found."
		case d.Source != "": // an imported history has no invariants
			return "The history is linearizable."
		}
		return "The history is linearizable and all invariants held."
	case checker.FAIL:
		if len(d.Violations) == 0 {
			return genericFailure
		}
		v := &d.Violations[0]
		switch {
		case v.Headline != "":
			return clip(v.Headline)
		case len(v.Events) > 0 || d.Cause != nil || (len(v.Ops) == 0 && v.At > 0):
			// The causal chain has the details.
			return checker.Capitalize(v.Check)
		case len(v.Ops) > 0:
			return clip(v.Title())
		}
		return genericFailure
	case checker.INCONCLUSIVE:
		return "No violation was found, but the run did not achieve its required coverage."
	default:
		return "The run could not be checked and does not count as a pass."
	}
}

// genericFailure is the headline of a failed run about which nothing more specific is known.
const genericFailure = "The system violated a property."
