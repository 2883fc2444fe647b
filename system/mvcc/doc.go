// Package mvcc has the rules of transactions: snapshot isolation after Google's Percolator, with the calls of TiKV's
// clients.
//
// A client takes a start timestamp from PD and reads as of that. To commit it locks all keys that it writes (prewrite),
// takes a commit timestamp, commits one of them, the primary, and then the others. The lock of the primary decides: who
// meets a lock that a dead client has left asks its primary what became of the transaction, and ends the lock alike.
//
// # Data
//
// Keys are encoded, so that one key's records stand together and keys sort as before. With E(k) for the encoded key:
//
//	E(k) 0            the key's state (TxnKey): its lock, and its last commit
//	E(k) 1 ^commit    what was committed at a timestamp: start_ts, 8 bytes, then "p" and the value, "r" for one that has a record
//	                  of its own, or "d" for a deletion
//	E(k) 2 ^start     how a transaction ended here: when it was committed, 8 bytes, or 0 if it was rolled back
//	E(k) 3 ^start     a long value, written with the lock: a commit does not copy it
//
// Timestamps are inverted and big-endian: the newest record comes first. Borders of regions are encoded keys without more.
//
// # Evaluation
//
// Execute evaluates a command when its log entry is applied. It depends on nothing but the command and the region's data, so
// that all replicas come to the same result, and it reads single records only. Read answers reads.
package mvcc
