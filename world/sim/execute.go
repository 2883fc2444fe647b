package sim

import (
	"reflect"
	"runtime"
	"strings"
	"sync/atomic" //tidy:sync a watchdog outside of the simulation finds turns that do not end

	"ordeal/world"
)

// Execute calls f, which is code of the node with the given ID. The world runs all such code through
// it: boots, steps, tasks and syncs. So must a check that calls a node's code itself, if the node is
// to be blamed for a panic in it. The node need not exist.
func (w *World) Execute(id world.NodeID, f func()) {
	outer := w.executing
	if outer == 0 {
		turns.Add(1)
		defer turns.Add(1) // after a panic, the process may continue with another world
	}
	w.executing = id
	f()
	w.executing = outer // not deferred, so that it outlasts a panic
}

// executeOrCrash is like Execute, and returns the crash if a failpoint or its disk stops the node.
func (w *World) executeOrCrash(n *node, f func()) (crash *world.Crash) {
	w.Execute(n.id, func() {
		defer func() {
			w.unwinding = true // remains set if crashFromPanic panics again
			crash = n.crashFromPanic(recover())
			w.unwinding = false
		}()
		f()
	})
	return crash
}

// Executing returns the node whose code is running or has panicked, or 0 if there is none.
func (w *World) Executing() world.NodeID { return w.executing }

// WasExecuting replaces Executing for a process that has died, as of a stack overflow, and has left
// only the stack of a goroutine. It reports whether that goroutine was running the code of a node.
func WasExecuting(stack string) bool {
	execute := runtime.FuncForPC(reflect.ValueOf((*World).Execute).Pointer())
	return strings.Contains(stack, execute.Name()+"(")
}

// turns counts the entries into, and the exits from, the code of nodes in all worlds of the
// process.
var turns atomic.Uint64

// Turns returns a counter that is incremented whenever the code of a node begins or ends to run in
// this process. If it stays at the same odd value, a node is stuck in a loop. Turns is safe for
// concurrent use.
func Turns() uint64 { return turns.Load() }
