// Package sync is patched so that a goroutine can be preempted before it acquires a lock. The runtime
// decides whether it is.
package sync

import _ "unsafe" // for go:linkname

// simAtLock is the constant of the same name in the overlay of package runtime.
const simAtLock = 2

//go:linkname simPreempt runtime.simPreempt
func simPreempt(point int)
