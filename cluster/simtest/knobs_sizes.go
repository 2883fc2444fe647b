package simtest

import (
	"math/rand/v2"

	"ordeal/system/store"
)

// sizes are the size limits of a store and its regions. They are small in many runs, so that limits are reached
// often.
type sizes struct {
	rightDerive bool
	logBytes    uint64
	cacheBytes  uint64
	waitingMax  int
	promoteLag  uint64
	splitKeys   uint64
	// mergeBytes and mergeRest are the size and the idle time at which a region is merged, lookBytes is how much a
	// tick may scan to measure regions.
	mergeBytes uint64
	mergeRest  int
	lookBytes  int
	// scanBytes bounds the answer to a scan.
	scanBytes int
	// measure makes stores measure regions for PD.
	measure bool
}

// drawSizes has a random stream of its own, so that a new size does not change what else a seed draws.
func drawSizes(cfg Config) sizes {
	rng := rand.New(rand.NewPCG(cfg.draws(), 0x51ce5))
	s := defaultSizes()
	s.rightDerive = rng.IntN(2) == 0
	if rng.IntN(3) == 0 {
		s.logBytes = 1 << (10 + rng.IntN(5))
	}
	if rng.IntN(2) == 0 {
		s.cacheBytes = 256 << rng.IntN(6)
	}
	if rng.IntN(4) == 0 {
		s.waitingMax = store.RegionShare * (1 + rng.IntN(8)) // a region may take 1 to 8
	}
	if rng.IntN(3) == 0 {
		s.promoteLag = 1 << rng.IntN(6)
	}
	s.lookBytes = 1 << (10 + rng.IntN(11))
	if cfg.Workload == "churn" {
		if rng.IntN(2) == 0 {
			s.splitKeys = 32 << rng.IntN(3)
		}
		if rng.IntN(2) == 0 {
			s.mergeBytes, s.mergeRest = 1<<(10+rng.IntN(3)), 10+rng.IntN(60)
		}
	}
	if rng.IntN(3) == 0 {
		s.scanBytes = 1 << rng.IntN(9)
	}
	return s
}

// splitsSmall says whether stores or PD split regions long before they have a MiB.
func (k *knobs) splitsSmall() bool {
	bound := max(k.splitBytes, k.pd.rules.SplitBytes)
	return bound > 0 && bound < 1<<20
}

// defaultSizes are those of an unconfigured store.
func defaultSizes() sizes {
	def := store.DefaultConfig()
	return sizes{
		logBytes: def.LogBytesMax, cacheBytes: def.LogCacheBytes, waitingMax: def.WaitingMax,
		promoteLag: def.PromoteLagMax,
		lookBytes:  def.SplitCheckBytesPerTick, scanBytes: def.ScanBytesMax,
	}
}

func (s sizes) apply(c *store.Config) {
	c.RightDerive = s.rightDerive
	c.LogBytesMax, c.LogCacheBytes = s.logBytes, s.cacheBytes
	c.WaitingMax = s.waitingMax
	c.PromoteLagMax = s.promoteLag
	c.RegionSplitKeys, c.RegionMergeBytes, c.SplitCheckBytesPerTick = s.splitKeys, s.mergeBytes, s.lookBytes
	c.MeasureSizes, c.ScanBytesMax = s.measure, s.scanBytes
	if s.mergeBytes > 0 {
		c.MergeRestTicks = s.mergeRest
	}
}
