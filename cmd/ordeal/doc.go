// Command ordeal tests distributed key-value stores. It runs clients against a cluster, injects
// faults, and checks the history that the clients have observed. It also runs and administers a
// multi-raft store of its own.
//
// # Testing a system
//
//	ordeal run -nemesis=all -seeds=20    # the built-in store, in a deterministic simulation
//	ordeal test etcd@v3.5.4              # a bundled system, as processes on this machine
//	ordeal init && ordeal test           # the server in this directory
//	ordeal nightly -for=8h               # new seeds for hours, on one or more machines
//	ordeal stress ./...                  # a project's Go tests, with many schedules of goroutines
//	ordeal check history.edn             # a history that another tool has recorded
//
// # Investigating a failure
//
// A failed run leaves a directory with its report, its history and its plan of faults.
//
//	ordeal replay out/register-7         # repeat the run, or decide whether its failure is fixed
//	ordeal story out/register-7          # list the events of the key or region that has failed
//	ordeal debug out/register-7          # stop a node in a debugger
//	ordeal serve                         # browse the reports
//
// # Using the built-in store
//
//	ordeal explain split                 # walk through an operation, with pointers to the source
//	ordeal up                            # start a cluster on this machine
//	ordeal ctl put a 1                   # query and administer a cluster
//	ordeal pd; ordeal store              # run single nodes
//
// `ordeal COMMAND -h` prints the common flags of a command, and `ordeal help COMMAND` all of them.
// The exit code is 0 for success, 1 for a violation, 2 for a usage error, and 3 if the result is
// unknown.
//
// # The code
//
// This package declares the commands, and leaves their work to others. rootCommand assembles them.
// The commands that perform runs share their flags through package harness/search/cli, and differ in
// the system: cluster/simtest/runner provides the simulated store, and servers/command any server.
// Package cluster/daemon runs the nodes of the store.
package main
