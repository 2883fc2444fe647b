// Package store implements a store: a node that holds replicas of many regions. A region is a range
// of keys with a Raft group of its own, and its replica on a store is a peer. The store runs the
// groups of all its peers, applies their entries to one storage engine, and serves clients. The
// placement driver (PD) decides where the peers are. Package system shows the whole cluster.
//
// # The event loop
//
// A [Store] is an actor. It never blocks, reads a clock or starts a goroutine, so the same code
// runs in the simulator and in production. [New] loads it from its disk. Each call of [Store.Step],
// a turn, takes the events that have arrived, and returns the effects for the caller to carry out:
//
//	s, err := store.New(cfg, env, eng)
//	...
//	var out world.Effects
//	s.Step(now, events, &out) // out now holds messages, responses, timers and syncs
//
// All regions share a turn's batch of writes, and so one sync. Messages that depend on those writes
// leave only after the sync. turn.go states the invariants, and is the file to read first.
//
// # Writes and reads
//
// A leader checks a request (request.go), packs the waiting writes of the region into one log entry
// (propose.go), and responds when it applies that entry (apply.go). A read needs no entry
// (read.go). The leader serves it under its lease or after a round of heartbeats, and a follower
// first obtains the leader's commit index. Reads are linearizable in each case. Every replica
// evaluates the commands of transactions, with package mvcc (txn.go). A restore bypasses the log,
// and has each replica ingest tables (import.go).
//
// # How regions change
//
// A region may change between the proposal of an entry and its application. Each region therefore
// has an epoch: its conf_ver increases with every change of the members, and its version with every
// change of the range. A command carries the epoch that it was proposed for, and has no effect if
// that is outdated. The changes are entries in the region's log too:
//
//   - A split is proposed with new IDs from PD (split.go), and applied by applySplit
//     (split_apply.go), which creates the new regions in one batch. No data moves. The leader
//     starts a split when the region is too large or too busy, or on request.
//   - A membership change is validated and proposed in confchange_propose.go, and applied in
//     confchange_apply.go. A new peer receives the region as a stream of chunks (snapshot.go). A
//     removed peer leaves a tombstone, so that no delayed message revives it (peer_lifecycle.go).
//   - A merge involves two groups (merge.go). The source freezes itself, and its neighbor then
//     absorbs it. The source resumes only with proof that the neighbor no longer can, so the two
//     never own the same keys. PD decides on merges.
//
// Leaders report their regions to PD, which responds with commands (region_heartbeat.go): one of
// these changes, or a transfer of the leadership (transfer.go).
//
// # Staying within bounds
//
// Every queue and batch has a limit, most of them in [Config]. At a limit, clients get ServerIsBusy
// (flow_control.go). A leader compacts its log, but retains the entries that a lagging follower can
// still use (compact.go). Idle regions hibernate, so that thousands of them cost almost nothing
// (hibernate.go). A store whose disk is nearly full refuses new data, but still serves deletes
// (space.go).
//
// # Failures that Raft does not handle
//
// Raft assumes that a disk keeps what it has synced. A store that has lost votes or entries
// therefore never rejoins under its old ID (pd_ident.go). Corrupt user data costs only one replica,
// which the store quarantines and PD replaces (quarantine.go). Replicas compare hashes to find such
// data (consistency.go). A leader with a slow disk or without PD hands over to a healthier follower
// (health.go). A region that has lost its majority permanently is replaced, on an operator's
// request, by a new region with the data of its best replica (recovery.go).
//
// # Testing
//
// A store publishes its decisions as events, which the invariants of package cluster/simtest/invariants
// check. [Store.Audit] compares the facts that it holds twice, and [Store.Twin] compares its memory
// with its disk. The scripts in testdata step small clusters through single scenarios, and are a
// good way to watch a protocol at work.
package store
