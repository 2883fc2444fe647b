// Package raft runs one Raft group on one store. It wraps go.etcd.io/raft/v3 with a durable log on
// the store's engine.
//
// A Group is a state machine without goroutines, clocks or sockets. Its owner feeds it ticks,
// messages, proposals and reads, and calls Ready at the end of each event loop iteration. Ready
// writes log entries and hard state to the owner's batch. It returns the messages that can be sent
// immediately, the messages that must wait until the batch is durable, the entries to apply and the
// confirmed reads.
//
// The library runs with AsyncStorageWrites: a slow fsync delays only the work that depends on it,
// and entries are returned for application only once they are locally durable. Elections use
// PreVote and CheckQuorum. Reads are made linearizable with ReadIndex (Ongaro's thesis, section
// 6.4), and start only after the leader has applied an entry of its own term. The library skips
// that check for a single voter, and would respond with a commit index that may be lower than one
// acknowledged by an earlier leader.
package raft
