// Package runner spreads simulated runs over worker processes and prints their results.
//
// A run uses one goroutine and is the same in any process. One worker process a core is faster than goroutines of one
// process, which share a garbage collector, and a run that panics ends only its own worker. Workers are built with
// failpoints from the source tree around the current folder. Driver and worker exchange lines of JSON.
//
// This package is outside of the simulation, so it may use clocks, goroutines and processes.
package runner
