// Package signal is patched to receive signals from the simulation's scheduler. Real kernel
// signals arrive at nondeterministic times.
package signal

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

//go:linkname simStarted runtime.simStarted
func simStarted() bool

var simOn = simStarted()

func init() {
	syscall.SimSignal = simSignal
}

// simSignal is called when the scheduler sends a signal. It reports whether the program handles the
// signal.
func simSignal(n int) bool {
	handlers.Lock()
	wanted := handlers.ref[n] > 0
	handlers.Unlock()
	if wanted {
		process(syscall.Signal(n))
	}
	return wanted
}
