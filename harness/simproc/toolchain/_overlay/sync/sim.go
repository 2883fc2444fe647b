// Package sync is patched to delay a goroutine occasionally before it acquires a lock. The
// runtime chooses the delays.
package sync

import _ "unsafe" // for go:linkname

//go:linkname simPauseAtSync runtime.simPauseAtSync
func simPauseAtSync()
