package event

import (
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/world"
)

// RegionTopics groups the topics about region metadata.
type RegionTopics struct {
	RegionChanged        Topic[RegionChanged]
	RegionState          Topic[RegionState]
	SplitIDsRequested    Topic[SplitIDsRequested]
	Proposed             Topic[Proposed]
	Split                Topic[Split]
	MergePrepared        Topic[MergePrepared]
	MergeRolledBack      Topic[MergeRolledBack]
	MergeCommitted       Topic[MergeCommitted]
	MergeHistory         Topic[MergeHistory]
	AdminReplied         Topic[AdminReplied]
	RegionHeartbeatBuilt Topic[RegionHeartbeatBuilt]
	StoreHeartbeatBuilt  Topic[StoreHeartbeatBuilt]
	RegionReported       Topic[RegionReported]
	PDMembersLearned     Topic[PDMembersLearned]
}

// RegionChanged reports that the range, epoch or membership of a peer's region changed.
type RegionChanged struct {
	Store  world.NodeID
	Region *metapb.Region
}

// RegionState reports a peer's replicated metadata at Index.
type RegionState struct {
	Store  world.NodeID
	Region uint64
	Index  uint64
	// Changed is true if the entry at Index changed the state, and false if the state was loaded
	// from disk or from a snapshot.
	Changed bool
	// State describes the region, whether it leaves a joint configuration automatically, any merge
	// in progress, and the regions merged into it.
	State string
}

// SplitIDsRequested reports that a leader requested IDs from PD to split its region at Keys.
type SplitIDsRequested struct {
	Store  world.NodeID
	Region *metapb.Region
	Keys   [][]byte
}

// Proposed reports that a leader proposed a command that changes the region when committed.
// Membership changes are reported by ConfChangeProposed instead.
type Proposed struct {
	Store   world.NodeID
	Region  *metapb.Region
	Command *ordealpb.AdminCommand
}

// Split reports that a region was split into Parts, in key order. One part keeps the region's ID.
type Split struct {
	Store  world.NodeID
	Region *metapb.Region
	Parts  []*metapb.Region
}

// MergePrepared reports that the entry at Commit froze the region so that it can be merged into
// another.
type MergePrepared struct {
	Store  world.NodeID
	Region *metapb.Region
	Commit uint64
}

// MergeRolledBack reports that the region, which the entry at Commit had frozen, is back in
// service.
type MergeRolledBack MergePrepared

// MergeCommitted reports that the region Source was merged into Region.
type MergeCommitted struct {
	Store  world.NodeID
	Region *metapb.Region
	Source *metapb.Region
	// Commit is the index of the entry in Source's log that froze Source.
	Commit uint64
}

// MergeHistory accompanies RegionState. It lists the regions that were merged into this region or
// into one from which it was split.
type MergeHistory struct {
	Store  world.NodeID
	Region *metapb.Region
	Merged *ordealpb.Merged
}

// AdminReplied reports that the requester of a region change was sent a success response with the
// resulting region.
type AdminReplied struct{ Region *metapb.Region }

// RegionHeartbeatBuilt reports that a leader has built a heartbeat for PD. Subscribers may retain it.
type RegionHeartbeatBuilt struct {
	Store     world.NodeID
	Heartbeat *pdpb.RegionHeartbeatRequest
}

// StoreHeartbeatBuilt reports that a store has built a heartbeat for PD.
type StoreHeartbeatBuilt struct {
	Store world.NodeID
	Stats *pdpb.StoreStats
}

// RegionReported reports that PD received a region heartbeat, whether or not PD accepts it.
type RegionReported struct {
	// PD is the member that received the heartbeat.
	PD world.NodeID
	// Store is the store of the region's leader, which sent it.
	Store  world.NodeID
	Region *metapb.Region
}

// PDMembersLearned reports that a store learned a newer list of PD members. Subscribers may retain
// Members.
type PDMembersLearned struct {
	Store   world.NodeID
	Members *ordealpb.PDMembers
}
