//go:build cgo

package osmem

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
static void map_from(int bytes) { mallopt(M_MMAP_THRESHOLD, bytes); mallopt(M_TRIM_THRESHOLD, bytes); }
static void trim(void) { malloc_trim(0); }
#else
static void map_from(int bytes) {}
static void trim(void) {}
#endif
*/
import "C"

// largeBytes is the size from which an allocation gets a mapping of its own.
const largeBytes = 512 << 10

// MapLargeAllocations makes the C library give each large allocation its own mapping, which uses no
// memory until it is written and is returned when it is freed. By default, glibc stops doing so
// once such an allocation has been freed, and then keeps twice its size in the arena of each
// thread.
func MapLargeAllocations() { C.map_from(largeBytes) }

func trimCHeap() { C.trim() }
