package simtest

import (
	"cmp"
	"math/rand/v2"

	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
)

// These constants define the cluster shape when the flags leave it to the seed.
const (
	// randomStoresMin is the smallest generated number of stores.
	randomStoresMin = 3
	// randomStoresMax is the largest generated number of stores.
	randomStoresMax = 9
	// A run with enough stores has five replicas per region with probability 1/fiveReplicasOdds.
	// The other runs have three.
	fiveReplicasOdds = 3
	// defaultStores is the number of stores in runs that do not benefit from a random shape.
	defaultStores = 5
	// defaultReplicas is the number of replicas per region in such runs.
	defaultReplicas = 3
	// shapeRandStream is the random stream that generates the shape.
	shapeRandStream = 0x5a9e
)

// randSeed returns the seed for all random choices of a run.
// It mixes in the workload's name, so that the workloads of one seed explore different knobs and
// faults.
func (c Config) randSeed() uint64 { return harness.WorkloadSeed(c.Seed, c.Workload) }

// rand returns one of the independent random streams of a run; see knobs.Params.Rand.
func (c Config) rand(stream uint64) *rand.Rand { return c.knobParams().Rand(stream) }

// generateShape generates the numbers of stores and replicas if they are 0. If only one of the
// numbers is given, it bounds the generated number.
func (c *Config) generateShape() {
	if c.Stores != 0 && c.Replicas != 0 {
		return
	}
	rng := c.rand(shapeRandStream)
	// Favor small clusters: a fault affects more of their regions, they have no spare store, and
	// they are cheaper.
	const choices = randomStoresMax - randomStoresMin + 1
	stores := randomStoresMin + rng.IntN(choices)
	if rng.IntN(2) == 0 {
		stores = min(stores, randomStoresMin+rng.IntN(choices))
	}
	replicas := defaultReplicas
	if rng.IntN(fiveReplicasOdds) == 0 {
		replicas = defaultStores
	}
	if c.Join > 0 || c.Regions > knobs.ManyRegions {
		stores = defaultStores
		replicas = defaultReplicas
	}

	if c.knobParams().PrefersRealSize() {
		// A new store then gets most regions, including the full ones, and the run stays cheap.
		stores = defaultReplicas + stores%2
		replicas = defaultReplicas
	}

	if c.Replicas == 0 {
		most := cmp.Or(c.Stores, stores)
		c.Replicas = replicas
		if c.Replicas > most {
			c.Replicas = min(defaultReplicas, most)
		}
	}
	c.Stores = cmp.Or(c.Stores, max(stores, c.Replicas))
}
