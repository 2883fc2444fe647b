// Package simrun performs each run of a search in a simulated world of its own.
//
// The [Executor] writes the plan of a run to a directory, and starts the guest there. In the guest,
// [Guest] reads that plan, performs the run, and writes the results. Package simulated describes
// the two programs, and connects them.
package simrun
