package process

import (
	"fmt"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/harness/driver"
	"ordeal/world"
)

// alarms returns a violation for each line of output that raises an alarm.
func (s *System) alarms() (all []checker.Violation) {
	patterns := TraitsOf(s.cfg.Adapter).Alarms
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
					Concerns:  world.Objects{Nodes: []world.NodeID{world.NodeID(m.ID)}},
					At:        line.At,
				})
			}
		}
	}
	return all
}
