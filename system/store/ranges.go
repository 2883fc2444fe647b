package store

import (
	"fmt"

	"github.com/tidwall/btree"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
)

// ranges says which region has which keys on this store. It keeps two regions from having the same key
// here: a split, a snapshot or a merge takes the range in this table first. Uninitialised regions are not in it.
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

// set replaces the ranges of regions, all at once. It panics if two regions overlap afterwards.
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

// overlap returns all regions other than id whose ranges overlap [start, end), in the order of keys.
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

// len is the number of regions.
func (t *ranges) len() int {
	return len(t.byRegion)
}

// neighbours returns the regions directly before and behind r on this store, nil where there is none.
func (t *ranges) neighbours(r *metapb.Region) (before, behind *metapb.Region) {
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

// around returns the regions that have the next keys on this store before start and from end on, nil where there is
// none. Every region that overlaps [start, end) must lie within it.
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

// drop forgets a region.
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
		// Ranges in the table do not overlap each other, so the walk can end at the first one past the range.
		return len(end) == 0 || string(r.GetStartKey()) < string(end)
	}
	pivot := &metapb.Region{StartKey: start}
	t.byStart.Descend(pivot, func(r *metapb.Region) bool { see(r); return r.GetId() == id })
	if found == nil {
		t.byStart.Ascend(pivot, see)
	}
	return found
}
