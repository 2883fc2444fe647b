package process

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/harness/driver"
)

// The runs of a simulator may differ in these options. Shrinking changes the first two, and each case has
// its own. A replay sets the flags from them, which must lead to the same plan.
const (
	nodesOption   = "nodes"
	setOption     = "set"
	timeoutOption = "timeout"
	pausesOption  = "pauses"
)

// runOptions is driver.Driver.RunOptions in simulated time.
var runOptions = []string{nodesOption, setOption, timeoutOption, pausesOption, readModeOption}

// timeoutOf returns the time limit of the requests in a run.
func (s *simulator) timeoutOf(c harness.Config) time.Duration {
	if timeout, err := time.ParseDuration(c.Options[timeoutOption]); err == nil {
		return timeout
	}
	return s.timeout
}

// pausesOf returns the odds of the random pauses in a run.
func (s *simulator) pausesOf(c harness.Config) int {
	if odds, err := strconv.Atoi(c.Options[pausesOption]); err == nil {
		return odds
	}
	return s.pauses
}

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

// settingsOf returns the settings from which the seed of a run chooses.
func (s *simulator) settingsOf(c harness.Config) Settings {
	settings := s.Settings.pinnedFor(c)
	if mode, ok := c.Options[readModeOption]; ok {
		settings.Read = mode
	}
	return settings
}

// pinnedFor returns s with the values that a run prescribes, in Config.Settings or in its option -set. A
// setting that this version lacks stays as it is, and so does one that only the flags have fixed.
// Config.Settings prescribes only the first value of a changeable setting.
func (s Settings) pinnedFor(c harness.Config) Settings {
	pins := splitPins(c.Options[setOption])
	s.Tunables = slices.Clone(s.Tunables)
	for i, t := range s.Tunables {
		value, isPrescribed := c.Settings[t.Name]
		if t.Missing != "" || (!isPrescribed && len(t.Choices) == 1 && !t.Changeable) {
			continue
		}
		isPinned := false
		for _, pin := range pins {
			if pinned, ok := strings.CutPrefix(pin, t.Name+"="); ok {
				value = pinned
				isPinned = true
			}
		}
		switch {
		case isPinned:
			s.Tunables[i].fix(value)
		case isPrescribed && slices.Contains(pins, Default):
			s.Tunables[i].fix(t.Choices[0])
		case isPrescribed:
			s.Tunables[i].ChangeTo = t.laterChoices()
			s.Tunables[i].Choices = []string{value}
		}
	}
	return s
}

// shrinkPasses returns the passes that restore the first choices of settings, and remove nodes.
func (s *simulator) shrinkPasses() []driver.ShrinkPass {
	return []driver.ShrinkPass{
		{Parts: func(c harness.Config) int { return len(s.variedSettings(c)) }, Smaller: s.withFewerSettings},
		{Parts: func(c harness.Config) int { return s.nodesOf(c) / 2 }, Smaller: s.withFewerNodes},
	}
}

// variedSettings returns the settings for which the seed has not taken the first choice, and those
// that the run's faults may change.
func (s *simulator) variedSettings(c harness.Config) []Tunable {
	settings := s.settingsOf(c)
	values := settings.choose(c.Seed, c.Workload).Values
	reconfigures := strings.Contains(c.Schedule, reconfigureFamily)
	return slices.DeleteFunc(settings.Tunables, func(t Tunable) bool {
		startsSimple := len(t.Choices) == 1 || values[t.Name] == t.Choices[0]
		return startsSimple && !(t.Changeable && reconfigures)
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
	nodes := max(1+TraitsOf(s.Adapter).Spares, s.nodesOf(c)-2*pairs)
	return []harness.Config{withOption(c, nodesOption, strconv.Itoa(nodes))}
}
