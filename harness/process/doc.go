// Package process runs a real system as Linux processes on one machine and injects faults into each
// node's network, disk and clock. All processes and their data are cleaned up when the run ends,
// even if it is killed. The package is independent of any system: an [Adapter] supplies the command
// that starts a node, and a client. [Main] turns an adapter into a test program.
//
// # Optional interfaces
//
// An adapter states the constant facts about its system, such as the time that an election takes,
// in the [Traits] that a [Describer] returns. It enables further faults and checks by implementing
// further interfaces:
//
//   - The start of a cluster: [Helpers], [Setup] and [Ready].
//   - The command line: [Flags], [Tuner] and [Builder].
//   - Faults: [LeaderReporter], [Transfer], [Members] and [Maintenance].
//   - Sharded systems: [Shards], [Coordinator] and [CoordinatorTransfer].
//   - Checks and their results: [Generated], [Views] and [Documenter].
//
// # Real and simulated time
//
// In real time, the nodes are ordinary processes in any language, and a seed determines the faults
// but not the outcome. The servers of a [Builder] can also run in simulated time, through package
// simproc. A seed then reproduces a run exactly. The same adapter serves both.
//
// # Structure
//
// A [System] has a machine for each node (machine.go), which starts, kills and observes the node's
// process through a backend. The backend is either local (backend.go) or simulated (see
// sim_protocol.go). target.go presents the machines to package nemesis. exits.go decides whether an
// exit fails the run, and diagnose.go explains a node that does not serve.
//
// Five internal packages do the rest: build compiles Go servers, sandbox contains and cleans up the
// processes, network connects them, disk drops unsynced writes, and clock moves their wall clocks.
package process
