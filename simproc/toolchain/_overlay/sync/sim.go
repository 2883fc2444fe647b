// Package sync is patched to delay a goroutine occasionally before it acquires a lock. The
// runtime chooses the delays.
package sync

import _ "unsafe" // for go:linkname

// simAtLock is the constant of the same name in the overlay of package runtime.
const simAtLock = 2

//go:linkname simPauseAtSync runtime.simPauseAtSync
func simPauseAtSync(point int)
