package nemesis

import (
	"bytes"
	"slices"

	"ordeal/nemesis/target"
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
func (f absorbFault) apply(p world.Proc, t target.Target) (Evidence, error) {
	into := selectRegionWithLeader(t, f.Region)
	precedes := func(a, b target.Region) bool { return len(a.End) > 0 && bytes.Equal(a.End, b.Start) }
	neighbors := filter(regionsOf(t), func(r target.Region) bool {
		return (precedes(r, into) || precedes(into, r)) && slices.Equal(r.Stores(), into.Stores())
	})
	if len(neighbors) == 0 {
		skipf("no neighbor of region %d has its replicas on the same stores", into.ID)
	}
	source := neighbors[0]

	splits := capability[target.BatchSplits](t)
	if keys := splits.SplitKeys(p, into.ID, 1); len(keys) > 0 {
		if err := splits.BatchSplit(p, keys, precedes(into, source)); err != nil {
			return Evidence{}, wrapf(err, "split region %d", into.ID)
		}
	}
	before := len(regionsOf(t))
	err := retryChange(p, func() error { return requestMerge(p, t, source, into) })
	return awaitMerge(p, t, source, into, before, err)
}
