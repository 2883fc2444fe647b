package simtest

import (
	"slices"

	"ordeal/cluster"
	"ordeal/system/kvclient"
	"ordeal/world/sim"
)

// knobGroups are the groups of knobs that can be set to their simplest values, whatever the seed draws: a failure is
// easier to understand without a bad network, if it does not need one.
var knobGroups = []struct {
	name string
	set  func(*knobs, Config)
}{
	{"net", func(k *knobs, _ Config) { k.net = quietNet() }},
	{"disk", func(k *knobs, _ Config) { k.disk = sim.DefaultDisk() }},
	{"clocks", func(k *knobs, _ Config) { k.drift = 0 }},
	{"hibernate", func(k *knobs, _ Config) { k.hibernate = hibernateKnobs{reportTicks: reportTicksMin} }},
	{"reads", func(k *knobs, cfg Config) {
		k.leases, k.readFrom, k.traffic.Readers, k.opTimeout = false, make([]kvclient.ReadFrom, cfg.Clients), 0, 0
	}},
	{"front", func(k *knobs, _ Config) { k.front = frontKnobs{} }},
	{"buffers", func(k *knobs, _ Config) { k.buffers = defaultBuffers() }},
	{"sizes", func(k *knobs, _ Config) { k.sizes = defaultSizes() }},
	{"pd", func(k *knobs, _ Config) {
		k.pdGroup = pdGroupKnobs{members: 1, tick: pdTickMin, logEntries: cluster.DefaultConfig().PD.LogEntriesMax}
	}},
}

// KnobGroups returns the names that Config.Defaults may hold, in order.
func KnobGroups() []string {
	var names []string
	for _, p := range knobGroups {
		names = append(names, p.name)
	}
	return names
}

// useDefaults sets the groups of Config.Defaults to their defaults.
func (k *knobs) useDefaults(cfg Config) {
	for _, p := range knobGroups {
		if slices.Contains(cfg.Defaults, p.name) {
			p.set(k, cfg)
		}
	}
}
