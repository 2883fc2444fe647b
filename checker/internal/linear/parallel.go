package linear

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// Parallel does n pieces of work, as checker.Options.Parallel asks: each once, in any order and several at a time. Every
// goroutine that takes part calls worker once and does its pieces with what that returns.
// It is for histories of runs that are over: code that may be part of a run starts no goroutines.
func Parallel(n int, worker func() (do func(i int))) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(n, runtime.GOMAXPROCS(0)) {
		all.Go(func() {
			do := worker()
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	all.Wait()
}
