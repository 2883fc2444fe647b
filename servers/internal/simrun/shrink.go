package simrun

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/tuning"
)

// withOption returns c with an option changed.
func withOption(c runs.Config, name, value string) runs.Config {
	options := map[string]string{}
	maps.Copy(options, c.Options)
	options[name] = value
	c.Options = options
	return c
}

// withSetting returns c with a value for a setting that seeds otherwise choose.
func withSetting(c runs.Config, name, value string) runs.Config {
	pins := append(tuning.SplitPins(c.Options[tuning.Option]), name+"="+value)
	return withOption(c, tuning.Option, strings.Join(pins, ","))
}

// ShrinkPasses returns the passes that restore the first choices of settings, and remove nodes.
func (s *Executor) ShrinkPasses() []runs.ShrinkPass {
	settings := func(c runs.Config) int { return len(s.variedSettings(c)) }
	pairs := func(c runs.Config) int { return s.nodesOf(c) / 2 }
	return []runs.ShrinkPass{
		{Parts: settings, Smaller: s.withFewerSettings},
		{Parts: pairs, Smaller: s.withFewerNodes, Small: s.withFewNodes},
	}
}

// variedSettings returns the settings for which the seed has not taken the first choice, and those
// that the run's faults may change.
func (s *Executor) variedSettings(c runs.Config) []servers.Tunable {
	settings := settingsFor(s.Settings, c)
	values := tuning.Choose(settings, c.Seed, c.Workload).Values
	plan, _ := nemesis.ParsePlan(c.Schedule) // the run has parsed it
	reconfigures := slices.ContainsFunc(plan.Entries(), func(e fault.Entry) bool {
		return fault.VariantOf(e.Fault) == machines.ReconfigureVariant
	})
	return slices.DeleteFunc(settings.Tunables, func(t servers.Tunable) bool {
		startsSimple := len(t.Choices) == 1 || values[t.Name] == t.Choices[0]
		return startsSimple && !(t.Changeable && reconfigures)
	})
}

// withFewerSettings divides the varied settings into groups of n. For each group, it returns a run
// in which those settings are fixed at their first choice.
func (s *Executor) withFewerSettings(c runs.Config, n int) (all []runs.Config) {
	for chunk := range slices.Chunk(s.variedSettings(c), n) {
		simpler := c
		for _, t := range chunk {
			simpler = withSetting(simpler, t.Name, t.Choices[0])
		}
		all = append(all, simpler)
	}
	return all
}

// fewNodes is the size of the smallest cluster that survives the loss of a node.
const fewNodes = 3

// withFewNodes returns c with at most fewNodes voters, or as few as the IDs of the non-voters allow.
func (s *Executor) withFewNodes(c runs.Config) []runs.Config {
	traits := servers.TraitsOf(s.Adapter)
	if nodes := max(fewNodes+traits.Spares+len(traits.NonVoters), traits.NodesMin()); nodes < s.nodesOf(c) {
		c = withOption(c, NodesOption, strconv.Itoa(nodes))
	}
	return []runs.Config{c}
}

// withFewerNodes removes pairs of nodes, so that the size of a cluster stays odd.
func (s *Executor) withFewerNodes(c runs.Config, pairs int) []runs.Config {
	nodes := max(servers.TraitsOf(s.Adapter).NodesMin(), s.nodesOf(c)-2*pairs)
	return []runs.Config{withOption(c, NodesOption, strconv.Itoa(nodes))}
}
