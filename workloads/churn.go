package workloads

import (
	"fmt"

	"ordeal/internal/xrand"
)

// churn keeps creating keys, so that regions grow until they split. Most new keys go to a hot range
// that moves over time, so that regions grow unevenly. Each key must be linearizable. A client
// needs only get and put.
//
// Some runs instead fill up to 4,000 keys before the faults, and then delete, overwrite
// and read them back in waves.
func churn(c *Ctx) {
	c.Knobs = c.Knobs.withDefaults()
	if c.Knobs.WaveKeys > 0 {
		waves(c)
		return
	}
	if c.Knobs.ValueMax <= 0 {
		c.Knobs.ValueMin = churnValueMin
		c.Knobs.ValueMax = churnValueMax
	}
	ch := &churnClient{Ctx: c, grid: gridFor(c.Knobs.Regions)}
	c.loop(ch.step)
}

// Sizes of values in bytes.
const (
	churnValueMin = 100
	churnValueMax = 1000
)

// churnClient is a client of the churn workload. It writes only its own keys, and reads those of
// all clients.
type churnClient struct {
	*Ctx
	grid grid
	// ownKeys holds the keys that this client has created.
	ownKeys []ownKey
}

// ownKey is a key of one client, with the state that its last write left.
type ownKey struct {
	key  string
	last keyState
}

// churnWrites is the mix of writes to the client's existing keys.
var churnWrites = writeMix{put: 6, cas: 8, compareAndDelete: 8, delete: 1, mismatchPct: 10}

// The rest of churn's operation mix, in percent. The remaining operations read a random key of any
// client.
const (
	churnInsertPct = 45
	churnRecentPct = 16 // read a recently created key of any client
	// churnRecent is the number of keys that count as recent.
	churnRecent = 32
	// churnHotPct is the percentage of new keys that go to the hot range.
	churnHotPct = 70
	// churnHotBuckets is the width of the hot range.
	churnHotBuckets = 16
	// churnHotKeys is the number of keys of a client after which the hot range moves.
	churnHotKeys = 128
	// churnInitialHotRanges is the number of hot ranges that a run of a few seconds reaches.
	churnInitialHotRanges = 4
)

// churnKey returns the n-th key of a client. Clients of similar speed share a hot range.
func (g grid) churnKey(id, n int) string {
	// The low bits of the hash select the bucket, and the others whether it is in the hot range.
	h := splitMix64(uint64(id)<<32 | uint64(n))
	bucket := int(h % uint64(g))
	if (h>>16)%100 < churnHotPct {
		bucket = g.hotRangeStart(n) + bucket%churnHotBuckets
	}
	return g.key(bucket, fmt.Sprintf("/c/%d/%d", id, n))
}

// hotRangeStart returns the first bucket of the hot range for a client's n-th key.
func (g grid) hotRangeStart(n int) int { return int(splitMix64(uint64(n/churnHotKeys)) % uint64(g)) }

// churnBuckets returns the buckets of the first hot ranges.
func churnBuckets(k Knobs) []int {
	var buckets []int
	for part := range churnInitialHotRanges {
		for i := range churnHotBuckets {
			buckets = append(buckets, gridFor(k.Regions).hotRangeStart(part*churnHotKeys)+i)
		}
	}
	return buckets
}

// step creates a key, writes one of the client's own keys, or reads a key of any client.
func (c *churnClient) step() {
	d := c.roll()
	if c.isReadOnly() && len(c.Keys.Used()) > 0 {
		c.getRecent()
		return
	}

	insert := d.selects(churnInsertPct) && len(c.ownKeys) < c.Knobs.KeysMax
	if insert || len(c.ownKeys) == 0 {
		o := ownKey{key: c.grid.churnKey(c.ID, len(c.ownKeys))}
		o.last = c.put(o.key, c.value())
		c.ownKeys = append(c.ownKeys, o)
		return
	}

	o := &c.ownKeys[c.Rand.IntN(len(c.ownKeys))]
	if c.tryWrite(d, churnWrites, o.key, &o.last) {
		return
	}
	if d.selects(churnRecentPct) {
		c.getRecent()
		return
	}
	key := xrand.Pick(c.Rand, c.Keys.Used()...)
	c.get(key)
}

// getRecent reads one of the newest keys of all clients.
func (c *churnClient) getRecent() {
	used := c.Keys.Used()
	age := c.Rand.IntN(min(churnRecent, len(used)))
	c.get(used[len(used)-1-age])
}
