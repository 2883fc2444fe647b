package checker

import "ordeal/checker/internal/linear"

// Parallel is an implementation of Options.Parallel that uses all cores. It starts goroutines, so
// simulated code must not use it.
func Parallel(n int, worker func() func(int)) { linear.Parallel(n, worker) }
