package event

import (
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/world"
)

// View gives observers the current state of a cluster.
type View interface {
	// Peers appends the peers of all running stores to the given slice, ordered by store and
	// region.
	Peers(all []Peer) []Peer
	// ResponsiveFor returns the time for which a running store has processed messages. It is 0 while the
	// store waits for its disk, or for permission to rejoin.
	ResponsiveFor(store world.NodeID) time.Duration
	// Down returns the stores that are down and how long each has been down.
	Down() map[world.NodeID]time.Duration
	// PDRegions returns PD's leader and the regions known to it. leader is 0 if PD has none,
	// or is being rebuilt.
	PDRegions() (leader world.NodeID, regions []uint64)

	// MayReadCorruption reports whether reading a region on a store may hit a block that a fault
	// corrupted.
	MayReadCorruption(store world.NodeID, r *metapb.Region) bool

	// CanVote reports whether a peer is running and would grant its vote to another candidate.
	CanVote(region uint64, peer *metapb.Peer) bool
	// PendingWrites returns the number of client writes pending at a store's peer of a region.
	PendingWrites(store world.NodeID, region uint64) int
}

// Message holds the attributes by which faults select messages between nodes.
type Message struct {
	// Region is the region that the message belongs to, or 0.
	Region uint64
	Kind   MessageKind
	// Stream identifies the snapshot that a MessageSnapshot chunk belongs to.
	Stream uint64
}

// MessageKind classifies a Message.
type MessageKind uint8

// Message kinds.
const (
	MessageOther    MessageKind = iota // any other message, including all responses
	MessageLog                         // log entries or the commit index
	MessageVote                        // a vote request
	MessageSnapshot                    // a snapshot chunk
)

// Peer is a store's view of one of its peers.
type Peer struct {
	Store  world.NodeID
	Region *metapb.Region
	// Peer is the ID of the peer.
	Peer uint64
	// Leader is true if the peer considers itself the leader of Term.
	Leader bool
	Term   uint64
	// Applied is the index of the last applied entry.
	Applied uint64
	// Last is the index of the last entry in the log.
	Last uint64
	// Commit is the commit index.
	Commit uint64
	// LastTerm is the term of the last entry.
	LastTerm uint64
	// Truncated is the index of the last entry removed by log compaction.
	Truncated uint64
	// Initialized is true if the peer has its region's metadata.
	Initialized bool
	// Merging is true if the region is frozen to be merged into another.
	Merging bool
	// MergeTarget is the ID of that other region.
	MergeTarget uint64
	// Merged lists the regions in the region's merge history.
	Merged []uint64
	// TicksSinceQuorum is the number of ticks since a non-hibernating leader was last in contact
	// with a majority of voters.
	TicksSinceQuorum uint64
	// Hibernating is true if the peer hibernates and receives no ticks.
	Hibernating bool
	// Paced is true if the peer waits for its store's permission to wake, campaign or report.
	Paced bool
	// LeaderStore is the store that the peer considers to be the leader.
	LeaderStore world.NodeID
	// PendingWrites is the number of client writes pending at the peer.
	PendingWrites int
	// SizeCheckPending is true if the peer leads a region whose size has yet to be checked, or that
	// awaits a size-based split or merge. A hibernating leader owes no check because of new limits.
	SizeCheckPending bool
	// AwaitsFollower is true if the peer is an awake leader that cannot do without a silent follower
	// yet, because it sends that follower a snapshot or retains more than its allowance of the log.
	AwaitsFollower bool
}
