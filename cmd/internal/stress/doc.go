// Package stress runs a project's own Go tests in simulated time, for the command `ordeal stress`.
//
// Each run is one test with one seed, in a simulated process of its own. The seed chooses the order of the
// goroutines, short pauses and all random numbers, so a failure can be replayed exactly. Package search
// provides the search, the findings, the replay, the debugger and the answer "fixed", as for any system.
//
//   - list.go finds the tests that the patterns select, and build.go compiles their packages.
//   - execution.go performs one run, and records what has happened.
//   - verdict.go judges that record.
//   - control.go keeps a sound test from being accused of what the simulation has caused.
//   - suite.go tells the search which runs count, and prints its findings.
package stress
