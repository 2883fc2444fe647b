package pd

import "ordeal/internal/proto/region"

// Limits on single requests and on queues.
const (
	// peersMax is the most peers a region may have; one more than the wanted number must fit while one is replaced.
	peersMax = region.PeersMax
	// allocCountMax is the most ids that one request is given.
	allocCountMax = 10_000
	// scanRegionsMax is the most regions that one scan returns, whatever its limit says, and scanBytesMax about where
	// it stops, in bytes of the answer: keys may be long. A client that wants all continues after the last one.
	scanRegionsMax, scanBytesMax = 1 << 16, 8 << 20
	// regionFlushMax is the most regions that one tick puts into the log.
	regionFlushMax = 1024
	// heldMax is the most responses that wait for the log and for a quorum. More are dropped, as by a network: the
	// clients ask again.
	heldMax = 1 << 16
)

// Of the group of members.
const (
	// membersMax is how many members there may be.
	membersMax = 7
	// changesMax is how many requests to change the members wait at a time.
	changesMax = 16
	// changeTicks is how long a request waits for a majority, in ticks: less than callers wait.
	changeTicks = electionTicks / 2
	// electionTicks is the minimum election timeout in ticks; the maximum is twice that. A leader that hears from no
	// quorum for as long steps down.
	electionTicks, heartbeatTicks = 10, 2
	// loneTicks is how many ticks pass at once for a single member: well below electionTicks, by which it detects a
	// pause of its process.
	loneTicks = 5
	// diskStallElections is for how many election timeouts a turn may wait for the disk before the member counts as
	// stalled.
	diskStallElections = 4
	// logBytesMax is how large the log may be in bytes of encoded entries; logCacheBytes is what is kept of it in
	// memory.
	logBytesMax, logCacheBytes = 8 << 20, 256 << 10
	// snapshotBytesMax is how large a snapshot for a member may be, in bytes of keys and values, before it leaves
	// regions out.
	snapshotBytesMax = 32 << 20
)
