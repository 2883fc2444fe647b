package invariants

import (
	"fmt"
	"maps"
	"slices"

	"ordeal/internal/event"
)

// describeDifference names a key in which a copy of a region's data is wrong. got is the checksum of
// the copy, and want the expected one.
//
// Only the newest pairs are tracked. If the copy is older, later writes also make keys differ, and a
// key is certainly wrong only if it accounts for the whole difference of the checksums.
func (ob *Observer) describeDifference(e event.Data, got, want uint64) string {
	// The hash of an absent pair is 0.
	found := map[string]uint64{}
	keys, newestSum := ob.pairsIn(ob.region(e.Region).data.keys)
	for _, key := range keys {
		found[key] = 0
	}
	checksums := fmt.Sprintf("its hash is %016x, want %016x", got, want)
	if err := e.Pairs(func(key, value []byte) { found[string(key)] = hashPair(key, value) }); err != nil {
		return fmt.Sprintf("%s, and it cannot be read again: %v", checksums, err)
	}

	var differences []string
	for _, key := range slices.Sorted(maps.Keys(found)) {
		tracked, _ := ob.pairs.Get(key)
		if found[key] == got-want {
			return describeKey(key, found[key], 0)
		}
		if found[key]-tracked.hash == got-want {
			return describeKey(key, found[key], tracked.hash)
		}
		if found[key] != tracked.hash {
			differences = append(differences, describeKey(key, found[key], tracked.hash))
		}
	}
	if len(differences) == 0 {
		return checksums + ", and its pairs are those of a later index or of another region"
	}
	first := fmt.Sprintf("%s (differing keys: %d)", differences[0], len(differences))
	if newestSum != want {
		return checksums + "; compared with the region's newest data, " + first
	}
	return first
}

// describeKey describes a key whose pair has the wrong hash. A hash of 0 stands for an absent pair.
func describeKey(key string, got, want uint64) string {
	switch {
	case got == 0:
		return fmt.Sprintf("key %.100q is missing", key)
	case want == 0:
		return fmt.Sprintf("key %.100q should not exist", key)
	}
	return fmt.Sprintf("key %.100q has a wrong value", key)
}
