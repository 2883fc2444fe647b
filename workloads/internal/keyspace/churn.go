package keyspace

import "fmt"

const (
	// churnHotPct is the percentage of new keys that go to the hot range.
	churnHotPct = 70
	// ChurnHotBuckets is the width of the hot range.
	ChurnHotBuckets = 16
	// ChurnHotKeys is the number of keys of a client after which the hot range moves.
	ChurnHotKeys = 128
)

// ChurnKey returns the n-th key of a client. Clients of similar speed share a hot range.
func (g Grid) ChurnKey(id, n int) string {
	// The low bits of the hash select the bucket, and the others whether it is in the hot range.
	h := splitMix64(uint64(id)<<32 | uint64(n))
	bucket := int(h % uint64(g))
	if (h>>16)%100 < churnHotPct {
		bucket = g.HotRangeStart(n) + bucket%ChurnHotBuckets
	}
	return g.Key(bucket, fmt.Sprintf("/c/%d/%d", id, n))
}

// HotRangeStart returns the first bucket of the hot range for a client's n-th key.
func (g Grid) HotRangeStart(n int) int { return int(splitMix64(uint64(n/ChurnHotKeys)) % uint64(g)) }

// splitMix64 is a deterministic 64-bit hash, the output function of SplitMix64.
func splitMix64(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9
	x = (x ^ (x >> 27)) * 0x94d049bb133111eb
	return x ^ (x >> 31)
}
