package harness

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// Documenter is implemented by a System that can identify failures that its authors have
// documented.
type Documenter interface {
	// Documented returns a note on the documented behavior, its source and the setting that
	// prevents it, or "" if the failure is undocumented. name is the failure's name in lower case,
	// such as "lost write".
	Documented(name, message string) string
}

// documentedPrefix is the prefix of a reason that cites the system's documentation.
const documentedPrefix = "documented ("

// noteDocumented adds a reason for each documented failure of the run. It does not change the
// verdict.
func (s *Session) noteDocumented(system System) {
	d, ok := system.(Documenter)
	if !ok {
		return
	}
	var notes []string
	// names holds the failures that each note covers, so that a note is cited only once.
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
		reason := fmt.Sprintf(documentedPrefix+"%s): %s", strings.Join(names[note], ", "), note)
		s.documented = append(s.documented, reason)
	}
}

// failureName returns the name of a failure without the parenthesized Elle name.
func failureName(v checker.Violation) string {
	if v.Anomaly != "" {
		return v.Anomaly
	}
	name, _, _ := strings.Cut(v.Check, " (")
	return name
}
