package workloads

import (
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/workloads/internal/keyspace"
)

// This file is the churn workload of a run with Knobs.WaveKeys. The clients first fill their shares of the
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

// waveKeys returns the client's share of the keys.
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

// waveClient is a client that changes its keys in waves.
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

// waves runs a client. It ignores the bursts, between which a wave would hardly advance.
func waves(c *Ctx) {
	c.Burst = nil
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
