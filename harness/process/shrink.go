package process

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"ordeal/harness"
	"ordeal/harness/driver"
)

// The runs of a simulator may differ in two options. A replay sets the flags from them, which must
// lead to the same plan.
const (
	nodesOption = "nodes"
	setOption   = "set"
)

// withOption returns c with an option changed.
func withOption(c harness.Config, name, value string) harness.Config {
	options := map[string]string{}
	maps.Copy(options, c.Options)
	options[name] = value
	c.Options = options
	return c
}

// withSetting returns c with a value for a setting that seeds otherwise choose.
func withSetting(c harness.Config, name, value string) harness.Config {
	pins := append(splitPins(c.Options[setOption]), name+"="+value)
	return withOption(c, setOption, strings.Join(pins, ","))
}

// nodesOf returns the number of data nodes in a run.
func (s *simulator) nodesOf(c harness.Config) int {
	if n, err := strconv.Atoi(c.Options[nodesOption]); err == nil {
		return n
	}
	return s.Nodes
}

// settingsOf returns the settings from which the seed of a run chooses. Those that the flags have
// fixed stay as they are.
func (s *simulator) settingsOf(c harness.Config) Settings {
	settings := s.Settings
	settings.Tunables = slices.Clone(settings.Tunables)
	for _, pin := range splitPins(c.Options[setOption]) {
		name, value, _ := strings.Cut(pin, "=")
		for i, t := range s.Settings.Tunables {
			if t.Name == name && len(t.Choices) > 1 {
				settings.Tunables[i].Choices = []string{value}
			}
		}
	}
	return settings
}

// shrinkPasses returns the passes that restore the first choices of settings, and remove nodes.
func (s *simulator) shrinkPasses() []driver.ShrinkPass {
	return []driver.ShrinkPass{
		{Parts: func(c harness.Config) int { return len(s.variedSettings(c)) }, Smaller: s.withFewerSettings},
		{Parts: func(c harness.Config) int { return s.nodesOf(c) / 2 }, Smaller: s.withFewerNodes},
	}
}

// variedSettings returns the settings for which the seed has not taken the first choice.
func (s *simulator) variedSettings(c harness.Config) []Tunable {
	settings := s.settingsOf(c)
	values := settings.choose(c.Seed, c.Workload).Values
	return slices.DeleteFunc(settings.Tunables, func(t Tunable) bool {
		return len(t.Choices) == 1 || values[t.Name] == t.Choices[0]
	})
}

// withFewerSettings returns runs in each of which n more settings have their first choice.
func (s *simulator) withFewerSettings(c harness.Config, n int) (all []harness.Config) {
	for chunk := range slices.Chunk(s.variedSettings(c), n) {
		simpler := c
		for _, t := range chunk {
			simpler = withSetting(simpler, t.Name, t.Choices[0])
		}
		all = append(all, simpler)
	}
	return all
}

// withFewerNodes removes pairs of nodes, so that the size of a cluster stays odd.
func (s *simulator) withFewerNodes(c harness.Config, pairs int) []harness.Config {
	nodes := max(1, s.nodesOf(c)-2*pairs)
	return []harness.Config{withOption(c, nodesOption, strconv.Itoa(nodes))}
}
