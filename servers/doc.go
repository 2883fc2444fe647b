// Package servers tests other people's servers, whose nodes are Linux processes. Ordeal starts the
// nodes, injects faults into their networks, disks and clocks, and checks what clients observe.
//
// All that Ordeal knows about a server comes from an [Adapter], which supplies the command that
// starts a [Node], and a [Client]. Most users describe both in an ordeal.yaml, and need no Go code.
// An adapter in Go becomes a test program with one call:
//
//	func (myDB) Command(n *servers.Node) (*exec.Cmd, error) {
//		return exec.Command("mydb", "-listen", n.Listen(8080), "-join", n.All[0].Addr(8080)), nil
//	}
//
//	func (myDB) Dial(ctx context.Context, n *servers.Node) (servers.Client, error) {
//		return connect(ctx, n.Addr(8080))
//	}
//
//	func main() { command.Main(myDB{}) }
//
// The program has the flags of `ordeal test`, and the subcommands replay and nightly.
// examples/adapter is a complete one, and package adapters/adaptertest tests an adapter's contract.
// To add only the methods that an ordeal.yaml cannot express, embed the result of spec.Load.
//
// # Writing a client
//
// The verdict depends on the error of each write; see [workloads.KV]. When in doubt, return the
// error unchanged. An unknown outcome weakens the check a little, but a wrong [workloads.NoEffect]
// makes a correct server fail. Values are arbitrary bytes. These bugs are common in clients:
//
//   - Retrying a write. The server may apply both attempts, so turn the library's retries off.
//   - Trusting an error. A server may report a full disk after it has applied the write.
//   - Reusing a connection after a timeout. The late response would be taken for the next one.
//   - Implementing compare-and-swap with versions that restart when a key is deleted. The comparison
//     then confuses the old key with the new one.
//   - Reporting "not swapped" after a stale read. That result asserts that the key had another value
//     during the call. If that is uncertain, return NoEffect.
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
// A [Generator] only chooses and sends its operations, which Ordeal paces, records and shrinks.
// [ClientPool] and [Ledger] help to write one. A Documenter that depends on a changeable setting must
// also consider [known.Circumstances.ChangedSettings].
//
// # Real and simulated time
//
// In real time, the nodes are ordinary processes in any language, and a seed determines the faults
// but not the outcome. The servers of a [Builder] can also run in simulated time, through package
// simproc. A seed then reproduces a run exactly. The same adapter serves both. An adapter needs no
// Builder for simulated time if its own program is also the server, as in examples/adapter.
//
// # The packages below
//
// This package holds only the contract of an adapter, so that its documentation shows nothing else.
// Package command chooses real or simulated time, builds the server, and starts a search of the
// harness. Package ordealtest starts such a search from `go test`. Package adapters has the bundled
// systems, such as etcd, and its subpackage spec turns an ordeal.yaml into an adapter.
//
// The internal packages perform a run. Package setup first tests the user's client and commands,
// because a wrong client makes a correct server look broken. Package machines then runs the nodes
// and injects the faults. It also decides what an exit means: one that follows an injected disk
// error is expected, whereas one without a cause fails the run. Package shards changes and checks
// the shards, and package healthy checks the system once it is free of faults. Package assembly
// presents all of them to the harness as one system.
package servers
