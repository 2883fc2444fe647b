// Package invariants checks the safety and liveness properties of a multi-raft key-value store
// while a cluster runs. For example, a region has at most one leader per term, committed entries
// never change, and the regions cover each key exactly once.
//
// The nodes publish their events to an [Observer], which records a violation as soon as it occurs.
// A client history may reveal the same bug much later, or never. [CheckLogOrder] links the two by
// comparing the log positions of responses with each other and with the stores' events.
//
// # Where each operation is checked
//
// A split is checked at four points:
//
//   - When a leader proposes it, its keys must lie inside the region (objectToSplit, in
//     precondition_propose.go).
//   - When a replica applies it, the region must get the range and the epoch that a model predicts
//     (afterSplit, in precondition_apply.go).
//   - Afterwards, the regions must have no gap and no overlap (watchKeySpace, in keyspace.go).
//   - All replicas must agree on the range of each version of a region (region.go), and must hold
//     exactly the data in that range (region_data.go).
//
// The other operations have these files:
//
//   - Elections and replication: leaders.go, log.go, hardstate.go and durable.go.
//   - Reads: lease.go, reads.go and logorder.go.
//   - Leader transfers: precondition_transfer.go and lease.go.
//   - Membership changes: precondition_members.go, confchange.go, promotion.go and tombstone.go.
//   - Merges: precondition_merge.go, merge.go and keyspace.go.
//   - Snapshots and restarts: region_data.go, batches.go and memory_diff.go.
//   - Heartbeats: reporter.go.
//   - Transactions: transactions.go, read_timestamps.go and garbage.go.
//
// To find an invariant, search for the name of its violation. The guarantee follows that name.
//
// # How an invariant works
//
// Each invariant is declared with newCheck, and registers a watch function that subscribes to the
// events that it needs; tombstone.go is a short example. Subscribers run synchronously, inside the
// turn of the node that publishes the event. They see the shared state of peers.go as it was before
// the event. Liveness invariants have no event to wait for, and subscribe to the polls of poll.go.
//
// The simulator also publishes each write to a disk, and each message that leaves a node. disks.go
// derives the durable state from the former, and messages.go compares the latter with that state.
//
// An invariant must stay true if a period, a threshold or a heuristic of the store changes. A bound
// on a duration therefore only distinguishes "late" from "never", and leaves a wide margin. Its only
// knowledge of faults is [Observer.Health].
//
// An invariant remembers a bounded history. It skips what it no longer remembers, so a bound can
// hide a violation but must not cause a false one.
//
// The package is not internal, because tests of system/store and pd run under the invariants. Those
// tests need the unexported state of their own packages, and so cannot move below cluster.
package invariants
