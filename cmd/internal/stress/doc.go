// Package stress runs a project's own Go tests in simulated time, for the command `ordeal stress`.
//
// Most runs are one test with one seed, in a simulated process of its own. The seed chooses the order of the
// goroutines, their stalls and all random numbers, so a failure can be replayed exactly. Package search
// provides the search, the findings, the replay, the debugger and the answer "fixed", as for any system.
//
//   - list.go finds the tests that the patterns select, and build.go compiles their packages.
//   - execution.go performs one run, and record.go holds what has happened.
//   - environment.go passes the user's variables on, and needs.go gives a test what else it has with `go test`.
//   - failure.go and specs.go find the failures in that record.
//   - verdict.go judges it, except for the tests that unsupported.go excuses.
//   - delays.go finds the delay that a failure needs, and real_time.go compares it with the real machine.
//   - together.go adds runs of all tests of a package.
//   - suite.go tells the search which runs count, and prints its findings.
//
// A test that fails with every seed but passes in real time may have a race that only the
// simulation exposes, so the run in real time is usually only a note. Tests that share files run
// one at a time. A private mount would keep them parallel, but needs user namespaces, which many
// containers lack.
//
// A test has no plan, so the attempts of its case differ only in their seeds. By default, the first
// replay on another build makes that case, because a search may report dozens of failures.
package stress
