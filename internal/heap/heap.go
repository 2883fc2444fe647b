// Package heap provides a generic binary min-heap.
//
// Items carry their keys, so comparisons are compiled inline. Unlike container/heap, the heap
// neither boxes items nor calls through an interface, which matters in the checkers' inner loops.
package heap

import "cmp"

// Item is an element of a [Heap].
type Item[K cmp.Ordered, V any] struct {
	Key K
	// Seq orders items with equal keys. The order of items that also have the same Seq is
	// deterministic, and the same as with container/heap.
	Seq   uint64
	Value V
}

func (a *Item[K, V]) less(b *Item[K, V]) bool {
	return a.Key < b.Key || (a.Key == b.Key && a.Seq < b.Seq)
}

// Heap is a min-heap ordered by Key, then by Seq. The least item is at index 0. The zero value is
// an empty heap, and a sorted slice is a valid one.
type Heap[K cmp.Ordered, V any] []Item[K, V]

// Init establishes the heap order after items were appended directly.
func (h Heap[K, V]) Init() {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.siftDown(i, h[i])
	}
}

// Push adds a value.
func (h *Heap[K, V]) Push(key K, seq uint64, value V) {
	item := Item[K, V]{Key: key, Seq: seq, Value: value}
	items := append(*h, item)
	// Move the hole at i toward the root until item fits into it.
	i := len(items) - 1
	for i > 0 {
		parent := (i - 1) / 2
		if !item.less(&items[parent]) {
			break
		}
		items[i] = items[parent]
		i = parent
	}
	items[i] = item
	*h = items
}

// Pop removes the least item and returns its value. It panics if the heap is empty.
func (h *Heap[K, V]) Pop() V {
	items := *h
	last := len(items) - 1
	smallest := items[0].Value
	*h = items[:last]
	if last > 0 {
		h.siftDown(0, items[last])
	}
	items[last] = Item[K, V]{} // allow the value to be garbage collected
	return smallest
}

// siftDown stores item in the subtree whose root i is vacant.
func (h Heap[K, V]) siftDown(i int, item Item[K, V]) {
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && h[child+1].less(&h[child]) {
			child++
		}
		if !h[child].less(&item) {
			break
		}
		h[i] = h[child]
		i = child
	}
	h[i] = item
}
