package schedule

import (
	"cmp"
	"container/list"
	"slices"
)

// backlog holds the regions that need an operator of a checker and have not got one yet. The zero
// value is empty.
type backlog struct {
	// queues is sorted by descending priority, and then by source. No queue is empty.
	queues []*queue
	// entries maps the ID of each region to its position.
	entries map[uint64]backlogEntry
}

// queueKey identifies a queue. The regions of one queue wait for the same store, so a single
// comparison with that store's limit covers them all.
type queueKey struct {
	priority Priority
	// source is the store that the regions must leave, or 0. If that store is dead, it is the store
	// of their leaders instead.
	source uint64
}

// queue holds the IDs of regions, oldest first.
type queue struct {
	queueKey
	regions list.List
}

// backlogEntry is the position of a region in the backlog.
type backlogEntry struct {
	queue   *queue
	element *list.Element
}

// put adds a region to the queue with the given key. A region that is in that queue already keeps
// its position.
func (b *backlog) put(regionID uint64, key queueKey) {
	if e, found := b.entries[regionID]; found && e.queue.queueKey == key {
		return
	}
	b.remove(regionID)
	i, found := slices.BinarySearchFunc(b.queues, key, func(q *queue, key queueKey) int {
		return cmp.Or(cmp.Compare(key.priority, q.priority), cmp.Compare(q.source, key.source))
	})
	if !found {
		b.queues = slices.Insert(b.queues, i, &queue{queueKey: key})
	}
	if b.entries == nil {
		b.entries = make(map[uint64]backlogEntry)
	}
	q := b.queues[i]
	b.entries[regionID] = backlogEntry{queue: q, element: q.regions.PushBack(regionID)}
}

// remove removes a region, if it is present.
func (b *backlog) remove(regionID uint64) {
	e, found := b.entries[regionID]
	if !found {
		return
	}
	delete(b.entries, regionID)
	e.queue.regions.Remove(e.element)
	if e.queue.regions.Len() == 0 {
		b.queues = slices.DeleteFunc(b.queues, func(q *queue) bool { return q == e.queue })
	}
	if len(b.entries) == 0 {
		b.entries = nil // a map never shrinks
	}
}

// first returns the ID of the oldest region in q, which must not be empty.
func (q *queue) first() uint64 { return q.regions.Front().Value.(uint64) }

// rotate makes the oldest region of q the newest.
func (q *queue) rotate() { q.regions.MoveToBack(q.regions.Front()) }
