// Package mvcc implements Percolator-style transactions with snapshot isolation, using the request
// types of TiKV's clients.
//
// A client obtains a start timestamp from PD and reads at that timestamp. To commit, it locks all
// the keys it writes (prewrite), obtains a commit timestamp, commits the primary key, and then
// commits the others. The primary determines the outcome: a client that encounters a lock left by a
// failed client checks the status of the primary and resolves the lock accordingly.
//
// With async commit, a transaction is committed once all of its keys are locked. Each lock holds a
// lower bound, chosen by its store, and the highest bound is the commit timestamp. With one-phase
// commit, a single prewrite commits all keys. A store may decline both, and the client then
// continues with two phases.
//
// # Data layout
//
// Keys use an order-preserving encoding that keeps the records of a key adjacent. With E(k) as the
// encoded key:
//
//	E(k) 0          key state (TxnKey): the lock and the last commit
//	E(k) 1 ^start   committed version: commit_ts (8 bytes), then "P" and the value,
//	                "R" if the value is stored separately, or "D" for a deletion
//	E(k) 1 ^commit  the same with start_ts, and with "p", "r" or "d"
//	E(k) 2 ^start   transaction outcome: commit timestamp (8 bytes), 0 if rolled back
//	E(k) 3 ^start   long value, written at prewrite so that commit need not copy it
//
// A usual commit leaves two records: the state, and a version of the first form, which also records
// the outcome. The second form needs a separate outcome. It is used if the key was committed after
// the transaction's start, and always before cluster version 3; see [Layout].
//
// Timestamps are inverted and big-endian, so the newest record sorts first. Region boundaries are
// encoded keys with no suffix.
//
// # Evaluation
//
// Execute evaluates a command when its log entry is applied. The result depends only on the command
// and the region's data, so all replicas agree. Execute uses only point reads. DeleteRange
// evaluates a range deletion, which needs a scan. Read serves read-only requests.
package mvcc
