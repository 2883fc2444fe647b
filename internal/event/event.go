// Package event has what nodes say of themselves while they work, as structs. Invariants, the journal, metrics and
// reports all listen in the same way: with On of a topic, before the cluster starts.
package event

// Topic passes events of one kind to its listeners. The zero value has none, and costs nothing.
type Topic[E any] struct{ listeners []func(E) }

// On adds a listener. It is called within a turn, after those that were there before. It must not block, and must not
// keep what an event points to.
func (t *Topic[E]) On(f func(E)) { t.listeners = append(t.listeners, f) }

// Tell passes an event on.
func (t *Topic[E]) Tell(e E) {
	for _, f := range t.listeners {
		f(e)
	}
}

// Heard says whether there are listeners. Whoever would work for an event only asks before.
func (t *Topic[E]) Heard() bool { return len(t.listeners) > 0 }

// Bus has the topics of all stores, or of all members of PD, whose own Raft group is told of like that of a region.
type Bus struct {
	StoreTopics
	GroupTopics
	DataTopics
	RegionTopics
}
