package pd

import (
	"cmp"
	"time"

	"ordeal/internal/kv/setting"
	"ordeal/pd/schedule"
)

// Merging configures the merging of small regions in a cluster whose stores decide when to split.
// The zero value disables merging.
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
}

// Enabled reports whether regions are merged.
func (c Merging) Enabled() bool { return c.RegionBytesMax > 0 && c.RegionKeysMax > 0 }

// addTo returns the rules with c's settings in place of those that they leave at zero. It also adds
// the split thresholds of the stores, because a merged region must stay well below them.
func (c Merging) addTo(r schedule.Rules, stores setting.Stores) schedule.Rules {
	if !c.Enabled() {
		return r
	}
	r.MergeBytes = cmp.Or(r.MergeBytes, c.RegionBytesMax)
	r.MergeKeys = cmp.Or(r.MergeKeys, c.RegionKeysMax)
	r.SplitMergeInterval = cmp.Or(r.SplitMergeInterval, c.SplitInterval)
	r.MergeLoadMax = cmp.Or(r.MergeLoadMax, c.LoadMax)
	r.SplitBytes = cmp.Or(r.SplitBytes, stores.RegionSplitBytes)
	r.SplitKeys = cmp.Or(r.SplitKeys, stores.RegionSplitKeys)
	return r
}
