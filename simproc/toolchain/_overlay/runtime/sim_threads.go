package runtime

import "internal/runtime/atomic"

// A process has one thread, unless a goroutine that is locked to its thread blocks. The runtime then
// passes the processor to another thread, and parks or ends the old one in parallel. The outcome of
// that race decides which thread is idle, and when a new one is allocated. Threads therefore take
// turns: one that wakes or starts waits until its predecessor has finished with the runtime's state.

// simThreadRuns is 1 while a thread has the turn. The main thread has the first one.
var simThreadRuns uint32 = 1

// simThreadContinues waits until no other thread runs.
//
//go:nosplit
func simThreadContinues() {
	for simOn && !atomic.Cas(&simThreadRuns, 0, 1) {
		futexsleep(&simThreadRuns, 1, -1)
	}
}

// simThreadStops is called by a thread that is about to park or to exit.
//
//go:nosplit
func simThreadStops() {
	if simOn {
		atomic.Store(&simThreadRuns, 0)
		futexwakeup(&simThreadRuns, 1)
	}
}
