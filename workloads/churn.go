package workloads

import (
	"ordeal/internal/xrand"
	"ordeal/workloads/internal/keyspace"
)

// churn keeps creating keys, so that regions grow until they split. Most new keys go to a hot range
// that moves over time, so that regions grow unevenly. Each key must be linearizable. A client
// needs only get and put.
//
// Some runs instead fill up to 4,000 keys before the faults, and then delete, overwrite
// and read them back in waves.
func churn(c *Ctx) {
	c.Knobs = c.Knobs.withDefaults()
	c.useRegistersAtSpots("/c")
	if c.Knobs.WaveKeys > 0 {
		waves(c)
		return
	}
	if c.Knobs.ValueMax <= 0 {
		c.Knobs.ValueMin = churnValueMin
		c.Knobs.ValueMax = churnValueMax
	}
	ch := &churnClient{Ctx: c, grid: keyspace.GridFor(c.Knobs.Regions)}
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
	grid keyspace.Grid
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
	// churnInitialHotRanges is the number of hot ranges that a run of a few seconds reaches.
	churnInitialHotRanges = 4
)

// churnBuckets returns the buckets of the first hot ranges.
func churnBuckets(k Knobs) []int {
	var buckets []int
	for part := range churnInitialHotRanges {
		for i := range keyspace.ChurnHotBuckets {
			buckets = append(buckets, keyspace.GridFor(k.Regions).HotRangeStart(part*keyspace.ChurnHotKeys)+i)
		}
	}
	return buckets
}

// step creates a key, writes one of the client's own keys, or reads a key of any client.
func (c *churnClient) step() {
	roll := c.roll()
	if c.isReadOnly() && len(c.Keys.Used()) > 0 {
		c.getRecent()
		return
	}

	insert := roll.selects(churnInsertPct) && len(c.ownKeys) < c.Knobs.KeysMax
	if insert || len(c.ownKeys) == 0 {
		o := ownKey{key: c.grid.ChurnKey(c.ID, len(c.ownKeys))}
		o.last = c.put(o.key, c.value())
		c.ownKeys = append(c.ownKeys, o)
		return
	}

	o := &c.ownKeys[c.Rand.IntN(len(c.ownKeys))]
	if c.tryWrite(roll, churnWrites, o.key, &o.last) {
		return
	}
	if roll.selects(churnRecentPct) {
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
