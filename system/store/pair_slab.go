package store

import (
	"slices"

	"ordeal/internal/kv/proto/kvrpcpb"
)

const (
	// slabPairsMin is the number of pairs that a scan expects at first, if its limit allows them.
	slabPairsMin = 16
	// slabBytesMax bounds the keys and values that share an allocation.
	slabBytesMax = 32 << 10
)

// pairSlab allocates the pairs of a scan in a few pieces.
type pairSlab struct {
	pairs []kvrpcpb.KvPair
	bytes []byte
}

// clone returns a pair with copies of a key and a value. expected is the number of pairs for which it allocates
// memory, if it must.
func (s *pairSlab) clone(key, value []byte, expected int) *kvrpcpb.KvPair {
	if len(s.pairs) == 0 {
		s.pairs = make([]kvrpcpb.KvPair, expected)
	}
	pair := &s.pairs[0]
	s.pairs = s.pairs[1:]
	size := len(key) + len(value)
	if size > slabBytesMax/8 {
		pair.Key, pair.Value = slices.Clone(key), slices.Clone(value)
		return pair
	}
	if cap(s.bytes) < size {
		s.bytes = make([]byte, 0, min(size*expected, slabBytesMax))
	}
	both := append(append(s.bytes, key...), value...)
	s.bytes = both[size:]
	pair.Key = slices.Clip(both[:len(key)])
	if len(value) > 0 {
		pair.Value = slices.Clip(both[len(key):])
	}
	return pair
}
