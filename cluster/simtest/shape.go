package simtest

import (
	"cmp"
	"slices"

	"ordeal/workloads"
)

// The shape of clusters whose flags leave it to the seed.
const (
	drawnStoresMin, drawnStoresMax = 3, 9
	// fiveReplicasOdds: one run of so many with enough stores has five replicas of each region, the others three.
	fiveReplicasOdds = 3
	// usualStores and usualReplicas are the shape of runs for which a drawn one would only get in the way.
	usualStores, usualReplicas = 5, 3
)

// workloadStride is a prime, so that what runs choose by the remainder of their seed differs between workloads too.
const workloadStride = 1_000_000_007

// draws is the seed of all that a run draws. Workloads with the same knobs and faults would mostly find the same bugs.
func (c Config) draws() uint64 {
	return c.Seed + uint64(max(0, slices.Index(workloads.Names(), c.Workload)))*workloadStride
}

// drawShape draws the number of stores and of replicas if they are 0. A given one bounds the other.
func (c *Config) drawShape() {
	if c.Stores != 0 && c.Replicas != 0 {
		return
	}
	rng := c.rand(0x5a9e)
	// Small clusters come more often: a fault hits more of their regions, they have no store to spare, and they cost less.
	const choices = drawnStoresMax - drawnStoresMin + 1
	stores := drawnStoresMin + rng.IntN(choices)
	if rng.IntN(2) == 0 {
		stores = min(stores, drawnStoresMin+rng.IntN(choices))
	}
	replicas := usualReplicas
	if rng.IntN(fiveReplicasOdds) == 0 {
		replicas = usualStores
	}
	if c.Join > 0 || c.Regions > manyRegions {
		stores, replicas = usualStores, usualReplicas
	}
	if c.Replicas == 0 {
		most := stores
		if c.Stores != 0 {
			most = c.Stores
		}
		if c.Replicas = replicas; c.Replicas > most {
			c.Replicas = min(usualReplicas, most)
		}
	}
	c.Stores = cmp.Or(c.Stores, max(stores, c.Replicas))
}
