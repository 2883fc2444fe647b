package state

import (
	"cmp"
	"slices"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/nemesis"
)

// These constants define the cluster shape when the flags leave it to the seed.
const (
	// RandomStoresMin is the smallest generated number of stores.
	RandomStoresMin = 3
	// RandomStoresMax is the largest generated number of stores.
	RandomStoresMax = 9
	// randomReplicasMax is the largest generated number of replicas per region.
	randomReplicasMax = 5
	// A run with enough stores has randomReplicasMax replicas with probability 1/manyReplicasOdds.
	// The other runs have DefaultReplicas.
	manyReplicasOdds = 3
	// DefaultStores is the number of stores in runs that do not benefit from a random shape.
	DefaultStores = 5
	// DefaultReplicas is the number of replicas per region in most runs.
	DefaultReplicas = 3
	// defaultRegions is the initial number of regions in most runs.
	defaultRegions = 4
	// One seed in joinEvery has joinRegionsMin regions, and lets stores join. The period is even,
	// because stores join only for odd seeds.
	joinEvery = 14
	// One seed in largeEvery has largeRegions regions. Such a run costs ten ordinary ones, so it
	// is the last of its period, and only a long search such as the nightly run reaches it. The
	// period is a prime, so that every shard of a nightly run has such seeds.
	largeEvery   = 61
	largeRegions = 1000
	// joinRegionsMin is the number of regions from which seeds let stores join. With fewer, a
	// single move decides whether the stores are balanced.
	joinRegionsMin = 20
	// joinMax is the largest number of stores that join.
	joinMax = 3
	// A cluster with more than smallStoresMax stores, or more replicas than usual, costs about twice as
	// much. Of the seeds below NightlySeedMin that draw one, only one in largeClusterOdds keeps it, unless
	// Config.AnySize is set. The default seeds of a nightly run begin with its date, and so all keep theirs.
	smallStoresMax   = DefaultReplicas + 1
	largeClusterOdds = 3
	NightlySeedMin   = 1_000_000_000_000_000
	// A night's seeds count from a multiple of nightSeedsMax. Its first firstPassSeeds reach every declared
	// state, and every cell of the step interruptions.
	nightSeedsMax  = 100_000
	firstPassSeeds = 25
	// shapeRandStream is the random stream that generates the shape.
	shapeRandStream = 0x5a9e
)

// JoinStep is the name of the step in which the stores of Config.Join join the cluster.
const JoinStep = "join"

// isNightly reports whether the run has the mix of a nightly run.
func (c Config) isNightly() bool { return c.Seed >= NightlySeedMin || c.AnySize }

// IsLater reports whether the run belongs to a night that has finished its first pass.
func (c Config) IsLater() bool { return c.isNightly() && c.Seed%nightSeedsMax >= firstPassSeeds }

// GenerateShape generates the numbers of regions, stores and replicas if they are 0, and sets Join.
func (c *Config) GenerateShape() {
	if c.Regions == 0 {
		c.Regions = c.generateRegions()
	}
	joins := c.startsSpareStoresEmpty()
	if c.Stores == 0 || c.Replicas == 0 {
		c.generateNumbers(joins)
	}
	c.Join = 0
	if joins {
		c.Join = min(c.Stores-c.Replicas, joinMax)
	}
}

// generateRegions returns the initial number of regions for the seed. It ignores a given plan, so
// that the plan of a run meets the same regions again.
func (c Config) generateRegions() int {
	params := c.KnobParams()
	switch {
	case !params.AllowsProductionValues() || params.PrefersRealSize():
		return defaultRegions
	case params.IsPeriodicSeed(largeEvery, largeEvery-1):
		return largeRegions
	case params.IsPeriodicSeed(joinEvery, joinEvery/2):
		return joinRegionsMin
	}
	return defaultRegions
}

// startsSpareStoresEmpty reports whether the stores that the replicas do not need join during the
// run. A given plan decides this, and otherwise the seed.
func (c Config) startsSpareStoresEmpty() bool {
	if c.Schedule == "" {
		// The checks of such a run count moves, which depend on the settings of the cluster.
		return c.Seed%2 == 1 && c.Regions >= joinRegionsMin && c.Regions <= knobs.ManyRegions &&
			!c.KnobParams().PinsClusterSetting()
	}
	plan, _ := nemesis.ParsePlan(c.Schedule) // the run reports the error
	return slices.ContainsFunc(plan.Steps, func(s nemesis.Step) bool { return s.Name == JoinStep })
}

// generateNumbers generates the numbers of stores and replicas that are 0. If only one of the
// numbers is given, it bounds the generated number. joins is set if stores join during the run.
func (c *Config) generateNumbers(joins bool) {
	rng := c.Rand(shapeRandStream)
	// Favor small clusters: a fault affects more of their regions, they have no spare store, and
	// they are cheaper.
	const choices = RandomStoresMax - RandomStoresMin + 1
	stores := RandomStoresMin + rng.IntN(choices)
	if rng.IntN(2) == 0 {
		stores = min(stores, RandomStoresMin+rng.IntN(choices))
	}
	replicas := DefaultReplicas
	if rng.IntN(manyReplicasOdds) == 0 {
		replicas = randomReplicasMax
	}
	if !c.isNightly() && rng.IntN(largeClusterOdds) != 0 {
		stores = min(stores, smallStoresMax)
		replicas = DefaultReplicas
	}
	switch {
	case joins || c.Regions > knobs.ManyRegions:
		stores = DefaultStores
		replicas = DefaultReplicas
	case c.KnobParams().PrefersRealSize():
		// A new store then gets most regions, including the full ones, and the run stays cheap.
		stores = DefaultReplicas + stores%2
		replicas = DefaultReplicas
	}

	if c.Replicas == 0 {
		most := cmp.Or(c.Stores, stores)
		c.Replicas = replicas
		if c.Replicas > most {
			c.Replicas = min(DefaultReplicas, most)
		}
	}
	c.Stores = cmp.Or(c.Stores, max(stores, c.Replicas))
}
