package invariants

import (
	"slices"

	"ordeal/world"
)

// boundedMap is a sorted map that keeps only its highest keys, such as the leaders of the latest
// terms. It also records when each value was inserted.
type boundedMap[T any] struct {
	// keys is sorted in ascending order.
	keys []uint64
	// values holds the value of each key.
	values []T
	// insertedAt holds the time at which each key was inserted.
	insertedAt []world.Time
}

// find returns the position of key n, or its insertion point, and whether it is present.
func (m *boundedMap[T]) find(n uint64) (int, bool) { return slices.BinarySearch(m.keys, n) }

// lastKey returns the highest key, or 0 if the map is empty.
func (m *boundedMap[T]) lastKey() uint64 {
	if len(m.keys) == 0 {
		return 0
	}
	return m.keys[len(m.keys)-1]
}

// put returns the value of key n and its insertion time, inserting v if n is absent. The keep
// argument is the maximum number of keys that the map retains.
// An existing value is never replaced, so callers compare the result with v to detect a conflict.
func (m *boundedMap[T]) put(n uint64, v T, keep int, now world.Time) (T, world.Time) {
	i, found := m.find(n)
	if found {
		return m.values[i], m.insertedAt[i]
	}
	if i == 0 && len(m.keys) >= keep {
		return v, now // older than every retained key
	}
	m.keys = slices.Insert(m.keys, i, n)
	m.values = slices.Insert(m.values, i, v)
	m.insertedAt = slices.Insert(m.insertedAt, i, now)
	if len(m.keys) > keep {
		m.keys = slices.Delete(m.keys, 0, 1)
		m.values = slices.Delete(m.values, 0, 1)
		m.insertedAt = slices.Delete(m.insertedAt, 0, 1)
	}
	return v, now
}

// appendBounded appends v to s, and drops the oldest element if s would exceed keep elements.
func appendBounded[T any](s []T, v T, keep int) []T {
	surplus := max(0, len(s)+1-keep)
	s = slices.Delete(s, 0, surplus)
	return append(s, v)
}
