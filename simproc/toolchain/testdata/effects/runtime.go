package main

import "unsafe"

// These functions belong to the runtime or to its overlay.

//go:linkname nanotime runtime.nanotime
func nanotime() int64

//go:linkname throw runtime.throw
func throw(message string)

//go:linkname anyPollWaiters runtime.netpollAnyWaiters
func anyPollWaiters() bool

//go:linkname isSignalIgnored os/signal.signal_ignored
func isSignalIgnored(signal uint32) bool

//go:linkname sortKey runtime.(*hchan).sortkey
func sortKey(channel unsafe.Pointer) uintptr

//go:linkname simAtEnd runtime.simAtEnd
func simAtEnd(f func())

//go:linkname simAtStore runtime.simAtStore
func simAtStore(f func(address uintptr) bool)

//go:linkname simHold runtime.simHold
func simHold(held bool)

//go:linkname simNoteCount runtime.simNoteCount
var simNoteCount int

//go:linkname simFlushNotes runtime.simFlushNotes
func simFlushNotes()

// kernel calls the real kernel, as C code does.
func kernel(trap, a1, a2, a3, a4 uintptr) int

//go:linkname epollFD runtime.epfd
var epollFD int32

//go:linkname simPolled runtime.simPolled
var simPolled []struct {
	simulated  bool
	descriptor unsafe.Pointer
}

//go:linkname systemstack runtime.systemstack
func systemstack(f func())

//go:linkname simRandomBytes syscall.simRandomBytes
func simRandomBytes(p unsafe.Pointer, n int) uintptr

//go:linkname simPolicy runtime.simPolicy
var simPolicy struct{ priorityOdds, stallOdds, timerOdds, stallMax uint64 }

//go:linkname simAddresses runtime.simAddresses
var simAddresses uint64

//go:linkname simCheapState runtime.simCheapState
var simCheapState uint64

//go:linkname cheaprand64 runtime.cheaprand64
func cheaprand64() int64

//go:linkname cputicks runtime.cputicks
func cputicks() int64

//go:linkname wallClock time.now
func wallClock() (sec int64, nsec int32, mono int64)

//go:linkname goroutineLeakGC runtime/pprof.runtime_goroutineLeakGC
func goroutineLeakGC()
