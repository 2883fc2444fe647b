package harness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
)

// Incidents holds what a Supervised system has noticed during a run.
type Incidents struct {
	// Violations lists the crashes, exits and failed assertions that no fault explains, and the
	// violations that an Operated system has found. Each has a time, and a headline of one line.
	Violations []checker.Violation
	// Explained counts the exits, failed assertions and restarts that injected faults explain, by
	// names such as "exit (disk error)".
	Explained map[string]int
	// Assertions lists the assertions that the nodes have declared or reached, and the properties
	// that an Operated system has checked.
	Assertions []checker.CheckCount
}

// checkIncidents fails the run for each kind of incident that no fault explains, and counts the
// others. It does so even if the system has not become ready.
func (s *Session) checkIncidents() {
	system, ok := s.System.(Supervised)
	if !ok {
		return
	}
	incidents := system.Incidents(s.faults())
	all := incidents.Violations
	s.EndCheck(incidentsCheck, nil)
	if s.SetupOnly && s.readyAt > 0 {
		// The check of the setup pauses and kills nodes without a record, and warns of their exits.
		all = slices.DeleteFunc(all, func(v checker.Violation) bool { return v.At > s.readyAt })
	}
	s.assertions = incidents.Assertions
	s.explained = incidents.Explained
	slices.SortStableFunc(all, func(a, b checker.Violation) int { return cmp.Compare(a.At, b.At) })

	var found []checker.Violation
	worded := map[string]bool{}
	for _, v := range all {
		v.SetEvents(checker.Event{At: v.At, Text: v.Message})
		// Incidents whose headlines differ only in numbers are repetitions of one failure.
		wording := v.Check + digits.ReplaceAllString(v.Headline, "")
		isRepetition := worded[wording]
		worded[wording] = true
		if i := slices.IndexFunc(found, func(f checker.Violation) bool { return f.Check == v.Check }); i >= 0 {
			// Only the first incident of a kind is described. A Count of 0 stands for one.
			found[i].Count = max(found[i].Count, 1) + 1
			if !isRepetition {
				s.repeatedIncidents = append(s.repeatedIncidents, v)
			}
			continue
		}
		found = append(found, v)
		s.Add(checker.Result{Verdict: checker.FAIL, Reasons: []string{v.Message}})
		s.Notes += fmt.Sprintf("at %s: %s\n%s\n", checker.Clock(v.At), v.Message, v.Stack)
	}
	s.failures = append(found, s.failures...) // the others were detected after the faults
}

// FormatCounts lists counts by name, such as "3× exit (disk error), 1× exit (member removal)".
func FormatCounts(counts map[string]int) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprintf("%d× %s", counts[name], name))
	}
	return strings.Join(all, ", ")
}
