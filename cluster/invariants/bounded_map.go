package invariants

import (
	"slices"

	"ordeal/world"
)

// boundedMap is a sorted map that keeps only its highest keys, such as the leaders of the latest
// terms. It also records when each value was inserted.
type boundedMap[T any] struct {
	at    []uint64
	value []T
	since []world.Time
}

// find returns the position of key n, or its insertion point, and whether it is present.
func (m *boundedMap[T]) find(n uint64) (int, bool) { return slices.BinarySearch(m.at, n) }

// put returns the value of key n and its insertion time, inserting v if n is absent. At most keep
// keys are retained.
func (m *boundedMap[T]) put(n uint64, v T, keep int, now world.Time) (T, world.Time) {
	i, found := m.find(n)
	if found {
		return m.value[i], m.since[i]
	}
	if i == 0 && len(m.at) >= keep {
		return v, now // older than every retained key
	}
	m.at, m.value, m.since = slices.Insert(m.at, i, n), slices.Insert(m.value, i, v), slices.Insert(m.since, i, now)
	if len(m.at) > keep {
		m.at, m.value, m.since = slices.Delete(m.at, 0, 1), slices.Delete(m.value, 0, 1), slices.Delete(m.since, 0, 1)
	}
	return v, now
}
