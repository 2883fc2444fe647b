// Package signal gets signals from the scheduler of the simulation. Those of the kernel would come at any time.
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

// simSignal is called when the scheduler sends a signal. It says whether the program wants to know of it.
func simSignal(n int) bool {
	handlers.Lock()
	wanted := handlers.ref[n] > 0
	handlers.Unlock()
	if wanted {
		process(syscall.Signal(n))
	}
	return wanted
}
