package harness

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// Documenter is a System that knows which failures its authors have documented.
type Documenter interface {
	// Documented returns what is documented about a failure, where, and which setting prevents it; "" if nothing is.
	// name is the failure's name in lower case, such as "lost write".
	Documented(name, message string) string
}

// documentedPrefix begins a reason that quotes the system's documentation.
const documentedPrefix = "documented ("

// noteDocumented adds a reason for each note that the system has on the trial's failures. The verdict stays.
func (s *Session) noteDocumented(system System) {
	d, ok := system.(Documenter)
	if !ok {
		return
	}
	var notes []string
	names := map[string][]string{}
	for _, v := range s.Failures() {
		name := failureName(v)
		note := d.Documented(name, v.Message)
		if note != "" && names[note] == nil {
			notes = append(notes, note)
		}
		if !slices.Contains(names[note], name) {
			names[note] = append(names[note], name)
		}
	}
	for _, note := range notes {
		s.documented = append(s.documented, fmt.Sprintf(documentedPrefix+"%s): %s", strings.Join(names[note], ", "), note))
	}
}

// failureName is the name of a failure without Elle's, which follows in brackets.
func failureName(v checker.Violation) string {
	if v.Anomaly != "" {
		return v.Anomaly
	}
	name, _, _ := strings.Cut(v.Check, " (")
	return name
}
