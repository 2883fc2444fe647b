package xrand

import "math/rand/v2"

// byteRepeater repeats a byte across a uint64, because some of rand's methods use the high bits and
// others the low bits. Most of them reject an all-zero value, so nonzeroBit is always set.
const (
	byteRepeater = 0x0101010101010101
	nonzeroBit   = 1 << 40
)

// byteSource implements rand.Source.
type byteSource struct {
	// data holds the bytes that have not been consumed yet.
	data []byte
	// rest supplies the values once data is exhausted.
	rest *rand.PCG
}

// FromBytes returns a random generator whose values are determined by data, so that a fuzzer
// can control random choices. It retains data but does not modify it.
//
// Each value consumes one byte, so mutating a byte changes one decision, and coverage feedback
// guides the fuzzer. When data is exhausted, values come from a fixed-seed generator, because
// rejection sampling would otherwise never terminate.
func FromBytes(data []byte) *rand.Rand {
	return rand.New(&byteSource{data: data, rest: rand.NewPCG(0, 0)})
}

// Uint64 implements rand.Source.
func (s *byteSource) Uint64() uint64 {
	if len(s.data) == 0 {
		return s.rest.Uint64()
	}
	b := s.data[0]
	s.data = s.data[1:]
	return uint64(b)*byteRepeater | nonzeroBit
}
