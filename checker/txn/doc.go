// Package txn checks histories of multi-operation transactions against isolation levels.
//
// A [History] is a list of transactions over lists (append, read) or registers (write, read).
// [Check] determines which of these levels it satisfies:
//
//   - strict-serializable: transactions execute serially, in an order consistent with real time.
//   - serializable: transactions execute serially, in any order.
//   - strong-snapshot-isolation: each transaction reads from a snapshot no older than its start and
//     commits later. Concurrent transactions do not write the same key.
//   - snapshot-isolation: the same, but the snapshot may be arbitrarily old.
//   - causal: a transaction that observes another observes all its writes and everything that it
//     observed. Earlier transactions of the same client count as observed.
//   - read-atomic: a transaction that observes another observes all its writes.
//   - read-committed: each read observes the final write of an earlier committed transaction.
//   - read-uncommitted: the writes of committed transactions have no cycle (G0). Reads may observe
//     aborted and intermediate writes (uncommitted.go).
//
// strong-session-serializable and strong-session-snapshot-isolation add session order to
// serializable and snapshot-isolation (Daudjee and Salem). [Level.Implies] defines the hierarchy.
//
// A failed transaction has no effect. A transaction of unknown outcome may commit atomically at any
// time after its invocation, or never. It counts as committed once a committed transaction observes
// it, and its own reads are then checked too, if their results are known.
//
// # Example
//
// Two concurrent transactions each read the key that the other appends to:
//
//	T1: read x → [], append 1 to y
//	T2: read y → [], append 2 to x
//
// T1 did not observe the append of T2, so it must precede T2. For the same reason, T2 must precede
// T1. No serial order satisfies both, so the history is not serializable. It does satisfy snapshot
// isolation, under which both transactions may read before either commits. This anomaly is write
// skew, which Elle calls G2-item.
//
// # Lists
//
// Lists are checked exactly, in linear time and memory. The longest read of a key gives the order
// of its elements, and every other read must be a prefix of it (lists.go). The writer, the readers
// and the successor of each version are therefore known. They form a dependency graph with edges
// only between adjacent versions, and with real time represented as a chain of nodes (edges.go). A
// valid order exists if and only if the graph is acyclic. Under snapshot isolation, a transaction
// has two nodes, its begin and its commit: anti-dependencies start at the begin, and other
// dependencies at the commit. Snapshot isolation also depends on the order of appends that were
// never read; only these require a search.
//
// # Registers
//
// Reads identify the writer of a value but not the version order, and finding one is NP-complete. A
// search (search.go) replays an order that satisfies the known constraints, and repairs it at each
// inconsistent read. It stops after Options.Steps, with the verdict INCONCLUSIVE. It typically
// takes about twenty steps per transaction, but thousands if hundreds of clients contend for ten
// keys. Causal consistency and weaker levels need no search (causal.go), and the version order that
// causal consistency implies shortens the other searches.
//
// If a value was written to a key twice, a read does not identify its writer. The transactions are
// then executed against a sequential model (repeats.go), which decides the history if few of them
// overlap. Otherwise the verdict is at best INCONCLUSIVE.
//
// # Anomalies
//
// Each anomaly is reported with its common name and Elle's name. A cycle is shortened and described
// edge by edge. A conflict between registers is first minimized to the transactions that it needs
// (core.go).
//
// # Sources
//
// The inference of version order from lists and the names of anomalies are from Kingsbury and
// Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations" (arXiv 2003.10554).
// The levels and their cycles are from Adya's thesis, "Weak Consistency" (MIT, 1999). The
// complexity results are from Biswas and Enea, "On the Complexity of Checking Transactional
// Consistency" (arXiv 1908.04509).
package txn
