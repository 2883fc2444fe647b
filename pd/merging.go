package pd

import (
	"cmp"
	"time"

	"ordeal/pd/schedule"
)

// Merging configures the merging of small regions in a cluster whose stores decide when to split.
// The zero value disables merging.
//
// Merging is never persisted. The leader's configuration applies, whatever policy an earlier leader
// has stored. See docs/decisions/regions.md.
type Merging struct {
	// RegionBytesMax is the size, in bytes of keys and values, up to which a region is merged into
	// a neighbor. Zero disables merging.
	RegionBytesMax uint64
	// RegionKeysMax is the number of keys up to which a region is merged. Zero disables merging.
	RegionKeysMax uint64
	// SplitInterval is schedule.Rules.SplitMergeInterval.
	SplitInterval time.Duration
	// LoadMax is schedule.Rules.MergeLoadMax.
	LoadMax uint64
	// SplitBytes is the size at which the stores split a region, or 0 if there is none. A merged
	// region stays below schedule.MergedSizeMax of it.
	SplitBytes uint64
	// SplitKeys is like SplitBytes, in keys.
	SplitKeys uint64
}

// Enabled reports whether regions are merged.
func (c Merging) Enabled() bool { return c.RegionBytesMax > 0 && c.RegionKeysMax > 0 }

// addTo returns the rules with c's settings in place of those that they leave at zero.
func (c Merging) addTo(r schedule.Rules) schedule.Rules {
	if !c.Enabled() {
		return r
	}
	r.MergeBytes = cmp.Or(r.MergeBytes, c.RegionBytesMax)
	r.MergeKeys = cmp.Or(r.MergeKeys, c.RegionKeysMax)
	r.SplitMergeInterval = cmp.Or(r.SplitMergeInterval, c.SplitInterval)
	r.MergeLoadMax = cmp.Or(r.MergeLoadMax, c.LoadMax)
	r.SplitBytes = cmp.Or(r.SplitBytes, c.SplitBytes)
	r.SplitKeys = cmp.Or(r.SplitKeys, c.SplitKeys)
	return r
}
