package process

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"ordeal/checker"
	"ordeal/harness/driver"
)

// Alarms is implemented by the adapter of a server that detects violations of its own invariants,
// but only logs them.
type Alarms interface {
	// Alarms returns a pattern for each kind of violation, by name. A run fails if a pattern
	// matches a line of a node's output.
	Alarms() map[string]*regexp.Regexp
}

// alarms returns a violation for each line of output that raises an alarm.
func (s *System) alarms() (all []checker.Violation) {
	a, ok := As[Alarms](s.cfg.Adapter)
	if !ok {
		return nil
	}
	patterns := a.Alarms()
	for _, name := range slices.Sorted(maps.Keys(patterns)) {
		for _, m := range s.nodes {
			for _, line := range m.log.Since(0) {
				if !patterns[name].MatchString(line.Text) {
					continue
				}
				quote := logSuffix(driver.Clip(line.Text, headlineMax))
				headline := fmt.Sprintf("Alarm on %s: %s%s", m.Name, name, quote)
				all = append(all, checker.Violation{
					Check:     kindAssertion + ": " + name,
					Guarantee: assertionText,
					Headline:  headline,
					Message:   headline,
					At:        line.At,
				})
			}
		}
	}
	return all
}
