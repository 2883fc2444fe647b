// Package workloads implements the clients of a test. They send requests to a system while faults
// are injected, and record a history in which package checker can see the system's bugs.
//
// # The workloads
//
// Each [Workload] is designed to expose one class of bugs. These use keys:
//
//   - register reads, writes and swaps a few hot keys. It finds stale reads and lost writes.
//   - scan reads ranges across the boundaries of regions, where splits and merges lose keys.
//   - churn keeps creating keys, so that regions grow and split by themselves.
//   - batch writes groups of keys at once, and finds reads that see only a part of a group.
//   - append, set and counter update objects whose values reveal a write that was applied twice.
//   - txn runs transactions on lists, from which a checker infers their dependencies.
//
// Other workloads test other services: queue, stream, watch, lock, election and revisions. Two test
// client libraries: pipeline and concurrent. docs/reference/workloads.md describes all of them.
//
// TestNemesis runs workloads against the built-in store:
//
//	go test ./workloads -nemesis=all -workload=register
//
// # Clients
//
// A workload is blocking code, which runs once for each client with a [Ctx] of its own. It takes
// its time from a world.Proc, so the same code runs in a simulation and against real servers.
//
// To test another system, implement [KV] for it. Further interfaces, such as [Ranges] and
// [Transactions], enable further workloads; see [Supported]. A client must never claim more than it
// knows. Unless it marks an error with [NoEffect], the history records that the write may or may
// not have happened.
//
// # Histories that can be checked
//
// Checking linearizability is NP-complete, and a write with an unknown outcome can explain many
// wrong results. The workloads of registers therefore follow five rules:
//
//   - No value is written twice, so each read identifies its write.
//   - Most deletes are conditional, because an indeterminate unconditional delete can explain any
//     later absence.
//   - Failed conditional writes are recorded with the value that they observed.
//   - A hot key is retired and replaced after a few hundred operations, because checking time grows
//     superlinearly with the history of one key.
//   - Retired keys are read occasionally, and by [FinalReads] after the faults, to detect deleted
//     or old values that reappear.
//
// # Requests go where the bugs are
//
// A wrong state often lasts for milliseconds, on one node and in one region, so random requests
// rarely meet it. An [Attention] sends the clients to the keys and nodes of each split, merge or
// transfer, and [Transitions] does the same for the elections of a single Raft group. A [Burst]
// saves the time of the requests that are far from any fault.
//
// # Scripts
//
// A [Transcript] records the calls of a run. [Play] repeats any subset of them as a [Script], which
// is how the shrinker reduces a failure to a few requests.
package workloads
