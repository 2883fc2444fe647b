// Package ballast tunes Go's heap for programs that allocate much and keep little, as simulations and
// tests do. Without it, they spend up to half of their time on collections and page faults.
package ballast

import "runtime"

// hugeBytes is the amount of heap that uses huge pages. It exceeds the needs of a typical run.
const hugeBytes = 512 << 20

// ballast is never written, so it uses no physical memory.
var ballast []byte

// Install makes the program allocate at least the given number of bytes between collections, in huge
// pages if the kernel offers them. A high GOGC would make collections as rare, but it would multiply
// the few large heaps, whose page faults would then cost more than all collections.
func Install(bytes int) {
	ballast = make([]byte, bytes)
	runtime.KeepAlive(ballast)
	// The advice applies to the address range, which Go reuses once it has collected the slice.
	adviseHugePages(make([]byte, hugeBytes))
	runtime.GC()
}
