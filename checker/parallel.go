package checker

import "ordeal/checker/internal/linear"

// Parallel is an Options.Parallel that uses all cores.
func Parallel(n int, worker func() func(int)) { linear.Parallel(n, worker) }
