package nemesis

import (
	"bytes"
	"slices"

	"ordeal/world"
)

// absorbFault splits a region and then merges a neighbor into it. Inside delayMessages, it makes a
// replica of a merge's target lag by several versions, while the source's replica is up to date.
type absorbFault struct {
	// Region is an index into the list of regions, modulo its length.
	Region uint64
}

// apply keeps the region's ID in the part next to the neighbor. A region with too few keys is not
// split.
func (f absorbFault) apply(p world.Proc, t Target) (Evidence, error) {
	target := selectRegionWithLeader(t, f.Region)
	precedes := func(a, b Region) bool { return len(a.End) > 0 && bytes.Equal(a.End, b.Start) }
	neighbors := filter(regionsOf(t), func(r Region) bool {
		return (precedes(r, target) || precedes(target, r)) && slices.Equal(r.stores(), target.stores())
	})
	if len(neighbors) == 0 {
		skipf("no neighbor of region %d has its replicas on the same stores", target.ID)
	}
	source := neighbors[0]

	splits := capability[BatchSplits](t)
	if keys := splits.SplitKeys(p, target.ID, 1); len(keys) > 0 {
		if err := splits.BatchSplit(p, keys, precedes(target, source)); err != nil {
			return Evidence{}, wrapf(err, "split region %d", target.ID)
		}
	}
	before := len(regionsOf(t))
	err := retryChange(p, func() error { return requestMerge(p, t, source, target) })
	return awaitMerge(p, t, source, target, before, err)
}
