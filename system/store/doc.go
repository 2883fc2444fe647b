// Package store is the multi-raft store, the system under test. It is an actor that runs the Raft groups of all regions
// that have a peer here, applies what they commit to one engine, and talks to clients, other stores and the placement
// driver (PD).
//
// # One turn
//
// A turn handles all events that have arrived. Then it steps every group that has work until none has any, and collects
// the results in one batch: log entries, hard states, applied data and the apply state that belongs to them. The batch
// is committed once, followed by one durability barrier. Messages that depend on nothing new leave at once; the others
// leave when the barrier is durable. turn.go is the only place that knows this order.
//
// # Regions
//
// A region is a half-open key range with an epoch: conf_ver rises with membership, version with the range. Every
// command carries the epoch for which it was proposed, which is checked when it is proposed and again when it is
// applied. The client that waits for a command is found by the index and term of its log entry.
//
// # Life of a peer
//
// A peer is created by the bootstrap, by a split on a store that has a peer of the parent, or by the first message of a
// leader or candidate. In the last case it is uninitialised until a snapshot arrives. A peer that was removed leaves a
// tombstone, so that no late message creates it again. Peer ids only ever rise, so a higher id on the same store proves
// that the lower one was removed. If a removal leaves a single voter, the removed peer stays for a while, since its
// vote may still be needed; see leave. A peer is also destroyed when its region is merged into another one, whose peer
// on the same store absorbs its data; see merge.go.
//
// What a peer can be in the middle of has named phases: a merge (merge_state.go), hibernation (hibernate_state.go),
// quarantine (quarantine_state.go) and a snapshot (snapshot_state.go).
package store
