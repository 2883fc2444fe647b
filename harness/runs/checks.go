package runs

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// Names in Summary.Due that CommonChecks describes.
const (
	// AvailabilityCheck verifies that a healthy quorum serves.
	AvailabilityCheck = "availability"
	// IncidentsCheck verifies that faults explain all crashes, exits and failed assertions.
	IncidentsCheck = "crashes and assertions"
)

// NotReached is the reason of a check that has not begun.
const NotReached = "the run ended before it"

// DescribeChecks returns a line that names the checks that have passed, and one line for each other
// check that was due.
func (s *Summary) DescribeChecks() (lines []string) {
	var passed []string
	for _, c := range s.Due {
		switch {
		case c.State == checker.Passed:
			passed = append(passed, c.Name)
		case c.Reason == "":
			lines = append(lines, fmt.Sprintf("%s: %s", c.State, c.Name))
		default:
			lines = append(lines, fmt.Sprintf("%s: %s (%s)", c.State, c.Name, c.Reason))
		}
	}
	if len(passed) == 0 {
		return lines
	}
	return slices.Insert(lines, 0, fmt.Sprintf("%s: %s", checker.Passed, strings.Join(passed, ", ")))
}

// CommonChecks describes those checks of all systems that the run has exercised, other than that of
// its history. The words are for a reader who does not know Ordeal.
func (s *Summary) CommonChecks() (checks []string) {
	descriptions := map[string]string{
		AvailabilityCheck:       "availability",
		checker.FinalReadsCheck: "final reads",
		IncidentsCheck:          "unexpected exits",
	}
	for _, c := range s.Due {
		if text := descriptions[c.Name]; text != "" && (c.State == checker.Passed || c.State == checker.Violated) {
			checks = append(checks, text)
		}
	}
	return checks
}
