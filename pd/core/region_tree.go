package core

import (
	"bytes"

	"ordeal/internal/kv/ordered"
	"ordeal/internal/kv/proto/region"
)

// regionTree indexes non-overlapping regions by ID, and their IDs by start key. The key index
// changes only when a range does, so most heartbeats need no key comparison. Ranges without a
// reported region are gaps.
type regionTree struct {
	byKey ordered.Set[treeItem]
	byID  ordered.Map[uint64, *RegionInfo]
}

// treeItem is an element of a key index; see newKeyTree. Only start is compared.
type treeItem struct {
	start []byte
	id    uint64
}

func newRegionTree() regionTree {
	return regionTree{byKey: newKeyTree(), byID: ordered.NewMap[uint64, *RegionInfo]()}
}

// newKeyTree returns an empty set that is ordered by start key.
func newKeyTree() ordered.Set[treeItem] {
	return ordered.NewSet(func(a, b treeItem) bool { return bytes.Compare(a.start, b.start) < 0 })
}

// RegionCount returns the number of known regions.
func (t regionTree) RegionCount() int { return t.byKey.Len() }

// Region returns the region with the given ID, or nil.
func (t regionTree) Region(id uint64) *RegionInfo {
	r, _ := t.byID.Get(id)
	return r
}

// RegionByKey returns the region that contains key, or nil if key is in a gap.
func (t regionTree) RegionByKey(key []byte) *RegionInfo {
	var found *RegionInfo
	// Only the last region that starts at or before key can contain it.
	t.byKey.Descend(treeItem{start: key}, func(it treeItem) bool {
		if r := t.Region(it.id); region.Contains(r.Region, key) {
			found = r
		}
		return false
	})
	return found
}

// Ascend calls fn in key order for each region that overlaps [start, end), until fn returns false.
// An empty end means no upper bound.
func (t regionTree) Ascend(start, end []byte, fn func(*RegionInfo) bool) {
	first := start
	if r := t.RegionByKey(start); r != nil {
		first = r.Region.GetStartKey()
	}
	t.byKey.Ascend(treeItem{start: first}, func(it treeItem) bool {
		if len(end) > 0 && bytes.Compare(it.start, end) >= 0 {
			return false
		}
		return fn(t.Region(it.id))
	})
}

// Scan returns up to limit regions that overlap [start, end), in key order. A limit of 0 means no
// limit.
func (t regionTree) Scan(start, end []byte, limit int) []*RegionInfo {
	var out []*RegionInfo
	t.Ascend(start, end, func(r *RegionInfo) bool {
		out = append(out, r)
		return len(out) != limit
	})
	return out
}

// At returns the i-th region in key order, for 0 <= i < RegionCount.
func (t regionTree) At(i int) *RegionInfo {
	it, _ := t.byKey.GetAt(i)
	return t.Region(it.id)
}

// insert adds a region. The caller must have removed all regions that overlap it.
func (t regionTree) insert(r *RegionInfo) {
	t.byKey.Set(treeItem{start: r.Region.GetStartKey(), id: r.ID()})
	t.byID.Set(r.ID(), r)
}

// replace overwrites the state of r's region, which must already be present with the same start
// key.
func (t regionTree) replace(r *RegionInfo) { t.byID.Set(r.ID(), r) }

// remove removes a region. r must be the state in the tree, because its start key locates it.
func (t regionTree) remove(r *RegionInfo) {
	t.byKey.Delete(treeItem{start: r.Region.GetStartKey()})
	t.byID.Delete(r.ID())
}
