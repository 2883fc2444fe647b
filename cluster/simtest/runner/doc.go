// Package runner connects our store to a harness.Driver, and performs its runs in worker processes.
//
// A run uses one goroutine and is the same in any process. One worker process per core is faster
// than goroutines that share a garbage collector, and a run that crashes ends only its own worker.
// A worker is the running program itself, so its main or TestMain must call Child first. Only
// planted bugs need another binary, which is built from the source tree. Driver and worker
// exchange lines of JSON.
//
// This package is outside of the simulation, so it may use clocks, goroutines and processes.
package runner
