package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// explanation explains the first violation of a run. The page and the issue both show it.
type explanation struct {
	// Observed describes what went wrong. It is "" if the last steps already do.
	Observed string
	// Expected states the correct result, or is "" if Guarantee suffices.
	Expected string
	// Guarantee states the violated property.
	Guarantee string
	// Failed names the keys, regions and nodes by which the steps were chosen, or is "".
	Failed string
	// Steps lists what led to the violation, in order.
	Steps []reportStep
	// Race describes the pauses on which the failure depends, or is "".
	Race string
	// Scope has sentences about shrinking, and about what Steps omits.
	Scope []string
}

// newExplanation returns the explanation of d, which must have a violation.
func newExplanation(d *Data) *explanation {
	v := &d.Violations[0]
	s := &explanation{Expected: v.Expected(), Guarantee: guaranteeOf(d, v)}
	if !endsWithEvent(v) {
		s.Observed = observed(v)
	}
	steps, omissions := listSteps(d)
	s.Steps = steps
	if d.Source == "" {
		s.Failed = describeFocus(d, NewFocus(v, d.Ranges))
		s.Scope = append(s.Scope, describeShrinking(d))
	}
	if len(omissions) > 0 {
		s.Scope = append(s.Scope, "Not listed: "+strings.Join(omissions, "; ")+".")
	}
	if c := d.Case; c != nil {
		s.Race = strings.Join(c.Pauses, "; and ")
		s.Scope = append(s.Scope, fmt.Sprintf("Its case, %s, has failed in %s with other timings.", c.File, c.Rate))
	}
	if len(d.Conditions) > 0 {
		s.Scope = append(s.Scope, "Settings that are not listed as faults, but may matter: "+
			strings.Join(d.Conditions, ", ")+".")
	}
	if d.NeedsNoFault {
		s.Scope = append(s.Scope, "This failure needs no fault: none was injected.")
	}
	return s
}

// GuaranteeLabel introduces the guarantee, which may also have to state the expected result.
func (s *explanation) GuaranteeLabel() string {
	if s.Expected == "" {
		return "Expected (the guarantee)"
	}
	return "Guarantee"
}

// observed describes a violation without its name. It omits the details that its operations show.
func observed(v *checker.Violation) string {
	if len(v.Ops) == 0 && v.Message != "" {
		return clipTo(strings.TrimPrefix(v.Detail(), v.Name()+": "), requestMax)
	}
	return clipTo(v.Sentence(), requestMax)
}

// endsWithEvent reports whether the last of several events of v is the failure itself. The steps
// then have all that the message of v has.
func endsWithEvent(v *checker.Violation) bool { return v.JoinsEvents && len(v.Events) > 1 }

// guaranteeOf returns the guarantee of v, or else the text of the check that found it, or "".
func guaranteeOf(d *Data, v *checker.Violation) string {
	check := xslices.Find(d.Checked, func(c checker.CheckCount) bool { return c.Title == v.Check })
	return cmp.Or(v.Guarantee, check.Text)
}

// describeShrinking states how far a reader can trust that the steps are necessary.
func describeShrinking(d *Data) string {
	switch s := d.Shrinking; {
	case d.Shrunk != nil:
		return "These steps are from the original run; the shrunk run is shorter."
	case s == nil:
		return "The run was not shrunk, so some steps may be irrelevant."
	case s.TimedOut:
		return fmt.Sprintf("Shrinking ran out of time after %s, so some steps may be unnecessary.",
			phrase.Plural(s.Attempts, "attempt"))
	default:
		return fmt.Sprintf("Shrinking removed all that it could, in %s.", phrase.Plural(s.Attempts, "attempt"))
	}
}

// headline returns a one-line summary of the outcome of a run.
func headline(d *Data) string {
	switch d.Verdict {
	case checker.OK:
		switch {
		case !d.Linearizable:
			return "No violation was found."
		case !slices.ContainsFunc(d.Checked, func(c checker.CheckCount) bool { return c.Invariant && c.Times > 0 }):
			return "The history is linearizable."
		}
		return "The history is linearizable and all invariants held."
	case checker.FAIL:
		if len(d.Violations) == 0 {
			return genericFailure
		}
		return clip(d.Violations[0].Name())
	default:
		return "No violation was found, but too little was checked for a pass."
	}
}

// genericFailure is the headline of a failed run about which nothing more specific is known.
const genericFailure = "The system violated a property."
