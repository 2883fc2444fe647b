// Package groups names the keys that the batch workload writes together, and detects torn reads of
// them. A read is torn if it shows some keys of a batch and not the others.
package groups

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// Group is a set of keys that are written together, plus their companion. No other keys lie in its
// range. The keys of the prefix "p/" are "p/0" to "p/3", and the companion is "p/n".
type Group struct {
	// Prefix is the start of all its keys.
	Prefix string
}

// Size is the number of keys in a group.
const Size = 4

// Under returns the group under a hot key. Most groups lie in one region. A group that a split
// has divided is no longer written.
func Under(key string) Group { return Group{key + "/"} }

// Of returns the group of which key is a member or the companion.
func Of(key string) Group { return Group{key[:strings.LastIndex(key, "/")+1]} }

// Key returns the i-th key of the group.
func (g Group) Key(i int) string { return fmt.Sprint(g.Prefix, i) }

// Companion returns the key that is also written on its own.
func (g Group) Companion() string { return g.Prefix + "n" }

// End returns the exclusive upper bound of the group's keys.
func (g Group) End() string { return g.Prefix + "a" }

// EndOfAll is like End, but also covers the companion.
func (g Group) EndOfAll() string { return g.Prefix + "~" }

// Keys returns the group's keys in ascending order, without the companion.
func (g Group) Keys() []string {
	var keys []string
	for i := range Size {
		keys = append(keys, g.Key(i))
	}
	return keys
}

// All returns the group's keys and its companion.
func (g Group) All() []string { return append(g.Keys(), g.Companion()) }

// IsWhole reports whether pairs can be the result of an atomic read of up to limit keys of a group
// that exists. They must not be empty.
func IsWhole(pairs []checker.KV, limit int) bool {
	isOfOtherBatch := func(p checker.KV) bool { return batchOf(p) != batchOf(pairs[0]) }
	return len(pairs) == min(limit, Size) && !slices.ContainsFunc(pairs, isOfOtherBatch)
}

// batchOf returns the tag that the values of one batch share.
func batchOf(p checker.KV) string {
	tag, _, _ := strings.Cut(p.Value, ".")
	return tag
}
