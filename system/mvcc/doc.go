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
//
// TiKV instead evaluates a command on the leader, under latches, and replicates the resulting
// writes. In between, that leader holds state that every leader change, split and merge must
// discard or transfer. Here, locks and versions are ordinary data in the region's range, and need
// no special cases. A command contains all its inputs: the caller's timestamp, and never a clock,
// determines whether a lock has expired. The price is that every replica reads before it writes.
// Locks that exist only in memory would save about 3% of the CPU time, but snapshots, hashes,
// merges and log compaction would all have to know of them.
//
// # Invalid calls
//
// No sequence of calls can break the records of a key. The following calls get an error, and change
// nothing. The last four rules apply from cluster version 4 on.
//
//   - A lock or a prewrite without a start timestamp.
//   - A commit or a resolution at a timestamp that is not after the transaction's start.
//   - A read at the isolation level RCCheckTS, which is not implemented.
//   - A commit or a resolution at a timestamp that is not after the key's last commit or, for a
//     primary key, its for_update_ts. The error is CommitTsExpired.
//   - A commit of some keys, if others in the call were committed at another timestamp.
//   - A pessimistic prewrite of a key that was committed after its for_update_ts, except under a
//     fair lock of the primary key, or one that for_update_ts_constraints names. The error is
//     WriteConflict.
//   - KvCheckTxnStatus or KvCleanup of a prewritten secondary key, even without verify_is_primary.
//     The error is PrimaryMismatch.
//
// A KvResolveLock without keys works in batches, so other batches may have taken effect if one is
// refused. Unlike in TiKV, one with keys also honors txn_infos. KvCleanup never decides an async
// commit, and reports its lock until another client or garbage collection has resolved it.
//
// A refusal must precede the commit of the primary key, because the other keys then have to follow.
// If a client defeats this with invalid timestamps, the key that cannot follow is rolled back, since
// its lock would hold back all garbage collection. TestArbitraryCalls sends calls that follow no
// protocol.
package mvcc
