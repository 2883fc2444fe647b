package heap_test

import (
	"fmt"

	"ordeal/internal/heap"
)

// Values are popped in key order, and the sequence number breaks ties.
func Example() {
	var h heap.Heap[int, string]
	h.Push(20, 1, "second")
	h.Push(20, 2, "third")
	h.Push(10, 3, "first")
	for len(h) > 0 {
		fmt.Println(h.Pop())
	}
	// Output:
	// first
	// second
	// third
}
