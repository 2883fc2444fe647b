package sim

import (
	"fmt"
	"slices"

	"ordeal/world"
	"ordeal/world/heap"
)

// event is a scheduled event. Its kind determines which fields are used.
type event struct {
	kind  Kind
	actor uint16 // number of the destination actor
	// src is the sending node if the event crosses a link, and nil otherwise.
	src *node
	to  *node
	// incarnation is the destination's incarnation that the event is for, or 0 if the event
	// survives crashes.
	incarnation uint64
	from        world.Addr
	ref         uint64 // a call, a token or a proc
	// sum is the hash of payload at the time of sending. It is set only with Config.CheckPayloads.
	payload []byte
	sum     uint64
	fn      func()
}

// queue holds future events, ordered by time and, at equal times, by the order in which they were
// pushed. The events stay in the slab, so that the heap moves only their small entries.
type queue struct {
	heap heap.Heap[world.Time, int32]
	// fifo holds the entries of pushMonotonic, in order. It is short, because an actor has at most
	// one turn pending.
	fifo []heap.Item[world.Time, int32]
	slab []event
	free []int32 // unused slots of slab
	seq  uint64
}

func (q *queue) len() int { return len(q.heap) + len(q.fifo) }

// next returns the time of the earliest event. The queue must not be empty.
func (q *queue) next() world.Time {
	if q.isFIFOFirst() {
		return q.fifo[0].Key
	}
	return q.heap[0].Key
}

// isFIFOFirst reports whether the earliest event is in the FIFO rather than the heap.
func (q *queue) isFIFOFirst() bool {
	if len(q.fifo) == 0 || len(q.heap) == 0 {
		return len(q.fifo) > 0
	}
	f, h := &q.fifo[0], &q.heap[0]
	return f.Key < h.Key || f.Key == h.Key && f.Seq < h.Seq
}

// push adds a copy of ev.
func (q *queue) push(at world.Time, ev *event) {
	q.seq++
	q.heap.Push(at, q.seq, q.store(ev))
}

// pushMonotonic adds a copy of ev at a time that must not precede that of any earlier pushMonotonic. It is
// cheaper than push, and suits events that always have the same delay.
func (q *queue) pushMonotonic(at world.Time, ev *event) {
	if n := len(q.fifo); n > 0 && at < q.fifo[n-1].Key {
		panic(fmt.Sprintf("sim: event for %s pushed after an event for %s", at, q.fifo[n-1].Key))
	}
	q.seq++
	q.fifo = append(q.fifo, heap.Item[world.Time, int32]{Key: at, Seq: q.seq, Value: q.store(ev)})
}

// store copies ev to the slab and returns its slot.
func (q *queue) store(ev *event) (slot int32) {
	n := len(q.free)
	if n == 0 {
		q.slab = append(q.slab, *ev)
		return int32(len(q.slab) - 1)
	}
	slot, q.free = q.free[n-1], q.free[:n-1]
	q.slab[slot] = *ev
	return slot
}

// pop removes the earliest event and copies it to ev. The queue must not be empty.
func (q *queue) pop(ev *event) (at world.Time) {
	var slot int32
	if q.isFIFOFirst() {
		at, slot = q.fifo[0].Key, q.fifo[0].Value
		q.fifo = slices.Delete(q.fifo, 0, 1)
	} else {
		at = q.heap[0].Key
		slot = q.heap.Pop()
	}
	*ev = q.slab[slot]
	q.slab[slot].payload, q.slab[slot].fn = nil, nil // allow garbage collection
	q.free = append(q.free, slot)
	return at
}
