package checker

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// Parallel implements Options.Parallel. It runs the tasks 0 to n-1 once each, in any order,
// on up to GOMAXPROCS goroutines. Each goroutine calls worker once and runs its tasks with the
// returned function. Parallel must not be called during a run, since simulated code may not start
// goroutines.
func Parallel(n int, worker func() (do func(i int))) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(n, runtime.GOMAXPROCS(0)) {
		all.Go(func() {
			do := worker()
			for {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				do(i)
			}
		})
	}
	all.Wait()
}
