package state

import (
	"slices"

	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/workloads"
)

// Passes are the shrinking passes for the store's own options: random knobs, regions, and spare
// stores.
var Passes = []harness.ShrinkPass{
	pass(func(c Config) int { return len(c.randomGroups()) }, withSimplerKnobs),
	pass(func(c Config) int { return c.Regions - 1 }, withFewerRegions),
	pass(func(c Config) int { return c.Stores - c.Replicas - c.Join }, withFewerStores),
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

// pass adapts a shrinking pass over Config to harness.Config. It ignores Decode errors, because the
// configuration has already been run.
// parts returns the number of things that the pass could remove from a configuration, and smaller
// returns the candidates that lack n of them.
func pass(parts func(Config) int, smaller func(Config, int) []Config) harness.ShrinkPass {
	return harness.ShrinkPass{
		Parts: func(h harness.Config) int {
			if h.Workload == workloads.PD {
				return 0 // it has no cluster
			}
			c, _ := Decode(h)
			return parts(c)
		},
		Smaller: func(h harness.Config, n int) (candidates []harness.Config) {
			c, _ := Decode(h)
			for _, less := range smaller(c, n) {
				h.Options = less.Encode().Options
				candidates = append(candidates, h)
			}
			return candidates
		},
	}
}

// randomGroups returns the groups of knobs that are generated from the seed.
func (c Config) randomGroups() []string {
	return slices.DeleteFunc(knobs.Groups(), func(name string) bool { return slices.Contains(c.Defaults, name) })
}
