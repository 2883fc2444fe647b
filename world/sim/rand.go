package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/world"
)

// deriveSeed hashes the seed, a purpose and IDs into an independent seed. Streams seeded this way
// do not depend on the order in which nodes, links and procs are created.
func deriveSeed(seed uint64, purpose string, ids ...uint64) uint64 {
	const typicalBytes = 96 // enough to avoid an allocation in most calls
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, typicalBytes), seed)
	b = append(b, purpose...)
	b = append(b, 0) // separates the purpose from the IDs
	for _, id := range ids {
		b = binary.LittleEndian.AppendUint64(b, id)
	}
	return xxhash.Sum64(b)
}

// newStream returns an independent random source for one purpose.
func newStream(seed uint64, purpose string, ids ...uint64) *rand.Rand {
	return rand.New(newSource(seed, purpose, ids...))
}

// NewRand returns a random source that depends only on the world's seed, the purpose and the node.
func (w *World) NewRand(purpose string, id world.NodeID) *rand.Rand {
	return newStream(w.cfg.Seed, "external "+purpose, uint64(id))
}

// embeddedStream is the memory of a stream, which can be a part of a larger struct.
type embeddedStream struct {
	rng    rand.Rand
	source rand.PCG
}

// init is like newStream. The stream must not be copied afterward.
func (s *embeddedStream) init(seed uint64, purpose string, ids ...uint64) *rand.Rand {
	s.source = *newSource(seed, purpose, ids...)
	s.rng = *rand.New(&s.source)
	return &s.rng
}

// newSource returns the generator behind newStream.
func newSource(seed uint64, purpose string, ids ...uint64) *rand.PCG {
	s := deriveSeed(seed, purpose, ids...)
	return rand.NewPCG(s, deriveSeed(s, purpose))
}

// withProbability returns true with probability p. It consumes no randomness if p is 0.
func withProbability(rng *rand.Rand, p float64) bool {
	return p > 0 && rng.Float64() < p
}

// clockOffsetMax bounds how far a node's clock is ahead of the world's. It is several hours, so
// that code that compares the clocks of two machines never works by accident.
const clockOffsetMax = 4 * time.Hour

// nodeClock is a machine's local clock. It survives crashes.
type nodeClock struct {
	// offset is how far the clock is ahead of the world's, apart from the gain from its drift.
	offset time.Duration
	// driftPPM is the clock's drift relative to the world's clock, in parts per million.
	driftPPM int64
}

// newNodeClock returns a random clock that runs up to drift faster than the world's. Most clocks
// are at one of the extremes, since a slow clock among fast ones is most likely to break code that
// trusts clocks.
func newNodeClock(seed uint64, id world.NodeID, drift float64) nodeClock {
	rng := newStream(seed, "clock", uint64(id))
	c := nodeClock{offset: time.Duration(rng.Int64N(int64(clockOffsetMax) + 1))}
	if maxPPM := int64(drift * million); maxPPM > 0 {
		// Of eight clocks, three have no drift, four have the maximum, and one is in between.
		switch rng.IntN(8) {
		case 0, 1, 2:
		case 3, 4, 5, 6:
			c.driftPPM = maxPPM
		default:
			c.driftPPM = rng.Int64N(maxPPM + 1)
		}
	}
	return c
}

// million is the denominator of nodeClock.driftPPM.
const million = 1_000_000

// read returns the clock's reading at world time t. Only read and worldDuration convert between the
// two clocks. The gain is computed in two parts to avoid overflow.
func (c nodeClock) read(t world.Time) world.Time {
	gain := int64(t)/million*c.driftPPM + int64(t)%million*c.driftPPM/million
	return t.Add(c.offset) + world.Time(gain)
}

// worldDuration returns the world time that it takes the clock to advance by d. It rounds up, so no
// timer fires more than a nanosecond early on its node's clock.
func (c nodeClock) worldDuration(d time.Duration) time.Duration {
	if c.driftPPM == 0 || d <= 0 {
		return d
	}
	rate := int64(million) + c.driftPPM
	whole := int64(d) / rate
	rest := int64(d) % rate
	return time.Duration(whole*million + (rest*million+rate-1)/rate)
}
