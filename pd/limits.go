package pd

import "ordeal/internal/kv/proto/region"

// Limits on single requests and on queues.
const (
	// peersMax is the maximum number of peers in a region. It must exceed the replica count, since
	// replacing a peer temporarily needs one more.
	peersMax = region.PeersMax
	// allocCountMax is the maximum number of IDs allocated by one request.
	allocCountMax = 10_000
	// scanRegionsMax is the maximum number of regions that one scan returns, regardless of its
	// limit. Clients continue after the last region returned.
	scanRegionsMax = 1 << 16
	// scanBytesMax is the approximate size at which a scan also stops, since keys may be long.
	scanBytesMax = 8 << 20
	// heldMax is the maximum number of responses waiting for the log or a quorum. Further responses
	// are dropped, and their clients retry.
	heldMax = 1 << 16
	// heldBytesMax is their size from which the leader drops requests for long lists, whose clients
	// also retry.
	heldBytesMax = 16 << 20
	// barrierIDBytesMax is the maximum length of the ID of a GC barrier.
	barrierIDBytesMax = 256
)

// Limits and timeouts of the Raft group.
const (
	// membersMax is the maximum number of members.
	membersMax = 7
	// changesMax is the maximum number of pending membership change requests.
	changesMax = 16
	// changeTimeoutTicks is how long a membership change waits for a majority, in ticks. It is
	// shorter than the client timeout.
	changeTimeoutTicks = electionTicks / 2
	// electionTicks is the minimum election timeout in ticks; the maximum is twice that. A leader
	// that has no contact with a quorum for that long steps down.
	electionTicks = 10
	// heartbeatTicks is the interval of the leader's Raft heartbeats.
	heartbeatTicks = 2
	// singleMemberTicks is the number of ticks per timer event if PD has a single member. It must
	// stay well below electionTicks, because a member treats a gap of electionTicks between two
	// steps as a sign that its process was paused.
	singleMemberTicks = 5
	// diskStallElections is the number of election timeouts that a write may wait for the disk
	// before the member counts as stalled.
	diskStallElections = 4
	// snapshotBytesMax is the size of keys and values, in bytes, beyond which a snapshot omits
	// regions.
	snapshotBytesMax = 32 << 20
)
