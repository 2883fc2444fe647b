// Package driver turns command-line flags into runs of package harness. It searches seeds, shrinks
// and replays failures, and prints the results, in the same way for every system.
//
// [Main] is the main function of a program that tests a system, and [Test] does the same in a Go
// test:
//
//	func main() { driver.Main(harness.Config{System: mine}) }
//
// A command that needs more control defines its system's flags, passes them to [New], sets fields
// of the [Driver], and calls [Driver.Main]. The arguments then select one of three jobs:
//
//   - A search (search.go) performs the runs that its selector (selector.go) chooses among the seeds
//     and workloads. It counts them in a [Tally], groups those that are not OK into [Findings], and
//     replays the first run of each new failure to check that it is deterministic. Go tests and
//     nightly runs are the same search with a [Series].
//   - A replay (replay.go) repeats the run that is recorded in a directory. If the traces differ,
//     it shows the first difference (difference.go).
//   - -nemesis=list prints the fault families that the system supports.
//
// A failure is then shrunk. shrink.go has the entry point, and shrink_search.go explains the order of
// the attempts.
package driver
