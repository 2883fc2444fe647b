package state

import (
	"slices"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/harness/runs"
	"ordeal/workloads"
)

// Passes are the shrinking passes for the store's own options: random knobs, regions, and spare
// stores.
var Passes = []runs.ShrinkPass{
	pass(func(c Config) int { return len(c.randomGroups()) }, withSimplerKnobs, nil /* small */),
	pass(func(c Config) int { return c.Regions - 1 }, withFewerRegions, withFewRegions),
	pass(func(c Config) int { return c.Stores - c.Replicas - c.Join }, withFewerStores, withFewStores),
}

// withSimplerKnobs divides the generated groups of knobs into chunks of n. For each chunk, it
// returns c with those groups set to their simplest values.
func withSimplerKnobs(c Config, n int) (all []Config) {
	for groups := range slices.Chunk(c.randomGroups(), n) {
		simpler := c
		simpler.Defaults = slices.Concat(c.Defaults, groups)
		all = append(all, simpler)
	}
	return all
}

// withFewerRegions returns the one candidate that has n fewer initial regions.
func withFewerRegions(c Config, n int) []Config {
	c.Regions -= n
	return []Config{c}
}

// withFewerStores returns the one candidate that has n fewer stores. Passes bounds n, so that the
// initial stores can still hold all replicas.
func withFewerStores(c Config, n int) []Config {
	c.Stores -= n
	return []Config{c}
}

// withFewRegions returns c with one initial region, and with the two that a merge needs.
func withFewRegions(c Config) []Config {
	one, two := c, c
	one.Regions = 1
	two.Regions = min(c.Regions, 2)
	return []Config{one, two}
}

// withFewStores returns c with at most DefaultReplicas replicas and as many stores, and with the
// spare store that a conf change needs.
func withFewStores(c Config) []Config {
	c.Replicas = min(c.Replicas, DefaultReplicas)
	full, spare := c, c
	full.Stores = c.Replicas + c.Join
	spare.Stores = min(c.Stores, full.Stores+1)
	return []Config{full, spare}
}

// pass adapts a shrinking pass over Config to harness.Config. It ignores Decode errors, because the
// configuration has already been run.
// parts returns the number of things that the pass could remove from a configuration, and smaller
// returns the candidates that lack n of them. small, which may be nil, returns those with few of
// them.
func pass(parts func(Config) int, smaller func(Config, int) []Config, small func(Config) []Config) runs.ShrinkPass {
	return runs.ShrinkPass{
		Parts: func(h runs.Config) int {
			if h.Workload == workloads.PD {
				return 0 // it has no cluster
			}
			c, _ := Decode(h)
			return parts(c)
		},
		Smaller: func(h runs.Config, n int) []runs.Config {
			c, _ := Decode(h)
			return withOptionsOf(h, smaller(c, n))
		},
		Small: func(h runs.Config) []runs.Config {
			if small == nil || h.Workload == workloads.PD {
				return []runs.Config{h}
			}
			c, _ := Decode(h)
			return withOptionsOf(h, small(c))
		},
	}
}

// withOptionsOf returns a copy of h with the options of each configuration.
func withOptionsOf(h runs.Config, configs []Config) (all []runs.Config) {
	for _, c := range configs {
		h.Options = c.Encode().Options
		all = append(all, h)
	}
	return all
}

// randomGroups returns the groups of knobs that are generated from the seed.
func (c Config) randomGroups() []string {
	return slices.DeleteFunc(knobs.Groups(), func(name string) bool { return slices.Contains(c.Defaults, name) })
}
