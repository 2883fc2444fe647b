// Package store implements the multi-raft store, the system under test. A store is an actor that
// runs the Raft groups of all regions with a local peer, applies their committed entries to one
// engine, and communicates with clients, other stores and the placement driver (PD).
//
// # Event loop
//
// A turn is one iteration of the store's event loop. It handles all pending events, steps the Raft
// groups until none has work, and collects the results in one batch: log entries, hard states,
// applied data and the matching apply state. The batch is committed once and followed by one
// durability barrier. Messages that do not depend on the batch are sent immediately; the others are
// sent when the barrier is durable. This ordering is implemented only in turn.go.
//
// # Regions
//
// A region is a half-open key range with an epoch: conf_ver increases with membership changes and
// version with range changes. Every command carries the epoch for which it was proposed, which is
// checked both at proposal and at application. A command is matched to its waiting client by the
// index and term of its log entry.
//
// # Peer lifecycle
//
// A peer is created by bootstrap, by a split of a local parent region, or by the first message from
// a leader or candidate. In the last case it is uninitialized until a snapshot arrives. A removed
// peer leaves a tombstone so that a delayed message cannot recreate it. Peer IDs only increase, so
// a higher ID on the same store proves that the lower one was removed. If a removal leaves a single
// voter, the removed peer lingers because its vote may still be needed; see lingerAfterRemoval. A
// peer is also destroyed when its region is merged into another, whose local peer absorbs its data;
// see merge.go.
//
// Multi-step operations are explicit state machines: merge (merge.go), hibernation
// (hibernate.go), quarantine (quarantine.go) and snapshots (snapshot.go).
package store
