package workloads

import (
	"slices"
	"time"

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

// With Knobs.WaveKeys, the clients of the churn workload first fill their shares of the
// keys. Each then takes some of its keys at a time through a wave: a few passes, each of which deletes,
// overwrites or reads a part of them. Neighbors in an index are thus freed and reused in many orders, which
// uniform random operations rarely achieve.

const (
	// fillTimeMax bounds the filling, so that a slow system gets fewer keys instead of fewer faults.
	fillTimeMax = 15 * time.Second
	// The number of keys in a wave is log-uniform between these bounds.
	waveSizeMin = 8
	waveSizeMax = 64
	// wavePasses is the number of the passes that write. A last one reads all keys of the wave.
	wavePasses = 3
)

func (c *Ctx) waveKeys() (keys []string) {
	g := keyspace.GridFor(c.Knobs.Regions)
	for n := 0; n*c.Clients < c.Knobs.WaveKeys; n++ {
		keys = append(keys, g.ChurnKey(c.ID, n))
	}
	return keys
}

// fillWaveKeys writes each key of the client once.
func fillWaveKeys(c *Ctx) {
	end := c.Proc.Now().Add(fillTimeMax)
	for _, key := range c.waveKeys() {
		if c.Proc.Now() >= end || c.Stop() {
			return
		}
		c.waitForRateLimit()
		c.put(key, c.value())
	}
}

type waveClient struct {
	*Ctx
	keys []string
	// pending holds the remaining calls of the current wave.
	pending []waveCall
}

// waveCall is a call of the kind callPut, callDelete or callGet.
type waveCall struct {
	kind CallKind
	key  string
}

// waves runs a client. Unless it is sparse, it ignores the bursts, between which a wave would hardly
// advance.
func waves(c *Ctx) {
	if !c.isSparse() {
		c.Burst = nil
	}
	w := &waveClient{Ctx: c, keys: c.waveKeys()}
	c.loop(w.step)
}

// step makes the next call of the current wave. A read-only client reads any key instead.
func (w *waveClient) step() {
	if used := w.Keys.Used(); w.isReadOnly() && len(used) > 0 {
		w.Proc.Sleep(w.randomDuration(waveReaderPauseMax))
		w.get(xrand.Pick(w.Rand, used...))
		return
	}
	if len(w.pending) == 0 {
		w.pending = w.newWave()
	}
	call := w.pending[0]
	w.pending = w.pending[1:]
	switch call.kind {
	case callPut:
		w.put(call.key, w.value())
	case callDelete:
		w.delete(call.key)
	default:
		w.get(call.key)
	}
}

// waveReaderPauseMax bounds the pause of a read-only client. Few of its reads meet a key that is changing.
const waveReaderPauseMax = 200 * time.Millisecond

// newWave returns the calls of a random wave. Its passes alternate between deletes and puts.
func (w *waveClient) newWave() (calls []waveCall) {
	w.Rand.Shuffle(len(w.keys), func(i, j int) { w.keys[i], w.keys[j] = w.keys[j], w.keys[i] })
	keys := w.keys[:min(len(w.keys), logUniform(w.Rand, waveSizeMin, waveSizeMax))]
	kinds := []CallKind{callDelete, callPut}
	if xrand.OneIn(w.Rand, 2) {
		slices.Reverse(kinds)
	}
	for pass := range wavePasses {
		sharePct := xrand.Pick(w.Rand, 50, 50, 100)
		for _, key := range keys {
			if w.percent(sharePct) {
				calls = append(calls, waveCall{kind: kinds[pass%len(kinds)], key: key})
			}
		}
	}
	for _, key := range keys {
		calls = append(calls, waveCall{kind: callGet, key: key})
	}
	return calls
}
