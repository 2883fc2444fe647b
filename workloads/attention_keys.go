package workloads

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/workloads/internal/keyspace"
)

const (
	// spotKeys is the number of keys on which the turns at a spot concentrate. They are likely to lie on
	// both sides of a split.
	spotKeys = 3
	// spotWritesMax bounds the writes of one key at spots. Like the retirement of hot keys, that keeps the
	// history of a key, and an object, small.
	spotWritesMax = 60
	// hashedKeysMax is the number of the newest keys among which a spot with Holds gets its own.
	hashedKeysMax = 256
)

// hotKeyOf returns one of the keys on which a spot concentrates, or "" if the workload can have no key
// there.
func (c *Ctx) hotKeyOf(s *spot) string {
	isWorn := func(key string) bool { return c.Keys.spotWrites[key] >= spotWritesMax }
	s.keys = slices.DeleteFunc(s.keys, isWorn)
	if len(s.keys) > 0 {
		return xrand.Pick(c.Rand, s.keys...)
	}
	used := c.Keys.within(s.Spot)
	for range min(spotKeys, len(used)) {
		if key := xrand.Pick(c.Rand, used...); !isWorn(key) {
			s.keys = append(s.keys, key)
		}
	}
	if len(s.keys) == 0 {
		s.keys = c.newKeysIn(s.Spot)
	}
	switch {
	case len(s.keys) > 0:
		return xrand.Pick(c.Rand, s.keys...)
	case len(used) > 0:
		return xrand.Pick(c.Rand, used...) // a worn key is better than none
	}
	return ""
}

// newKeysIn returns a key of the spot that no client has used, unless the spot has no room for one.
func (c *Ctx) newKeysIn(s Spot) []string {
	if s.Holds != nil || hasHashTags(c.Client) {
		return nil
	}
	name := fmt.Sprint("f", c.Keys.firstNumber+len(c.Keys.used))
	if key, ok := keyspace.GridFor(c.Knobs.Regions).KeyIn(s.Keys, c.spotCalls.dir+"/"+name+"/0"); ok {
		return []string{key}
	}
	// The range is narrower than a bucket. Other keys than the workloads' may be reserved.
	key := s.Keys.Start + "+" + name + "/0"
	isUnprintable := func(r rune) bool { return r < ' ' || r > '~' }
	isOrdinary := keyspace.All().Contains(key) && !strings.ContainsFunc(key, isUnprintable)
	if isOrdinary && s.Keys.Contains(key) && (c.spotCalls.accepts == nil || c.spotCalls.accepts(key)) {
		return []string{key}
	}
	return nil
}

// within returns the used keys of a spot. The result is valid until the client blocks.
func (s *KeySet) within(at Spot) []string {
	if at.Holds != nil {
		return xslices.Filter(s.used[max(0, len(s.used)-hashedKeysMax):], at.Holds)
	}
	all := s.ordered()
	from, _ := slices.BinarySearch(all, at.Keys.Start)
	all = all[from:]
	if at.Keys.End != "" {
		to, _ := slices.BinarySearch(all, at.Keys.End)
		all = all[:to]
	}
	return all
}

// ordered returns the used keys in ascending order. The result is valid until the client blocks.
func (s *KeySet) ordered() []string {
	for _, key := range s.used[len(s.sorted):] {
		i, _ := slices.BinarySearch(s.sorted, key)
		s.sorted = slices.Insert(s.sorted, i, key)
	}
	return s.sorted
}

// neighborOf returns the used key that lies distance positions after key, or before it if distance is
// negative. At either end of the keys, it returns the first or the last one, or key if there is none.
func (s *KeySet) neighborOf(key string, distance int) string {
	all := s.ordered()
	if len(all) == 0 {
		return key
	}
	i, _ := slices.BinarySearch(all, key)
	return all[min(max(i+distance, 0), len(all)-1)]
}
