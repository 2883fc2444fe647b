// Package search performs many runs through a runs.Runner. It searches seeds, shrinks and replays
// failures, and prints the results, in the same way for every system. Package cli fills a
// [Searcher] from command-line flags.
//
// A search (search.go) performs the runs that its selector (selector.go) chooses among the seeds
// and workloads. It counts them in a [Tally], groups those that are not OK into [Findings], and
// replays the first run of each new failure to check that it is deterministic.
// [Searcher.ShrinkAndPrint] then shrinks the most important failure, and makes its case with
// package cases.
//
// There is only this one loop, so that every kind of search gets every feature. Two types
// adapt it: [Hooks] turn its runs into subtests of a Go test or continue it over many
// nights, and a [Suite] replaces its workloads with a project's own tests.
//
// A [Replayer] repeats the run that is recorded in a directory. If the traces differ, it shows the
// first difference (difference.go). If the build has changed, it tells whether the failure is fixed
// (verify.go).
package search
