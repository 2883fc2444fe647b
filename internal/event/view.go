package event

import (
	"time"

	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// View is a cluster as it is now, seen from outside.
type View interface {
	// Peers appends the peers on all stores that are up, by store and region.
	Peers(all []Peer) []Peer
	// Machine says how the machine of a store is that is up. Down are the stores that are not, and for how long.
	Machine(store world.NodeID) Machine
	Down() map[world.NodeID]time.Duration
	// PDRegions are the regions that PD knows, as its leader has them. That one is 0 if it is not well.
	PDRegions() (leader world.NodeID, regions []uint64)

	// Healthy says whether no machine and no link suffers from a fault, or did a moment ago, but for links that are cut.
	// LinksHealthy says it of links alone, OnlyDisksFail of all but disks, of which some fail.
	Healthy() bool
	LinksHealthy() bool
	OnlyDisksFail() bool
	// Delivers reports whether m, sent now, can get from one node to another. It is false if a fault
	// drops or holds all such messages. Random loss and delay are reported by LinksHealthy.
	Delivers(from, to world.NodeID, m Message) bool
	// MayReadCorruption says whether who reads a region on a store may come to a block that a fault has damaged.
	MayReadCorruption(on world.NodeID, r *metapb.Region) bool

	// MayElect says whether a peer is up and would vote for another leader of its region if somebody asked.
	MayElect(region uint64, peer *metapb.Peer) bool
	// Silence is for how many election timeouts a region's leader has not heard from another peer.
	Silence(leader world.NodeID, region, peer uint64) uint64
	// Waiting is how many writes of clients wait at a store's peer of a region to be carried out.
	Waiting(on world.NodeID, region uint64) int
}

// Message describes a message between two nodes in the terms by which faults select messages.
type Message struct {
	// Region is the region that the message is about, or 0 for none.
	Region uint64
	Kind   MessageKind
	// Stream identifies the snapshot that a MessageSnapshot is a chunk of.
	Stream uint64
}

// MessageKind classifies a Message.
type MessageKind uint8

// The kinds of messages.
const (
	MessageOther    MessageKind = iota // any other message, including all responses
	MessageLog                         // log entries or the commit index
	MessageVote                        // a request for a vote
	MessageSnapshot                    // a chunk of a snapshot
)

// Machine is how the machine of a store is.
type Machine struct {
	// Up is for how long it has been up, Hearing for how long it has been neither paused nor deaf.
	Up, Hearing time.Duration
	// Healthy says that it suffers from no fault, and did not a moment ago.
	Healthy bool
	// Deaf says that the store hears nothing but its disk.
	Deaf bool
	// DiskFails says that its disk has any fault, DiskStalls and DiskLow which.
	DiskFails, DiskStalls, DiskLow bool
}

// Peer is what a store knows of one of its peers.
type Peer struct {
	Store  world.NodeID
	Region *metapb.Region
	Peer   uint64
	Leader bool
	Term   uint64
	// Applied, Last and Commit are indexes of the log, LastTerm is the term of its last entry.
	Applied, Last, Commit, LastTerm uint64
	// Truncated is the last entry that the log no longer holds.
	Truncated uint64
	// Initialised says whether the peer knows its region.
	Initialised bool
	// Merging says whether the region is frozen, to be merged into region Into. Merged are the regions that its merge
	// history names.
	Merging bool
	Into    uint64
	Merged  []uint64
	// QuorumSilence is for how many ticks a leader that is awake has not heard from a majority of its region's voters.
	QuorumSilence uint64
	// Hibernating says that the peer hibernates and gets no ticks. Leads is the store that leads the region as far as the
	// peer knows.
	Hibernating bool
	Leads       world.NodeID
	// Waiting is how many writes of clients wait here to be carried out.
	Waiting int
	// SizeCheckPending says that the peer leads a region that is still to be measured, split or merged for its size.
	SizeCheckPending bool
}
