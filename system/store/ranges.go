package store

import (
	"fmt"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/ordered"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
)

// ranges indexes the store's initialized regions by key range. It ensures that no two local regions
// overlap: a split, snapshot or merge must first claim its range here.
type ranges struct {
	// byStart orders the regions by start key. Because they are disjoint, that also orders their
	// ends.
	byStart ordered.Set[*metapb.Region]
	// byRegion holds the same descriptors by region ID. They must not be modified while they are in
	// the index.
	byRegion map[uint64]*metapb.Region
}

func newRanges() *ranges {
	return &ranges{
		byStart: ordered.NewSet(func(a, b *metapb.Region) bool {
			return string(a.GetStartKey()) < string(b.GetStartKey())
		}),
		byRegion: map[uint64]*metapb.Region{},
	}
}

// set atomically inserts or replaces the given regions. It panics if any regions would overlap.
// Regions whose boundaries change together, as in a split, must be passed in one call.
func (idx *ranges) set(rs ...*metapb.Region) {
	for _, r := range rs {
		idx.drop(r.GetId())
	}
	for _, r := range rs {
		if o := idx.findOverlapping(r.GetId(), r.GetStartKey(), r.GetEndKey()); o != nil {
			panic(fmt.Sprintf("store: %s overlaps %s", region.Format(r), region.Format(o)))
		}
		idx.byStart.Set(r)
		idx.byRegion[r.GetId()] = r
	}
}

// allOverlapping returns all regions other than id that overlap [start, end), in key order. An
// empty end denotes the end of the key space, and an id of 0 excludes no region.
func (idx *ranges) allOverlapping(id uint64, start, end []byte) []*metapb.Region {
	var out []*metapb.Region
	visit := func(r *metapb.Region) bool {
		if r.GetId() != id && region.Overlaps(r.GetStartKey(), r.GetEndKey(), start, end) {
			out = append(out, r)
		}
		return len(end) == 0 || string(r.GetStartKey()) < string(end)
	}
	// The last region that starts before start may extend into the range.
	if before, _ := idx.surrounding(start, nil); before != nil {
		visit(before)
	}
	idx.byStart.Ascend(&metapb.Region{StartKey: start}, visit)
	return out
}

// len returns the number of regions.
func (idx *ranges) len() int { return len(idx.byRegion) }

// surrounding returns the nearest local regions before start and at or after end. Either may be
// nil. Every region that overlaps [start, end) must lie within it.
func (idx *ranges) surrounding(start, end []byte) (before, after *metapb.Region) {
	idx.byStart.Descend(&metapb.Region{StartKey: start}, func(r *metapb.Region) bool {
		if string(r.GetStartKey()) < string(start) {
			before = r
		}
		return before == nil
	})
	if len(end) > 0 {
		idx.byStart.Ascend(&metapb.Region{StartKey: end}, func(r *metapb.Region) bool {
			after = r
			return false
		})
	}
	return before, after
}

// drop removes a region.
func (idx *ranges) drop(id uint64) {
	if r, ok := idx.byRegion[id]; ok {
		idx.byStart.Delete(r)
		delete(idx.byRegion, id)
	}
}

// findOverlapping returns a region other than id whose range overlaps [start, end), or nil.
func (idx *ranges) findOverlapping(id uint64, start, end []byte) *metapb.Region {
	if all := idx.allOverlapping(id, start, end); len(all) > 0 {
		return all[0]
	}
	return nil
}

// dataRange returns the bounds of the engine keys that hold the data of r.
func dataRange(r *metapb.Region) (lo, hi []byte) {
	return engine.DataRange(r.GetStartKey(), r.GetEndKey())
}
