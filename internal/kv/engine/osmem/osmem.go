// Package osmem returns the free memory of the process to the operating system.
//
// A process has two heaps: Go's, and with cgo the C library's, where Pebble keeps its memtables and
// its block cache. Both retain free memory in proportion to their earlier size.
package osmem

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Release returns the free memory of both heaps. It runs the garbage collector twice, which takes
// time in proportion to the live Go heap.
func Release() {
	runtime.GC() // a sync.Pool keeps its objects for one collection
	debug.FreeOSMemory()
	trimCHeap()
}

// Retained returns the number of bytes that the Go runtime has mapped and not returned.
func Retained() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	mapped := samples[0].Value.Uint64()
	released := samples[1].Value.Uint64()
	return mapped - released
}
