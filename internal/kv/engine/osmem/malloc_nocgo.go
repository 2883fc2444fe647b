//go:build !cgo

package osmem

// MapLargeAllocations does nothing, because a build without cgo has no C heap.
func MapLargeAllocations() {}

func trimCHeap() {}
