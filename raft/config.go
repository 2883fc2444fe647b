package raft

import "go.etcd.io/raft/v3/raftpb"

// Config describes one peer of a group.
type Config struct {
	// Region is the ID of the region that the group replicates.
	Region uint64
	// Peer is this peer's ID, which is also its Raft node ID.
	Peer uint64
	// ElectionTicks is the election timeout, in calls to Tick. A leader steps down after
	// ElectionTicks without contact with a quorum. A follower campaigns after between ElectionTicks
	// and 2*ElectionTicks.
	ElectionTicks int
	// HeartbeatTicks is the interval between a leader's heartbeats, in calls to Tick.
	HeartbeatTicks int
	// Jitter returns the number of ticks in [0, ElectionTicks) to add to the election timeout in a
	// term. If nil, the library picks the timeout nondeterministically.
	Jitter func(term uint64) int
	// Nonce must differ for each incarnation of the process. It keeps read contexts unique across
	// restarts, so that a stale response cannot confirm a new read.
	Nonce uint64
	// Leases is shared by all of the owner's groups. If nil, leaders confirm each read with a round
	// of heartbeats.
	Leases *Leases
	// Conf is the membership as of Applied.
	Conf *raftpb.ConfState
	// Applied is the last entry whose effects the owner's state machine has persisted.
	Applied ID
	// Truncated is the last entry that was removed from the log, as persisted by the owner.
	Truncated ID
	// CacheBytes is the approximate size of durable, applied entries to keep in memory. The cache
	// is released after an election timeout without appends.
	CacheBytes uint64
	// Bounds holds the group's limits. The zero value means DefaultBounds.
	Bounds Bounds
	// Snapshot returns the state machine's data as of the applied index, or nil if none can be
	// built now.
	Snapshot func() []byte
	// Reached, if not nil, is called with the name of each of States that the peer reaches.
	Reached func(state string)
	// Accepted, if not nil, is called with each proposal that the group accepts.
	Accepted func(e *Entry)
	// Diverged, if not nil, is called if a leader's log contradicts a committed entry. The owner must
	// then stop using the group. Without it, the group does not compare entries.
	Diverged func(leader uint64, evidence error)
	// SyncsBeforeApply makes a follower hold back committed entries until the entries that have arrived
	// with them are durable. The leader waits for that sync, and nobody for the application.
	SyncsBeforeApply bool
	// HoldsApply, if not nil, is called with the number of committed entries that are ready to be
	// applied. Ready does not return them while it returns true. It is meant for fault injection.
	HoldsApply func(entries int) bool
}

// messageBytesMax is the upper limit of Bounds.MessageBytes, which the transport must be able to
// carry.
const messageBytesMax = 4 << 20

// Bounds holds the configurable limits of a group.
type Bounds struct {
	// MessageBytes limits the size of the entries in one append message. A single entry may exceed
	// it.
	MessageBytes uint64
	// ApplyBytes limits the size of the entries returned by Ready but not yet applied. A single
	// entry may exceed it.
	ApplyBytes uint64
	// InflightBytes limits the size of the unacknowledged entries sent to one follower.
	InflightBytes uint64
	// UncommittedBytes limits the size of the uncommitted proposals.
	UncommittedBytes uint64
	// InflightMessages limits the number of unacknowledged append messages per follower.
	InflightMessages int
	// WaitingReads limits the number of reads that await confirmation.
	WaitingReads int
}

// DefaultBounds returns the default limits.
func DefaultBounds() Bounds {
	return Bounds{
		MessageBytes:     256 << 10,
		ApplyBytes:       1 << 20,
		InflightBytes:    4 << 20,
		UncommittedBytes: 8 << 20,
		InflightMessages: 128,
		WaitingReads:     4096,
	}
}

// Valid reports whether all limits are positive and MessageBytes is at most InflightBytes and
// 4 MiB.
func (b Bounds) Valid() bool {
	sizesPositive := min(b.MessageBytes, b.ApplyBytes, b.UncommittedBytes) > 0
	countsPositive := min(b.InflightMessages, b.WaitingReads) > 0
	messageFits := b.MessageBytes <= min(b.InflightBytes, messageBytesMax)
	return sizesPositive && countsPositive && messageFits
}
