package runner

import (
	"fmt"
	"slices"

	"ordeal/cluster/simtest"
	"ordeal/harness/shrink"
)

type (
	pass = shrink.Pass[simtest.Config]
	step = shrink.Step[simtest.Config]
)

// passes remove what only clusters of our own store have.
var passes = []pass{
	{Parts: func(c simtest.Config) int { return len(drawnGroups(c)) }, Smaller: moreDefaults},
	{Parts: func(c simtest.Config) int { return c.Regions - 1 }, Smaller: fewerRegions},
	{Parts: func(c simtest.Config) int { return c.Stores - c.Replicas }, Smaller: fewerStores},
}

func fewerRegions(c simtest.Config, n int) []step {
	c.Regions -= n
	return []step{{Less: fmt.Sprintf("%d regions less", n), Config: c}}
}

func fewerStores(c simtest.Config, n int) []step {
	c.Stores -= n
	return []step{{Less: fmt.Sprintf("%d stores less", n), Config: c}}
}

// drawnGroups are the groups of knobs that the seed draws.
func drawnGroups(c simtest.Config) []string {
	return slices.DeleteFunc(simtest.KnobGroups(), func(name string) bool { return slices.Contains(c.Defaults, name) })
}

// moreDefaults gives n more groups of knobs their simplest values.
func moreDefaults(c simtest.Config, n int) (all []step) {
	for set := range slices.Chunk(drawnGroups(c), n) {
		less := c
		less.Defaults = slices.Concat(c.Defaults, set)
		all = append(all, step{Less: fmt.Sprintf("default knobs: %v", set), Config: less})
	}
	return all
}
