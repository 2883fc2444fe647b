package machines

import (
	"fmt"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/serverlog"
	"ordeal/harness/process/internal/violations"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// alarms returns a violation for each line of output that raises an alarm.
func (v *Supervisor) alarms() (all []checker.Violation) {
	patterns := process.TraitsOf(v.cluster.cfg.Adapter).Alarms
	for _, name := range slices.Sorted(maps.Keys(patterns)) {
		for _, m := range v.cluster.nodes {
			for _, line := range m.log.Since(0) {
				if !patterns[name].MatchString(line.Text) {
					continue
				}
				quote := serverlog.Quote(phrase.Clip(line.Text, violations.HeadlineMax))
				headline := fmt.Sprintf("Alarm on %s: %s%s", m.Name, name, quote)
				all = append(all, checker.Violation{
					Check:     known.KindAssertion + ": " + name,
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
