package cluster

import (
	"fmt"
	"time"

	"ordeal/internal/proto/region"
	"ordeal/system/kvclient"
	"ordeal/world"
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
	// balanceTolerance is the difference in leader or replica counts up to which two stores count as
	// balanced. PD tolerates the same difference.
	balanceTolerance = 2
	// balanceTimeout bounds the wait for the first generation to become balanced. A timeout only leaves
	// the regions less balanced.
	balanceTimeout = 30 * time.Second
)

// startManyRegions implements Start for a cluster with many regions.
func (c *Sim) startManyRegions() error {
	keys := c.cfg.SplitKeys
	if why := c.WaitQuiescent(startTimeout); why != "" {
		return fmt.Errorf("cluster: the first region is not ready after %v: %s", startTimeout, why)
	}
	first, rest := splitKeyGenerations(keys, len(c.stores))
	if err := c.splitAll([][][]byte{first}); err != nil {
		return err
	}
	c.awaitBalanced(balanceTimeout)
	if err := c.splitAll(rest); err != nil {
		return err
	}
	if why := c.WaitQuiescent(startTimeout); why != "" {
		return fmt.Errorf("cluster: not ready after %v: %s", startTimeout, why)
	}
	return nil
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

// splitAll splits regions concurrently, with one proc per list of keys.
func (c *Sim) splitAll(lists [][][]byte) error {
	var failed error
	remaining := len(lists)
	for _, keys := range lists {
		c.World.Go(SetupNode, "cut", func(p world.Proc) {
			if err := splitRegion(p, c.cfg.pdMembers(), keys); err != nil {
				failed = err
			}
			remaining--
		})
	}
	if !c.World.RunWhile(func() bool { return remaining > 0 }, c.World.Now().Add(startTimeout)) {
		return fmt.Errorf("cluster: not split into %d regions after %v", len(c.cfg.SplitKeys)+1, startTimeout)
	}
	return failed
}

// splitRegion splits one region at keys, in batches of the maximum size, within startTimeout.
func splitRegion(p world.Proc, pdMembers []world.Addr, keys [][]byte) error {
	end := p.Now().Add(startTimeout)
	cl := newClient(p, pdMembers, kvclient.Options{OpTimeout: startTimeout})
	for len(keys) > 0 {
		r, _, err := cl.LocateRegion(keys[0])
		if err != nil {
			return fmt.Errorf("cluster: split at %q: %w", keys[0], err)
		}
		some := keys[:min(len(keys), region.SplitKeysMax)]
		if string(r.GetStartKey()) == string(keys[0]) {
			keys = keys[len(some):] // a batch split is atomic
			continue
		}
		// The original region becomes the last part, which contains the remaining keys. The next
		// iteration checks the outcome.
		_, err = cl.BatchSplit(some, true)
		if p.Now() >= end {
			return fmt.Errorf("cluster: split at %q timed out after %v (last error: %v)", keys[0], startTimeout, err)
		}
		if err != nil {
			p.Sleep(splitPause)
		}
	}
	return nil
}

// awaitBalanced runs the simulation for up to limit, until replicas and leaders are balanced across the
// stores.
func (c *Sim) awaitBalanced(limit time.Duration) {
	end := c.World.Now().Add(limit)
	for c.World.Now() < end && !(c.QuiescenceBlocker() == "" && isBalanced(currentRegions(c.storeViews()), len(c.stores))) {
		c.World.Run(min(end, c.World.Now().Add(settlePollInterval)))
	}
}

// isBalanced reports whether leaders and replicas are balanced across the stores.
func isBalanced(all []regionView, stores int) bool {
	leaders, replicas := make([]int, stores), make([]int, stores)
	for _, r := range all {
		if r.leader == 0 {
			return false
		}
		leaders[r.leader-1]++
		for _, m := range r.region.GetPeers() {
			replicas[m.GetStoreId()-1]++
		}
	}
	differ := func(n []int) int {
		least, most := n[0], n[0]
		for _, x := range n {
			least, most = min(least, x), max(most, x)
		}
		return most - least
	}
	return differ(leaders) <= balanceTolerance && differ(replicas) <= balanceTolerance
}
