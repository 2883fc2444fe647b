package event

import (
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// StoreTopics are the topics on stores and their peers.
type StoreTopics struct {
	Started             Topic[Started]
	Loaded              Topic[Loaded]
	Fenced              Topic[Fenced]
	PeerCreated         Topic[PeerCreated]
	PeerDestroyed       Topic[PeerDestroyed]
	PeerRemoved         Topic[PeerRemoved]
	Quarantined         Topic[Quarantined]
	RegistrationRefused Topic[RegistrationRefused]
	Load                Topic[Load]
	Reached             Topic[Reached]
	MessageReceived     Topic[MessageReceived]
	PDRequestSent       Topic[PDRequestSent]
}

// Started: a peer was loaded from the disk, with this applied index and hard state.
type Started struct {
	Store                       world.NodeID
	Region                      *metapb.Region
	Applied, Term, Vote, Commit uint64
}

// Loaded: the store has started, and has peers of exactly these regions, quarantined ones included, in ascending order.
type Loaded struct {
	Store   world.NodeID
	Regions []uint64
}

// Fenced: the node has lost its votes with its disk. It has nothing that counts, and takes no part in elections any more.
type Fenced struct{ Store world.NodeID }

// PeerCreated: the store has a new peer of a region, by split, by bootstrap or for a first message.
type PeerCreated struct {
	Store        world.NodeID
	Region, Peer uint64
}

// PeerDestroyed: the store's peer is gone, and its tombstone is durable.
type PeerDestroyed struct {
	Store        world.NodeID
	Region, Peer uint64
}

// PeerRemoved: the peer is about to be destroyed, since its region has no such peer as of ConfVer.
type PeerRemoved struct {
	Store           world.NodeID
	Region, ConfVer uint64
}

// Quarantined: the peer is out of service for good. The range of Region includes data that it should have taken over and
// lacks.
type Quarantined struct {
	Store  world.NodeID
	Region *metapb.Region
	Peer   uint64
	Why    string
}

// RegistrationRefused: PD does not let the store take part with its present disk. The store goes on asking.
type RegistrationRefused struct {
	Store world.NodeID
	Why   string
}

// Load is what waits in the store at the end of a turn, with the bounds.
type Load struct {
	Store world.NodeID
	// Requests and Bytes are those of clients' calls, which wait until they are answered.
	Requests, RequestsMax uint64
	Bytes, BytesMax       uint64
	// Barriers are turns that wait for the disk.
	Barriers, BarriersMax uint64
	// DiskStalled says that the store handles nothing but completed syncs.
	DiskStalled bool
	// PDCalls are calls to PD that wait for an answer.
	PDCalls, PDCallsMax uint64
	// Votes are vote requests for regions that are still to be created.
	Votes, VotesMax uint64
}

// Reached: a node has come to one of its declared states, with a region or with 0. Other is a second region that takes
// part, or 0.
type Reached struct {
	Store         world.NodeID
	State         string
	Region, Other uint64
}

// MessageReceived: the group of a peer is about to get a message that was addressed to peer To of its region.
type MessageReceived struct {
	Store            world.NodeID
	Region, Peer, To uint64
}

// PDRequestSent: the store has put a question to PD, and takes an answer with this id for the one to it.
type PDRequestSent struct {
	Store world.NodeID
	ID    uint64
}
