package sim

import (
	"slices"
	"time"

	"ordeal/cluster/internal/view"
	"ordeal/internal/kv/proto/region"
)

// A cluster that starts with many regions is split in two generations. A split is cheap, because
// the new regions inherit the parent's replicas and leader, whereas adding or moving a replica is
// expensive. The first region is therefore replicated first and split into a few parts, which PD
// spreads across the stores. All parts are then split concurrently into the final regions.

const (
	// manyRegions is the number of split keys from which this method is used. With fewer, regions
	// are split one at a time and replicated individually, which exercises more of PD.
	manyRegions = 256
	// firstParts is the approximate number of parts in the first generation: few enough to be
	// spread quickly, but enough for the final regions to be balanced.
	firstParts = region.SplitKeysMax
	// balanceTolerance is the difference in leader or replica counts up to which two stores count
	// as balanced. PD tolerates the same difference.
	balanceTolerance = 2
	// balanceTimeout bounds the wait for the first generation to become balanced. A timeout only
	// leaves the regions less balanced.
	balanceTimeout = 30 * time.Second
)

// startManyRegions implements Start for a cluster with many regions.
func (c *Sim) startManyRegions() error {
	if err := c.awaitReady(); err != nil {
		return err
	}
	first, rest := splitKeyGenerations(c.cfg.SplitKeys, len(c.allStores()))
	if err := c.splitAll("cut", true /* batched */, first); err != nil {
		return err
	}
	c.runUntil(balanceTimeout, func() bool {
		return c.QuiescenceBlocker() == "" && isBalanced(view.Regions(c.storeViews()), len(c.allStores()))
	})
	if err := c.splitAll("cut", true /* batched */, rest...); err != nil {
		return err
	}
	return c.awaitReady()
}

// splitKeyGenerations divides the split keys into two generations. The first result holds the keys
// that split the first region into parts, with an equal number of parts per store. The second
// result holds, for each part, the keys that split it further.
func splitKeyGenerations(keys [][]byte, stores int) (first [][]byte, rest [][][]byte) {
	parts := max(firstParts/stores*stores, 1)
	regions := len(keys) + 1
	from := 0
	for i := 1; i <= parts; i++ {
		to := i * regions / parts // the first region of the next part
		rest = append(rest, keys[from:to-1])
		if i < parts {
			first = append(first, keys[to-1])
		}
		from = to
	}
	return first, rest
}

// isBalanced reports whether leaders and replicas are balanced across the stores.
func isBalanced(all []view.Region, stores int) bool {
	// The stores of a new cluster are numbered from 1.
	leaders := make([]int, stores)
	replicas := make([]int, stores)
	for _, r := range all {
		if r.Leader == 0 {
			return false
		}
		leaders[r.Leader-1]++
		for _, m := range r.Region.GetPeers() {
			replicas[m.GetStoreId()-1]++
		}
	}
	spread := func(counts []int) int { return slices.Max(counts) - slices.Min(counts) }
	return spread(leaders) <= balanceTolerance && spread(replicas) <= balanceTolerance
}
