package cases

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

// Check identifies the check that has found a failure. Runs without that failure are evidence of a
// fix only if they have exercised, enforced and passed this check.
type Check struct {
	// Property is the title of the violated property, or known.Failure.Check if there is none.
	Property string `json:"property,omitempty"`
	// Counted is set if Summary.Checks has listed Property. Some properties, such as the absence of
	// crashes, are watched throughout a run and have no count.
	Counted bool `json:"counted,omitempty"`
	// Due names the entries of Summary.Due that have failed.
	Due []string `json:"due,omitempty"`
	// Absolute is set for a crash and for an anomaly of a history. No time limit and no declared
	// check has a part in such a verdict.
	Absolute bool `json:"absolute,omitempty"`
}

// checkOf returns the check that has found one of the failures of a run.
func checkOf(s *runs.Summary, id FailureID) Check {
	f, _ := id.find(s)
	c := Check{Property: f.Check}
	_, c.Counted = timesChecked(s, f.Check)
	for _, due := range s.Due {
		// Some checks without a stage are listed only if they fail.
		hasStage := slices.ContainsFunc(s.Stages, func(stage runs.Stage) bool { return stage.Name == due.Name })
		if due.State == checker.Violated && (hasStage || due.Name == runs.HistoryChecks) {
			c.Due = append(c.Due, due.Name)
		}
	}
	c.Absolute = !id.Stuck && (s.Stack != "" || slices.Contains(c.Due, runs.HistoryChecks))
	return c
}

// commonWith returns the demands that the checks of two failed runs share.
func (c Check) commonWith(other Check) Check {
	c.Due = xslices.Filter(c.Due, func(name string) bool { return slices.Contains(other.Due, name) })
	c.Absolute = c.Absolute && other.Absolute
	return c
}

// timesChecked returns how often a run has evaluated a property, and whether it lists the property.
func timesChecked(s *runs.Summary, title string) (times uint64, isListed bool) {
	for _, count := range s.Checks {
		if count.Title == title {
			times += count.Times
			isListed = true
		}
	}
	return times, isListed
}

// missedBy returns "" if a run has passed the checks of Due. Otherwise it returns a phrase that can
// follow a number of attempts, such as `did not pass the check "history"`.
func (c Check) missedBy(s *runs.Summary) string {
	for _, name := range c.Due {
		due := xslices.Find(s.Due, func(due checker.DueCheck) bool { return due.Name == name })
		switch {
		case due.State == checker.Passed:
		case due.Reason != "":
			return fmt.Sprintf("did not exercise the check %q (%s)", name, due.Reason)
		default:
			return fmt.Sprintf("did not pass the check %q", name)
		}
	}
	return ""
}

// isExercisedBy reports whether a run has evaluated Property, or has watched it without a count.
func (c Check) isExercisedBy(s *runs.Summary) bool {
	times, isListed := timesChecked(s, c.Property)
	return times > 0 || !(isListed || c.Counted)
}
