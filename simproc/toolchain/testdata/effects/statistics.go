package main

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"runtime/pprof"
	"runtime/trace"
	"sync"
	"time"
)

// statistics returns a checksum of all that the runtime reports about itself, and of the addresses
// of all allocations so far.
func statistics() uint32 {
	var text bytes.Buffer
	for _, name := range []string{"block", "mutex", "allocs", "goroutine", "threadcreate"} {
		for format := range 3 {
			check(pprof.Lookup(name).WriteTo(&text, format))
		}
	}
	var values []metrics.Sample
	for _, d := range metrics.All() {
		values = append(values, metrics.Sample{Name: d.Name})
	}
	metrics.Read(values)
	for _, v := range values {
		if v.Value.Kind() == metrics.KindFloat64Histogram {
			fmt.Fprintln(&text, v.Value.Float64Histogram().Counts)
		} else {
			fmt.Fprintln(&text, v)
		}
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	var collections debug.GCStats
	debug.ReadGCStats(&collections)
	fmt.Fprintln(&text, memory, collections, simAddresses)
	return crc32.ChecksumIEEE(text.Bytes())
}

// contend lets goroutines wait for a few locks. Each calls prepare with its index first.
func contend(goroutines int, prepare func(index int)) {
	var locks [3]sync.Mutex
	var all sync.WaitGroup
	for i := range goroutines {
		all.Go(func() {
			prepare(i)
			for range 4 {
				locks[i%len(locks)].Lock()
				bytesSink = make([]byte, 1000)
				time.Sleep(time.Duration(i) * time.Microsecond)
				locks[i%len(locks)].Unlock()
			}
		})
	}
	all.Wait()
}

// samples fills the profiles that sample by a thread's generator and by processor ticks.
func samples() {
	simHold(true)
	before := simCheapState
	_, _, _, _ = runtime.Caller(0)
	show("drawn for symbols", simCheapState != before)

	runtime.SetBlockProfileRate(100_000)
	runtime.SetMutexProfileFraction(3)
	runtime.MemProfileRate = 10_000
	contend(60, func(int) {})
	runtime.GC()
	show("sampled", pprof.Lookup("block").Count() > 0, pprof.Lookup("mutex").Count() > 0)
	before = simCheapState
	cheaprand64()
	show("own generator", simCheapState != before)
	show("statistics", statistics())
}

// threads makes the runtime start, park and end threads: a goroutine that ends while it is locked ends
// its thread.
func threads() {
	runtime.GC()
	show("at the start", pprof.Lookup("threadcreate").Count())
	runtime.SetMutexProfileFraction(1)
	runtime.LockOSThread()
	go runtime.LockOSThread() // ends a thread while none is idle
	time.Sleep(time.Second)
	runtime.UnlockOSThread()
	for range 3 {
		contend(24, func(index int) {
			runtime.LockOSThread()
			if index%3 == 0 {
				time.Sleep(time.Microsecond)
				runtime.UnlockOSThread()
			}
		})
	}
	show("statistics", statistics())
}

// profileCPU turns the profiler off, which needs no simulation, and then on.
func profileCPU() {
	runtime.SetCPUProfileRate(0)
	time.Sleep(time.Second)
	show("running")
	check(pprof.StartCPUProfile(io.Discard))
}

func recordFlight() { check(trace.NewFlightRecorder(trace.FlightRecorderConfig{}).Start()) }

func findLeaks() { goroutineLeakGC() }
