package results

import "slices"

// SeedSet is a set of a shard's seeds, which it identifies by their positions: position i is the
// seed Shard.First + i*Shard.Count. It is small if seeds are added roughly in order. The zero value is empty.
type SeedSet struct {
	// Next is the lowest position that is not in the set.
	Next uint64 `json:"next"`
	// Ahead lists the positions above Next that are in the set, in ascending order.
	Ahead []uint64 `json:"ahead,omitempty"`
}

// Contains reports whether the set has a position.
func (s SeedSet) Contains(position uint64) bool {
	return position < s.Next || slices.Contains(s.Ahead, position)
}

// With returns the union of the set and a position. The receiver must not be used afterward.
func (s SeedSet) With(position uint64) SeedSet {
	if s.Contains(position) {
		return s
	}
	s.Ahead = append(s.Ahead, position)
	slices.Sort(s.Ahead)
	for len(s.Ahead) > 0 && s.Ahead[0] == s.Next {
		s.Ahead = s.Ahead[1:]
		s.Next++
	}
	return s
}

// Shifted returns the set for a Shard.First that is n positions higher. n is at most Next.
func (s SeedSet) Shifted(n uint64) SeedSet {
	shifted := SeedSet{Next: s.Next - n}
	for _, position := range s.Ahead {
		shifted.Ahead = append(shifted.Ahead, position-n)
	}
	return shifted
}

// End returns the position after the highest one in the set, or 0 if the set is empty.
func (s SeedSet) End() uint64 {
	if len(s.Ahead) > 0 {
		return s.Ahead[len(s.Ahead)-1] + 1
	}
	return s.Next
}
