package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/internal/kv/setting"
	"ordeal/internal/phrase"
)

// These elements of -set stand for every group, and for none.
const allGroups, noGroups = "all", "none"

var setUsage = fmt.Sprintf("comma-separated `settings`; may be repeated. NAME=VALUE pins a setting of the stores "+
	"or of PD in every run. These groups get their simplest values "+
	"instead of generated ones: %s. If the list has %s or no group, the other settings have their production "+
	"values in 1 of %d runs each, and together for every %dth seed; if not, optional conditions such as "+
	"limited bandwidth stay off. all is every group and %[2]s; none is neither",
	strings.Join(knobs.Groups(), ", "), RandomValue, knobs.ProductionOdds, knobs.ProductionEvery)

// setFlag is the flag -set. It fills in Config.Defaults and Config.Pins.
type setFlag struct {
	config *Config
	// text joins the values so far.
	text string
}

// String implements flag.Value.
func (f *setFlag) String() string { return cmp.Or(f.text, RandomValue) }

// Set implements flag.Value. knobs.CheckPins checks the pins later.
func (f *setFlag) Set(list string) error {
	c := f.config
	if f.text != "" {
		list = f.text + "," + list
	}
	f.text, c.Defaults, c.Pins = list, nil, nil
	groups := append([]string{RandomValue}, knobs.Groups()...)
	hasGroups := false
	pinned := "" // the name of the pin whose value the next element may continue
	for _, element := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		name, value, isPin := strings.Cut(element, "=")
		switch {
		case isPin:
			if c.Pins == nil {
				c.Pins = setting.Values{}
			}
			c.Pins[name], pinned = value, name
			continue
		case name == allGroups:
			c.Defaults = groups
		case slices.Contains(groups, name):
			c.Defaults = append(c.Defaults, name)
		case name == noGroups:
		case pinned != "":
			c.Pins[pinned] += "," + element
			continue
		default:
			advice := "want NAME=VALUE, all, none, or a list of " + strings.Join(groups, ",")
			return fmt.Errorf("unknown group %q %s", name, phrase.SuggestOr(name, groups, advice))
		}
		hasGroups, pinned = true, ""
	}
	if !hasGroups {
		c.Defaults = []string{RandomValue}
	}
	return nil
}

// encodeSet returns the value of -set that selects c.Defaults and c.Pins.
func (c Config) encodeSet() string {
	groups := cmp.Or(strings.Join(c.Defaults, ","), noGroups)
	return strings.Join(append([]string{groups}, c.KnobParams().PinList()...), ",")
}
