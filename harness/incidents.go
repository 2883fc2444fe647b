package harness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/world"
)

// Incident is a crash, an exit, a failed assertion or a necessary restart of a node, or a violation
// that an Operated system has found.
type Incident struct {
	// At is the time of the incident on the run's clock.
	At world.Time
	// Kind groups incidents. If Cause is "", it becomes Summary.Kind, and should distinguish bugs.
	Kind string
	// Cause names the kind of injected fault that explains the incident, such as "disk error". An
	// incident without a cause fails the run.
	Cause string
	// Guarantee states the violated property. It is "" for crashes, exits and assertions.
	Guarantee string
	// Headline describes the incident in one line.
	Headline string
	// Details, which may be "", continues the line of Headline.
	Details string
	// Stack is the stack trace or the last output of a process that has exited. It is "" for other
	// incidents.
	Stack string
}

// Properties that an incident violates.
const (
	noCrashText   = "No node panics or exits, unless an injected fault explains it."
	assertionText = "The server's own assertions hold."
)

// checkIncidents fails the run for each kind of incident that no fault explains, and counts the
// others. It does so even if the system has not become ready.
func (s *Session) checkIncidents() {
	system, ok := s.System.(Supervised)
	if !ok {
		return
	}
	all, assertions := system.Incidents(s.faults())
	s.EndCheck(incidentsCheck, nil)
	if s.SetupOnly && s.readyAt > 0 {
		// The check of the setup pauses and kills nodes without a record, and warns of their exits.
		all = slices.DeleteFunc(all, func(in Incident) bool { return in.At > s.readyAt })
	}
	s.assertions = assertions
	slices.SortStableFunc(all, func(a, b Incident) int { return cmp.Compare(a.At, b.At) })

	var found []checker.Violation
	s.explained = map[string]int{}
	for _, in := range all {
		if in.Cause != "" {
			s.explained[in.Kind+" ("+in.Cause+")"]++
			continue
		}
		v := checker.Violation{
			Check:     in.Kind,
			Guarantee: noCrashText,
			Headline:  in.Headline,
			Message:   in.Headline + in.Details,
			At:        in.At,
			Stack:     in.Stack,
		}
		if in.Stack == "" {
			v.Guarantee = cmp.Or(in.Guarantee, assertionText)
		}
		v.SetEvents(checker.Event{At: v.At, Text: v.Message})
		if i := slices.IndexFunc(found, func(f checker.Violation) bool { return f.Check == v.Check }); i >= 0 {
			// Only the first incident of a kind is described. A Count of 0 stands for one.
			found[i].Count = max(found[i].Count, 1) + 1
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
