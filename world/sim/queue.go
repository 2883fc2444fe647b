package sim

import (
	"fmt"
	"math/bits"

	"ordeal/world"
)

// event is a scheduled event. Its kind determines which fields are used.
type event struct {
	kind  Kind
	actor uint16 // number of the destination actor
	// sharesPacket is set if the event leaves in one packet with the previous one of its link.
	sharesPacket bool
	// src is the sending node if the event crosses a link, and nil otherwise.
	src *node
	// to is the destination node. It is nil only for an event with fn.
	to *node
	// incarnation is the destination's incarnation that the event is for, or 0 if the event
	// survives crashes.
	incarnation uint64
	// from is the sender of an event that crosses a link.
	from world.Addr
	ref  uint64 // a call, a token or a proc
	// payload belongs to the world, and may be shared by duplicates of the event.
	payload []byte
	// sum is the hash of payload at the time of sending. It is set only with Config.CheckPayloads.
	sum uint64
	// sentAt is the time at which an event that crosses a link was sent.
	sentAt world.Time
	// fn is the function of a KindCallback or kindUntraced event.
	fn func()
}

// entry is an event's entry in the queue. It is small because the heap moves entries, while events
// stay in the slab.
type entry struct {
	at world.Time
	// seq orders the entries with equal times. It is unique.
	seq uint64
	// slot is the event's index in queue.slab.
	slot int32
}

// before compares (at, seq) as one 128-bit number, using the borrow of a subtraction. Comparisons
// in a heap are unpredictable, so branches would cost more than the arithmetic. Times are never
// negative.
func (p *entry) before(q *entry) bool {
	_, borrow := bits.Sub64(p.seq, q.seq, 0)
	_, borrow = bits.Sub64(uint64(p.at), uint64(q.at), borrow)
	return borrow != 0
}

// fanout is the arity of the heap. A 4-ary heap is half as deep as a binary one, and siblings are
// adjacent in memory.
const fanout = 4

// queue holds future events, ordered by time and, at equal times, by the order in which they were
// pushed.
type queue struct {
	// heap holds the entries of push.
	heap []entry
	// fifo holds the entries of pushMonotonic, which are already sorted.
	fifo entryRing
	// slab holds the events of both.
	slab []event
	free []int32 // unused slots of slab
	// seq is the sequence number of the latest entry. Sharing it gives heap and fifo one order.
	seq uint64
}

func (q *queue) len() int { return len(q.heap) + q.fifo.len() }

// next returns the time of the earliest event. The queue must not be empty.
func (q *queue) next() world.Time {
	if q.isFIFOFirst() {
		return q.fifo.first().at
	}
	return q.heap[0].at
}

// isFIFOFirst reports whether the earliest event is in the FIFO ring rather than the heap.
func (q *queue) isFIFOFirst() bool {
	return q.fifo.len() > 0 && (len(q.heap) == 0 || q.fifo.first().before(&q.heap[0]))
}

// push adds a copy of ev.
func (q *queue) push(at world.Time, ev *event) {
	q.heap = append(q.heap, entry{})
	p := q.store(at, ev)
	q.siftUp(len(q.heap)-1, p)
}

// pushMonotonic adds a copy of ev at a time that must not precede that of any earlier
// pushMonotonic. It is cheaper than push, and suits events that always have the same delay.
func (q *queue) pushMonotonic(at world.Time, ev *event) {
	p := q.store(at, ev)
	q.fifo.push(p)
}

// store copies ev to the slab.
func (q *queue) store(at world.Time, ev *event) entry {
	var slot int32
	if n := len(q.free); n > 0 {
		slot = q.free[n-1]
		q.free = q.free[:n-1]
		q.slab[slot] = *ev
	} else {
		slot = int32(len(q.slab))
		q.slab = append(q.slab, *ev)
	}
	q.seq++
	return entry{at: at, seq: q.seq, slot: slot}
}

// pop removes the earliest event and copies it to ev. The queue must not be empty.
func (q *queue) pop(ev *event) world.Time {
	var top entry
	if q.isFIFOFirst() {
		top = q.fifo.pop()
	} else {
		top = q.heap[0]
		last := len(q.heap) - 1
		p := q.heap[last]
		q.heap = q.heap[:last]
		if last > 0 {
			q.siftDown(0, p)
		}
	}
	*ev = q.slab[top.slot]
	// Let the garbage collector free what the unused slot refers to.
	q.slab[top.slot].payload = nil
	q.slab[top.slot].fn = nil
	q.free = append(q.free, top.slot)
	return top.at
}

// siftUp moves the hole at i toward the root until p fits into it.
func (q *queue) siftUp(i int, p entry) {
	for i > 0 {
		parent := (i - 1) / fanout
		if !p.before(&q.heap[parent]) {
			break
		}
		q.heap[i] = q.heap[parent]
		i = parent
	}
	q.heap[i] = p
}

// siftDown moves the hole at i toward the leaves until p fits into it.
func (q *queue) siftDown(i int, p entry) {
	for {
		first := fanout*i + 1
		if first >= len(q.heap) {
			break
		}
		smallest := first
		for c := first + 1; c < min(first+fanout, len(q.heap)); c++ {
			if q.heap[c].before(&q.heap[smallest]) {
				smallest = c
			}
		}
		if !q.heap[smallest].before(&p) {
			break
		}
		q.heap[i] = q.heap[smallest]
		i = smallest
	}
	q.heap[i] = p
}

// entryRing is a ring buffer of entries that are pushed in time order.
type entryRing struct {
	// ring holds the entries. Its length is a power of two.
	ring []entry
	// head is the number of pops so far.
	head int
	// tail is the number of pushes so far.
	tail int
}

// ringSizeMin is the initial capacity of an entryRing.
const ringSizeMin = 64

func (r *entryRing) len() int { return r.tail - r.head }

func (r *entryRing) first() *entry { return &r.ring[r.head&(len(r.ring)-1)] }

// push appends p. It panics if p is earlier than the last entry, which would break the queue's
// order.
func (r *entryRing) push(p entry) {
	if r.len() == len(r.ring) {
		r.grow()
	}
	mask := len(r.ring) - 1
	if r.len() > 0 && p.at < r.ring[(r.tail-1)&mask].at {
		panic(fmt.Sprintf("sim: event for %s pushed after an event for %s", p.at, r.ring[(r.tail-1)&mask].at))
	}
	r.ring[r.tail&mask] = p
	r.tail++
}

func (r *entryRing) pop() entry {
	p := *r.first()
	r.head++
	return p
}

// grow doubles the capacity. head and tail stay valid, because each entry moves to its index under
// the new mask.
func (r *entryRing) grow() {
	ring := make([]entry, max(ringSizeMin, 2*len(r.ring)))
	for i := r.head; i < r.tail; i++ {
		ring[i&(len(ring)-1)] = r.ring[i&(len(r.ring)-1)]
	}
	r.ring = ring
}
