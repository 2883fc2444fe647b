package world

import (
	"fmt"
	"slices"
)

// KeyRange is the set of keys from Start, inclusive, to End, exclusive.
type KeyRange struct {
	Start string `json:"start"`
	// End is "" if the range is unbounded.
	End string `json:"end"`
}

// Contains reports whether key is in the range.
func (r KeyRange) Contains(key string) bool { return r.Start <= key && (r.End == "" || key < r.End) }

// Overlaps reports whether the ranges have a key in common. Neither may be empty.
func (r KeyRange) Overlaps(other KeyRange) bool {
	return r.Contains(other.Start) || other.Contains(r.Start)
}

// String formats the range as ["a", "b"), with the words start and end for the ends of the key space.
func (r KeyRange) String() string {
	bound := func(key, unbounded string) string {
		if key == "" {
			return unbounded
		}
		return fmt.Sprintf("%+.64q", key)
	}
	return "[" + bound(r.Start, "start") + ", " + bound(r.End, "end") + ")"
}

// Objects lists the parts of a system that a violation, a fault or an action concerns. Reports and
// shrinking compare these lists to find what may have caused a failure. Each list is in the order of
// the first mention, and the zero value means that the objects are unknown.
type Objects struct {
	// Keys holds keys, and the names of other objects that clients address, such as streams.
	Keys []string `json:"keys,omitempty"`
	// Ranges holds ranges of keys.
	Ranges []KeyRange `json:"ranges,omitempty"`
	// Regions holds the IDs of regions.
	Regions []uint64 `json:"regions,omitempty"`
	// Nodes holds stores and other servers.
	Nodes []NodeID `json:"nodes,omitempty"`
}

// IsZero reports whether o lists nothing.
func (o Objects) IsZero() bool { return !o.HasKeys() && len(o.Regions) == 0 && len(o.Nodes) == 0 }

// HasKeys reports whether o lists a key or a range.
func (o Objects) HasKeys() bool { return len(o.Keys) > 0 || len(o.Ranges) > 0 }

// Union returns the objects of o, followed by those that only other lists. It modifies neither.
func (o Objects) Union(other Objects) Objects {
	return Objects{
		Keys:    appendNew(o.Keys, other.Keys),
		Ranges:  appendNew(o.Ranges, other.Ranges),
		Regions: appendNew(o.Regions, other.Regions),
		Nodes:   appendNew(o.Nodes, other.Nodes),
	}
}

// appendNew returns all, followed by the items that it lacks. It never writes to the array of all.
func appendNew[T comparable](all, items []T) []T {
	all = slices.Clip(all)
	for _, item := range items {
		if !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	return all
}

// HasKey reports whether o lists key, or a range that contains it.
func (o Objects) HasKey(key string) bool {
	return slices.Contains(o.Keys, key) || slices.ContainsFunc(o.Ranges, func(r KeyRange) bool { return r.Contains(key) })
}

// HasKeyIn reports whether any key or range of o overlaps r.
func (o Objects) HasKeyIn(r KeyRange) bool {
	return slices.ContainsFunc(o.Keys, r.Contains) || slices.ContainsFunc(o.Ranges, r.Overlaps)
}

// SharesKeys reports whether the keys and ranges of o and other have a key in common.
func (o Objects) SharesKeys(other Objects) bool {
	return slices.ContainsFunc(other.Keys, o.HasKey) || slices.ContainsFunc(other.Ranges, o.HasKeyIn)
}
