package report

import (
	"strings"

	"ordeal/checker"
)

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
		name, _ := splitTitle(&d.Violations[0])
		return name
	default:
		return "No violation was found, but too little was checked for a pass."
	}
}

// genericFailure is the headline of a failed run about which nothing more specific is known.
const genericFailure = "The system violated a property."

// splitTitle returns the anomaly of a violation in a few words, and the rest of its title.
func splitTitle(v *checker.Violation) (name, detail string) {
	name, detail, _ = strings.Cut(v.Title(), ": ")
	return clip(name), detail
}
