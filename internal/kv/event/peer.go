package event

import (
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/version"
	"ordeal/world"
)

// StoreTopics groups the topics about stores and their peers.
type StoreTopics struct {
	Started             Topic[Started]
	Loaded              Topic[Loaded]
	Fenced              Topic[Fenced]
	PeerCreated         Topic[PeerCreated]
	PeerDestroyed       Topic[PeerDestroyed]
	PeerRemoved         Topic[PeerRemoved]
	Diverged            Topic[Diverged]
	Quarantined         Topic[Quarantined]
	KeyBroken           Topic[KeyBroken]
	RegistrationRefused Topic[RegistrationRefused]
	VersionAdopted      Topic[VersionAdopted]
	StoreRemoved        Topic[StoreRemoved]
	Suspended           Topic[Suspended]
	PlanPrepared        Topic[PlanPrepared]
	Resumed             Topic[Resumed]
	Load                Topic[Load]
	Measured            Topic[Measured]
	TimedOut            Topic[TimedOut]
	Reached             Topic[Reached]
	PDRequestSent       Topic[PDRequestSent]
	PDCallEnded         Topic[PDCallEnded]
}

// Started reports that a peer was loaded from disk with the given applied index and hard state.
type Started struct {
	Store  world.NodeID
	Region *metapb.Region
	// Applied is the index of the last applied entry.
	Applied uint64
	Term    uint64
	// Vote is the peer that this peer voted for in Term, or 0.
	Vote uint64
	// Commit is the commit index.
	Commit uint64
	// Truncated is the index of the last compacted entry.
	Truncated uint64
}

// Loaded reports that a store has started.
type Loaded struct {
	Store world.NodeID
	// Regions lists the regions of all the store's peers in ascending order, including quarantined
	// ones.
	Regions []uint64
}

// Fenced reports that a node lost its disk, and with it the record of its votes. Its state is void
// and it no longer takes part in elections.
type Fenced struct{ Store world.NodeID }

// PeerCreated reports that a store created a peer because of a split, a bootstrap or an incoming
// message.
type PeerCreated struct {
	Store  world.NodeID
	Region uint64
	// Peer is the ID of the peer.
	Peer uint64
}

// PeerDestroyed reports that a peer was destroyed and its tombstone is durable.
type PeerDestroyed PeerCreated

// PeerRemoved reports that a peer is about to be destroyed because it is not a member of its region
// as of ConfVer.
type PeerRemoved struct {
	Store   world.NodeID
	Region  uint64
	ConfVer uint64
}

// Diverged reports that a peer has committed other entries than its leader has. It is quarantined next
// or, if it is a member of PD, fenced.
type Diverged struct {
	Store  world.NodeID
	Region uint64
	Peer   uint64
	// LeaderStore is the ID of the leader's store.
	LeaderStore uint64
	Reason      string
}

// Quarantined reports that a peer is permanently out of service. Region's range includes any data
// that the peer should have taken over but lacks.
type Quarantined struct {
	Store  world.NodeID
	Region *metapb.Region
	Peer   uint64
	Reason string
}

// KeyBroken reports that the records of a transactional key are malformed or contradict each other.
type KeyBroken struct {
	Store  world.NodeID
	Region uint64
	Key    []byte
	Reason string
}

// RegistrationRefused reports that PD rejected the store with its current disk. The store keeps
// retrying.
type RegistrationRefused struct {
	Store  world.NodeID
	Reason string
}

// VersionAdopted reports that a store or a PD member has learned a higher cluster version. It is
// published before the node writes that version, or anything that depends on it.
type VersionAdopted struct {
	Store world.NodeID
	// Old is the node's previous version, or 0 if it had none.
	Old version.Version
	New version.Version
}

// StoreRemoved reports that the store has learned that it was removed as a failed store. It does no
// further work, and cannot be started again.
type StoreRemoved struct{ Store world.NodeID }

// Suspended reports that the store has suspended its replicas for an attempt to remove failed
// stores.
type Suspended struct {
	Store   world.NodeID
	Attempt uint64
}

// PlanPrepared reports that a suspended store has accepted the plan of an attempt. Subscribers may
// retain Plan.
type PlanPrepared struct {
	Store world.NodeID
	Plan  *ordealpb.RecoveryPlan
}

// Resumed reports that the attempt for which the store was suspended has ended.
type Resumed struct {
	Store   world.NodeID
	Attempt uint64
	// Plan is the plan that the store has executed, or nil if the attempt was aborted.
	Plan *ordealpb.RecoveryPlan
}

// Load reports a store's pending work at the end of an event loop iteration.
type Load struct {
	Store world.NodeID
	// Requests counts the client requests that await a response.
	Requests uint64
	// Bytes is the total size of those requests.
	Bytes uint64
	// DiskStalled is true if the store handles only sync completions.
	DiskStalled bool
	// Paced counts the peers that wait for the store's permission to wake, campaign or report.
	Paced int
}

// Reached reports that a node reached one of its coverage states.
type Reached struct {
	Store world.NodeID
	// State is the name of the coverage state.
	State string
	// Region is the region involved, or 0.
	Region uint64
	// Other is a second region involved, or 0.
	Other uint64
}

// PDCallEnded reports that a store no longer waits for a request to PD.
type PDCallEnded struct {
	Store world.NodeID
	// ID is 0 if the store was unable to send the request.
	ID uint64
	// Response is nil if the store has given up.
	Response *ordealpb.PDResponse
}

// PDRequestSent reports that a store sent a request to PD and expects a response with this ID.
type PDRequestSent struct {
	Store world.NodeID
	ID    uint64
	// Request is the request. Subscribers must not modify it.
	Request *ordealpb.PDRequest
	// Tick is the number of ticks since the store started.
	Tick uint64
}
