// Effects runs the probe that its argument names. Each probe prints something that depends on some edits
// of the standard library; see effects_test.go for the expected output.
package main

import (
	"fmt"
	"os"
)

// probes is keyed by edit.effect.
var probes = map[string]func(){
	"SetCPUProfileRate": profileCPU,
	"StartTrace":        recordFlight,
	"goroutineLeakGC":   findLeaks,
	"fips":              fips,
	"samples":           samples,
	"threads":           threads,
	"addresses":         addresses,
	"allocation-pauses": allocationPauses,
	"arenas":            arenas,
	"channel-order":     channelOrder,
	"clocks":            clocks,
	"end-at-exit":       func() { atEnd(func() { os.Exit(0) }) },
	"end-at-panic":      func() { atEnd(func() { panic("on purpose") }) },
	"end-at-throw":      func() { atEnd(func() { throw("on purpose") }) },
	"exec":              execute,
	"finalizers":        finalizers,
	"gc-settings":       gcSettings,
	"global-queue":      globalQueue,
	"huge-pages":        hugePages,
	"idle-descriptors":  idleDescriptors,
	"idle-locks":        idleLocks,
	"interfaces":        interfaces,
	"large-heap":        largeHeap,
	"main-thread":       mainThread,
	"mapped-files":      mappedFiles,
	"names":             names,
	"notes":             notes,
	"overlay-panic":     overlayPanic,
	"overlay-signal":    overlaySignal,
	"preemption":        preemption,
	"priorities":        priorities,
	"processors":        processors,
	"randomness":        randomness,
	"run-times":         runTimes,
	"scavenger":         scavenger,
	"select":            selects,
	"shuffle":           shuffle,
	"signals":           signals,
	"sockets":           sockets,
	"spinning":          spinning,
	"sync-pauses":       syncPauses,
	"system-calls":      systemCalls,
	"timers":            timers,
	"type-caches":       typeCaches,
	"wake-ups":          wakeUps,
	"user":              currentUser,
}

func main() { probes[os.Args[1]]() }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// atEnd prints a line from the function that must run before the process ends in the given way.
func atEnd(end func()) {
	simAtEnd(func() { println("at the end") })
	end()
}

// show prints a named result.
func show(name string, results ...any) { fmt.Println(append([]any{name + ":"}, results...)...) }
