package nemesis

import (
	"fmt"
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

var batchSplits = Variant{
	Name:      "split/batch",
	About:     "regions are split at several keys at once",
	weight:    2,
	busy:      200 * time.Millisecond,
	storesMin: 1,
	needs:     []requirement{needRegions, needBatchSplits},
	generate:  randomBatchSplit,
	forms: []form{{
		text:      "batch-split region({Region}) keys({Keys}) {Right:left|right}",
		prototype: batchSplit{},
		about: "splits the region at KEYS keys at once; the resulting region on the given side keeps the " +
			"original ID",
		step: "splits {Region} at up to {Keys} keys at once; the {Right}most part keeps the ID",
	}},
}

// batchSplit splits a region at several keys at once.
type batchSplit struct {
	// Region is an index into the list of regions, modulo its length. If that region has too few
	// keys, the next few regions are tried.
	Region uint64
	// Keys is the number of split keys.
	Keys uint64
	// Right makes the last part keep the region's ID, instead of the first.
	Right bool
}

// batchSplitMin is the minimum number of keys in a batch split, unless the fault asks for only one.
const batchSplitMin = 2

// apply requests the split and waits briefly for the region's version to increase.
func (f batchSplit) apply(p world.Proc, t target.Target) (Evidence, error) {
	regions := regionsFrom(t, f.Region)
	for _, before := range regions[:min(splitTries, len(regions))] {
		keys := capability[target.BatchSplits](t).SplitKeys(p, before.ID, int(f.Keys))
		if len(keys) < min(batchSplitMin, max(1, int(f.Keys))) {
			continue
		}
		attractClients(t, before)
		err := capability[target.BatchSplits](t).BatchSplit(p, keys, f.Right)
		return splitOutcome(p, t, before, fmt.Sprintf("%d keys", len(keys)), len(regions), err)
	}
	why := fmt.Sprintf("no region at index %d or later has enough keys for a batch split", f.Region)
	return Evidence{Skipped: why}, nil
}

// batchKeysMax is the maximum number of keys in a generated batch split.
const batchKeysMax = 5

// randomBatchSplit chooses the number of keys, and the side that keeps the ID, uniformly.
func randomBatchSplit(g *generator) Fault {
	keys := g.between(batchSplitMin, batchKeysMax)
	return batchSplit{Region: g.region(), Keys: keys, Right: g.rng.IntN(2) == 0}
}
