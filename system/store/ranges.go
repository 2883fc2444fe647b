package store

import (
	"fmt"

	"github.com/tidwall/btree"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
)

// ranges indexes the store's initialized regions by key range. It ensures that no two local regions
// overlap: a split, snapshot or merge must first claim its range here.
type ranges struct {
	byStart  *btree.BTreeG[*metapb.Region]
	byRegion map[uint64]*metapb.Region
}

func newRanges() *ranges {
	return &ranges{
		byStart: btree.NewBTreeGOptions(func(a, b *metapb.Region) bool {
			return string(a.GetStartKey()) < string(b.GetStartKey())
		}, btree.Options{NoLocks: true}),
		byRegion: map[uint64]*metapb.Region{},
	}
}

// set atomically inserts or replaces the given regions. It panics if any regions would overlap.
func (t *ranges) set(rs ...*metapb.Region) {
	for _, r := range rs {
		t.drop(r.GetId())
	}
	for _, r := range rs {
		if o := t.overlapping(r.GetId(), r.GetStartKey(), r.GetEndKey()); o != nil {
			panic(fmt.Sprintf("store: %s overlaps %s", region.Format(r), region.Format(o)))
		}
		t.byStart.Set(r)
		t.byRegion[r.GetId()] = r
	}
}

// overlap returns all regions other than id that overlap [start, end), in key order.
func (t *ranges) overlap(id uint64, start, end []byte) []*metapb.Region {
	var out []*metapb.Region
	see := func(r *metapb.Region) bool {
		if r.GetId() != id && region.Overlaps(r.GetStartKey(), r.GetEndKey(), start, end) {
			out = append(out, r)
		}
		return len(end) == 0 || string(r.GetStartKey()) < string(end)
	}
	pivot := &metapb.Region{StartKey: start}
	t.byStart.Descend(pivot, func(r *metapb.Region) bool {
		if string(r.GetStartKey()) < string(start) {
			see(r)
			return false
		}
		return true
	})
	t.byStart.Ascend(pivot, see)
	return out
}

// len returns the number of regions.
func (t *ranges) len() int {
	return len(t.byRegion)
}

// neighbors returns the local regions adjacent to r on each side. Either may be nil.
func (t *ranges) neighbors(r *metapb.Region) (before, behind *metapb.Region) {
	t.byStart.Descend(r, func(o *metapb.Region) bool {
		if o.GetId() == r.GetId() {
			return true
		}
		if string(o.GetEndKey()) == string(r.GetStartKey()) && len(r.GetStartKey()) > 0 {
			before = o
		}
		return false
	})
	if len(r.GetEndKey()) > 0 {
		if o, ok := t.byStart.Get(&metapb.Region{StartKey: r.GetEndKey()}); ok {
			behind = o
		}
	}
	return before, behind
}

// around returns the nearest local regions before start and at or after end. Either may be nil.
// Every region that overlaps [start, end) must lie within it.
func (t *ranges) around(start, end []byte) (before, behind *metapb.Region) {
	t.byStart.Descend(&metapb.Region{StartKey: start}, func(r *metapb.Region) bool {
		if string(r.GetStartKey()) < string(start) {
			before = r
		}
		return before == nil
	})
	if len(end) > 0 {
		t.byStart.Ascend(&metapb.Region{StartKey: end}, func(r *metapb.Region) bool {
			behind = r
			return false
		})
	}
	return before, behind
}

// drop removes a region.
func (t *ranges) drop(id uint64) {
	if r, ok := t.byRegion[id]; ok {
		t.byStart.Delete(r)
		delete(t.byRegion, id)
	}
}

// overlapping returns a region other than id whose range overlaps [start, end), or nil.
func (t *ranges) overlapping(id uint64, start, end []byte) (found *metapb.Region) {
	see := func(r *metapb.Region) bool {
		if r.GetId() != id && region.Overlaps(r.GetStartKey(), r.GetEndKey(), start, end) {
			found = r
			return false
		}
		// Ranges in the table are disjoint, so the iteration can stop at the first one past the
		// end.
		return len(end) == 0 || string(r.GetStartKey()) < string(end)
	}
	pivot := &metapb.Region{StartKey: start}
	t.byStart.Descend(pivot, func(r *metapb.Region) bool { see(r); return r.GetId() == id })
	if found == nil {
		t.byStart.Ascend(pivot, see)
	}
	return found
}
