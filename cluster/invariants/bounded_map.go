package invariants

import (
	"slices"

	"ordeal/world"
)

// boundedMap holds the latest values by number: whom term 5 elected, what version 7 covered; and since when they are known.
type boundedMap[T any] struct {
	at    []uint64
	value []T
	since []world.Time
}

// find returns the place of n, or where it would be.
func (m *boundedMap[T]) find(n uint64) (int, bool) { return slices.BinarySearch(m.at, n) }

// put returns what is known for n and since when, or remembers v for it and returns that. At most keep numbers are
// remembered.
func (m *boundedMap[T]) put(n uint64, v T, keep int, now world.Time) (T, world.Time) {
	i, found := m.find(n)
	if found {
		return m.value[i], m.since[i]
	}
	if i == 0 && len(m.at) >= keep {
		return v, now // older than all that is remembered
	}
	m.at, m.value, m.since = slices.Insert(m.at, i, n), slices.Insert(m.value, i, v), slices.Insert(m.since, i, now)
	if len(m.at) > keep {
		m.at, m.value, m.since = slices.Delete(m.at, 0, 1), slices.Delete(m.value, 0, 1), slices.Delete(m.since, 0, 1)
	}
	return v, now
}
