// Package runner connects Ordeal's store to a search.Searcher and executes its runs in worker
// processes.
//
// A run uses one goroutine and behaves identically in any process. One worker process per core is
// faster than goroutines that share a garbage collector, and a run that crashes takes down only its
// own worker. A worker is the current binary, so its main or TestMain must call [Child] first. Only
// planted bugs and coverage need another binary, which is built from the source tree. The searcher
// and the workers exchange lines of JSON.
//
// [NewCommand] returns the command `ordeal run`, and [GoTests] performs its searches in Go tests.
//
// This package is outside the simulation, so it may use clocks, goroutines and processes.
package runner
