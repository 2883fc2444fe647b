package catalog

import (
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var splits = fault.Variant{
	Name:      "split/single",
	About:     "regions are split",
	Change:    world.RegionSplit,
	Busy:      250 * time.Millisecond,
	StoresMin: 1,
	Needs:     []fault.Requirement{fault.NeedRegions, needSplits},
	Generate:  randomSplit,
	Forms: []fault.Form{
		{
			Text:      "split region({Region})",
			Prototype: Split{},
			About:     "splits the region, or one of the next few if it has too little data",
			Step:      "splits {Region}",
		},
		{
			Text:      "split region({Region}) first",
			Prototype: Split{End: fault.FirstEnd},
			Needs:     []fault.Requirement{needBatchSplits},
			About:     "splits the region immediately after its first key",
			Step:      "splits {Region} after its first key",
		},
		{
			Text:      "split region({Region}) last",
			Prototype: Split{End: fault.LastEnd},
			Needs:     []fault.Requirement{needBatchSplits},
			About:     "splits the region after its last key, so that the right-hand region is empty",
			Step:      "splits {Region} after its last key",
		},
	},
}

// splitTries is the number of consecutive regions that a split tries in order to find one with
// enough data.
const splitTries = 4

// Split forces a split. It asks the target for a key in the middle of a region, and requests a
// split there, as an operator would.
type Split struct {
	// Region is an index into the list of regions, modulo its length. If that region has too little
	// data, one of the next few regions is split.
	Region uint64
	// End selects the first or the last key instead of the middle one.
	End fault.Extremity
}

// splitChoices is the number of candidate split keys from which the first or last is taken. In a
// region with more keys than that, the chosen key is only close to the region's first or last key.
const splitChoices = 64

// key returns the split key for a region, or nil if there is none.
func (f Split) key(s *fault.Scope, region uint64) []byte {
	if f.End == fault.NoEnd {
		return s.Capability[target.Splits]().SplitKey(s, region)
	}
	switch keys := s.Capability[target.BatchSplits]().SplitKeys(s, region, splitChoices); {
	case len(keys) == 0:
		return nil
	case f.End == fault.FirstEnd:
		return keys[0]
	default:
		return keys[len(keys)-1]
	}
}

// Inject requests the split and waits briefly for the region's version to increase.
func (f Split) Inject(s *fault.Scope) (fault.Evidence, error) {
	regions := target.RegionsFrom(s.Target, f.Region)
	for _, before := range regions[:min(splitTries, len(regions))] {
		if key := f.key(s, before.ID); key != nil {
			return splitAt(s, before, key, len(regions))
		}
	}
	return fault.Evidence{Skipped: fmt.Sprintf("no region at index %d or later has enough data to split",
		f.Region)}, nil
}

// splitAt splits a region at a key. count is the number of regions before the split.
func splitAt(s *fault.Scope, before target.Region, key []byte, count int) (fault.Evidence, error) {
	fault.AttractClients(s.Target, before)
	err := s.Capability[target.Splits]().Split(s, key)
	return splitOutcome(s, before, fmt.Sprintf("%q", key), count, err)
}

// splitOutcome waits briefly for a region's version to increase, and returns the evidence for a
// split that was requested, or rejected with err. count is the number of regions before the split.
func splitOutcome(s *fault.Scope, before target.Region, at string, count int, err error) (fault.Evidence, error) {
	s.NoteRegion(before)
	err = fault.Wrapf(err, "split region %d at %s", before.ID, at)
	hasSplit := func(r target.Region) bool { return r.Version > before.Version }
	now, ok := awaitRegion(s, before.ID, err == nil, hasSplit)
	if !ok {
		return fault.WithoutEffect("%s did not change (still at version %d)", phrase.Region(before.ID),
			before.Version), err
	}
	return fault.WithEffect("%s split at %s (version %d to %d), regions %d to %d",
		phrase.Region(before.ID), at, before.Version, now.Version, count, len(target.RegionsOf(s.Target))), err
}

func randomSplit(d *fault.Dice) fault.Fault {
	return Split{Region: d.Region(), End: d.RandomExtremity()}
}

var batchSplits = fault.Variant{
	Name:      "split/batch",
	About:     "regions are split at several keys at once",
	Change:    world.RegionSplit,
	Busy:      200 * time.Millisecond,
	StoresMin: 1,
	Needs:     []fault.Requirement{fault.NeedRegions, needBatchSplits},
	Generate:  randomBatchSplit,
	Forms: []fault.Form{{
		Text:      "batch-split region({Region}) keys({Keys}) {Right:left|right}",
		Prototype: BatchSplit{},
		About: "splits the region at KEYS keys at once; the resulting region on the given side keeps the " +
			"original ID",
		Step: "splits {Region} at up to {Keys} keys at once; the {Right}most part keeps the ID",
	}},
}

// BatchSplit splits a region at several keys at once.
type BatchSplit struct {
	// Region is an index into the list of regions, modulo its length. If that region has too few
	// keys, the next few regions are tried.
	Region uint64
	// Keys is the number of split keys.
	Keys uint64
	// Right makes the last part keep the region's ID, instead of the first.
	Right bool
}

// BatchSplitMin is the minimum number of keys in a batch split, unless the fault asks for only one.
const BatchSplitMin = 2

// Inject requests the split and waits briefly for the region's version to increase.
func (f BatchSplit) Inject(s *fault.Scope) (fault.Evidence, error) {
	regions := target.RegionsFrom(s.Target, f.Region)
	for _, before := range regions[:min(splitTries, len(regions))] {
		keys := s.Capability[target.BatchSplits]().SplitKeys(s, before.ID, int(f.Keys))
		if len(keys) < min(BatchSplitMin, max(1, int(f.Keys))) {
			continue
		}
		fault.AttractClients(s.Target, before)
		err := s.Capability[target.BatchSplits]().BatchSplit(s, keys, f.Right)
		return splitOutcome(s, before, fmt.Sprintf("%d keys", len(keys)), len(regions), err)
	}
	why := fmt.Sprintf("no region at index %d or later has enough keys for a batch split", f.Region)
	return fault.Evidence{Skipped: why}, nil
}

const batchKeysMax = 5

func randomBatchSplit(d *fault.Dice) fault.Fault {
	keys := d.Between(BatchSplitMin, batchKeysMax)
	return BatchSplit{Region: d.Region(), Keys: keys, Right: xrand.OneIn(d.Rand, 2)}
}
