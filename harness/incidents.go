package harness

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/world"
)

// digits matches the parts of a headline that vary between occurrences, such as ports.
var digits = regexp.MustCompile(`\d+`)

// addIncidents fails the run for each kind of incident that no fault explains, and counts the
// others.
func (vd *verdict) addIncidents(system Supervised, faults []world.FaultRecord) {
	all, excused := system.Incidents(faults)
	vd.endCheck(runs.IncidentsCheck, nil)
	vd.assertions = system.Assertions()
	for _, reason := range slices.Sorted(maps.Keys(excused)) {
		vd.excuse(reason, excused[reason])
	}
	slices.SortStableFunc(all, func(a, b checker.Violation) int { return cmp.Compare(a.At, b.At) })

	var found []checker.Violation
	worded := map[string]bool{}
	for _, v := range all {
		v.SetEvents(checker.Event{At: v.At, Text: v.Message, Node: cmp.Or(v.Concerns.Nodes...)})
		v.JoinsEvents = true
		// Incidents whose headlines differ only in numbers are repetitions of one failure.
		wording := v.Check + digits.ReplaceAllString(v.Headline, "")
		isRepetition := worded[wording]
		worded[wording] = true
		if i := slices.IndexFunc(found, func(f checker.Violation) bool { return f.Check == v.Check }); i >= 0 {
			// Only the first incident of a kind is described. A Count of 0 stands for one.
			found[i].Count = max(found[i].Count, 1) + 1
			if !isRepetition {
				vd.repeatedIncidents = append(vd.repeatedIncidents, v)
			}
			continue
		}
		found = append(found, v)
		vd.endCheck(runs.IncidentsCheck, ErrViolated)
		vd.fail(v.Message)
		vd.notes += fmt.Sprintf("at %s: %s\n%s\n", checker.Clock(v.At), v.Message, v.Stack)
	}
	vd.recorded = append(found, vd.recorded...) // the others were detected after the faults
}
