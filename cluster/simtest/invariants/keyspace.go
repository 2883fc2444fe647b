package invariants

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/phrase"
)

var checkKeySpace = newCheck("gap or overlap in the key space", "Every key belongs to exactly one region.")

// regionKeys is a region's key range at its newest epoch.
type regionKeys struct {
	region uint64
	keys   keyRange
	// epoch is the newest that any store has applied. Only its version is compared, because
	// membership changes do not move the range.
	epoch checker.Epoch
}

// describe formats the region with its range and epoch, for a violation.
func (r regionKeys) describe() phrase.Text {
	return phrase.Format("%s %s (%s)", phrase.Region(r.region), r.keys, r.epoch)
}

func init() { register(watchKeySpace) }

// watchKeySpace tracks the newest range of each region that any store has applied, and checks the
// whole key space after the first report of each split and merge. A single store may lag, so its
// own ranges may well have gaps.
func watchKeySpace(ob *Observer) {
	regions := map[uint64]regionKeys{} // applied changes are committed, so they never revert
	// learn records the range of r, and reports whether it is news.
	learn := func(r *metapb.Region) (updated bool) {
		id := r.GetId()
		epoch := epochOf(r)
		old, known := regions[id]
		stale := known && old.epoch.Version >= epoch.Version
		if stale || ob.MergeTarget(id) != 0 {
			return false
		}
		regions[id] = regionKeys{region: id, keys: keysOf(r), epoch: epoch}
		return true
	}
	recordMerge := func(region, target uint64) {
		ob.mergeTargets[region] = target
		delete(regions, region)
	}

	event.On(&ob.Split, func(e event.Split) {
		updated := false
		for _, r := range e.Parts {
			updated = learn(r) || updated
		}
		if updated { // otherwise this store is just catching up
			ob.compareKeys(regions)
		}
	})
	event.On(&ob.MergeCommitted, func(e event.MergeCommitted) {
		newTarget := learn(e.Region)
		newEnd := ob.MergeTarget(e.Source.GetId()) == 0
		recordMerge(e.Source.GetId(), e.Region.GetId())
		if newTarget || newEnd {
			ob.compareKeys(regions)
		}
	})

	// The first store to apply a split or merge may crash before publishing the event. In that
	// case, the observer learns of the change from the state that the store loads at restart.
	var starting *metapb.Region // the descriptor of the peer that has started last
	event.On(&ob.Started, func(e event.Started) { starting = e.Region })
	event.On(&ob.MergeHistory, func(e event.MergeHistory) {
		if e.Region != starting {
			return
		}
		for _, m := range e.Merged.GetRegions() {
			recordMerge(m.GetId(), m.GetInto())
		}
		learn(e.Region)
	})
}

// MergeTarget returns the ID of the region that the given region was merged into, or 0.
func (ob *Observer) MergeTarget(region uint64) uint64 { return ob.mergeTargets[region] }

// compareKeys checks that the regions cover every key exactly once. It sweeps them in order of
// their start keys, and reports each gap and each overlap as a violation of its own.
func (ob *Observer) compareKeys(regions map[uint64]regionKeys) {
	ob.countCheck(checkKeySpace)
	next := ""              // the keys before next are covered
	ended := false          // all keys are covered
	var furthest regionKeys // the region that reaches furthest so far
	byStart := func(a, b regionKeys) int {
		return cmp.Or(cmp.Compare(a.keys.start, b.keys.start), cmp.Compare(a.region, b.region))
	}
	for _, r := range slices.SortedFunc(maps.Values(regions), byStart) {
		switch {
		case ended || r.keys.start < next:
			ob.fail(checkKeySpace, ob.eventNow("%s and %s overlap", furthest.describe(), r.describe()))
		case r.keys.start > next:
			gap := keyRange{start: next, end: r.keys.start}
			ob.fail(checkKeySpace, ob.eventNow("no region covers %s", gap.mention()))
		}
		if r.keys.end == "" {
			ended = true
			furthest = r
		} else if !ended && r.keys.end > next {
			next = r.keys.end
			furthest = r
		}
	}
	if !ended {
		ob.fail(checkKeySpace, ob.eventNow("no region covers %s", keyRange{start: next, end: ""}.mention()))
	}
}
