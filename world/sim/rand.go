package sim

import (
	"encoding/binary"
	"math/rand/v2"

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
func (w *World) newStream(purpose string, ids ...uint64) *rand.Rand {
	return rand.New(newSource(w.cfg.Seed, purpose, ids...))
}

// NewRand returns a random source that depends only on the world's seed, the purpose and the node.
func (w *World) NewRand(purpose string, id world.NodeID) *rand.Rand {
	return w.newStream("external "+purpose, uint64(id))
}

// embeddedStream is the memory of a stream, which can be a part of a larger struct.
type embeddedStream struct {
	rng    rand.Rand
	source rand.PCG
}

// init is like newStream. The stream must not be copied afterward.
func (s *embeddedStream) init(w *World, purpose string, ids ...uint64) *rand.Rand {
	s.source = *newSource(w.cfg.Seed, purpose, ids...)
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
