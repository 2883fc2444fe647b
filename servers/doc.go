// Package servers defines the adapter through which Ordeal tests a server whose nodes are Linux
// processes. An [Adapter] supplies the command that starts a [Node], and a [Client]. The function
// Main of package servers/command turns an adapter into a test program, which injects faults
// into each node's network, disk and clock. examples/adapter is a complete one, and
// docs/guides/go-adapters.md explains it.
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
//   - Checks and their results: [Generated], [Views], [Declared] and [known.Documenter].
//
// # Real and simulated time
//
// In real time, the nodes are ordinary processes in any language, and a seed determines the faults
// but not the outcome. The servers of a [Builder] can also run in simulated time, through package
// simproc. A seed then reproduces a run exactly. The same adapter serves both.
package servers
