// Package keyspace names the keys of workloads, so that they spread evenly over any number of
// regions. It also chooses the keys that are in use at each time of a run.
package keyspace

import (
	"fmt"
	"sort"

	"ordeal/world"
)

// Grid is the number of buckets in the key space. Every key starts with its bucket number in
// fixed-width hexadecimal, so keys sort by bucket. There are two digits (k00 to kff) for up to 256
// regions and four beyond that, so that each region has buckets of its own.
type Grid int

const (
	// Coarse is the grid for up to 256 regions.
	Coarse Grid = 1 << 8
	// Fine is the grid for more regions.
	Fine Grid = 1 << 16
	// RegionsMax is the maximum number of regions that the keys can be split into. It is a quarter
	// of the buckets in the fine grid, so that the bucket just below a boundary always belongs to
	// the region just below that boundary.
	RegionsMax = 1 << 14
)

// GridFor returns the grid for the given number of regions.
func GridFor(regions int) Grid {
	if regions <= int(Coarse) {
		return Coarse
	}
	return Fine
}

// Key returns the prefix of a bucket followed by rest. Bucket numbers wrap around.
func (g Grid) Key(bucket int, rest string) string {
	digits := 2
	if g == Fine {
		digits = 4
	}
	return fmt.Sprintf("k%0*x", digits, bucket%int(g)) + rest
}

// stride returns the distance in buckets between two generations of a key. It is about a seventh of
// the buckets and coprime to their number, so that generations visit every bucket.
func (g Grid) stride() int {
	const coarseStride = 37
	if g == Coarse {
		return coarseStride
	}
	// The number of buckets is a power of two, so any odd stride is coprime to it.
	return coarseStride*int(Fine/Coarse) + 1
}

// SlotBucket returns the bucket of a slot's generation. The slots stay evenly spread.
func (g Grid) SlotBucket(slot, slots, generation int) int {
	return slot*int(g)/slots + generation*g.stride()
}

// Boundaries returns the first bucket of each of n regions, except the first region.
func Boundaries(n int) []int {
	if n < 1 || n > RegionsMax {
		panic(fmt.Sprintf("workloads: cannot split keys into %d regions: want 1 to %d", n, RegionsMax))
	}
	var buckets []int
	for i := 1; i < n; i++ {
		buckets = append(buckets, i*int(GridFor(n))/n)
	}
	return buckets
}

// HotKey returns the key of a slot's generation. Each generation lies in a different part of the
// key space, and the slots stay evenly spread. For example, generation 1 of slot 0 under "/r" is
// "k25/r/0/1".
func (g Grid) HotKey(dir string, slot, slots, generation int) string {
	return g.Key(g.SlotBucket(slot, slots, generation), fmt.Sprintf("%s/%d/%d", dir, slot, generation))
}

// ColdKey returns a rarely used key in the given bucket.
func (g Grid) ColdKey(bucket int) string { return g.Key(bucket, "/v") }

// KeyIn returns the first key of the form of Key, with the given rest, that lies in a range. ok is false if
// there is none.
func (g Grid) KeyIn(r world.KeyRange, rest string) (key string, ok bool) {
	bucket := sort.Search(int(g), func(bucket int) bool { return g.Key(bucket, rest) >= r.Start })
	key = g.Key(bucket, rest)
	return key, bucket < int(g) && r.Contains(key)
}

// All returns the range of all keys without hash tags.
func All() world.KeyRange { return world.KeyRange{Start: "k", End: "l"} }
