package event

import (
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// RegionTopics are the topics on what regions are.
type RegionTopics struct {
	RegionChanged     Topic[RegionChanged]
	RegionState       Topic[RegionState]
	SplitIDsRequested Topic[SplitIDsRequested]
	Proposed          Topic[Proposed]
	Split             Topic[Split]
	MergePrepared     Topic[MergePrepared]
	MergeRolledBack   Topic[MergeRolledBack]
	MergeCommitted    Topic[MergeCommitted]
	MergeHistory      Topic[MergeHistory]
	AdminReplied      Topic[AdminReplied]
	RegionReported    Topic[RegionReported]
	PDMembersLearned  Topic[PDMembersLearned]
}

// RegionChanged: the peer's region has a new range, epoch or membership.
type RegionChanged struct {
	Store  world.NodeID
	Region *metapb.Region
}

// RegionState is in words what a peer has as of Index beside its data: its region, whether a joint configuration is left
// automatically, the merge in progress, and the regions that were merged into it. Changed says that the entry there has
// changed it; otherwise it was loaded from the disk or a snapshot.
type RegionState struct {
	Store         world.NodeID
	Region, Index uint64
	Changed       bool
	State         string
}

// SplitIDsRequested: a leader has asked PD for the ids that a split of its region at these keys needs.
type SplitIDsRequested struct {
	Store  world.NodeID
	Region *metapb.Region
	Keys   [][]byte
}

// Proposed: a leader has given its group a command that changes the region once it is committed. ConfChangeProposed tells
// of membership changes.
type Proposed struct {
	Store   world.NodeID
	Region  *metapb.Region
	Command *ordealpb.AdminCommand
}

// Split: a region was split into parts, in order of keys. One of them keeps its id.
type Split struct {
	Store  world.NodeID
	Region *metapb.Region
	Parts  []*metapb.Region
}

// MergePrepared: the log entry at Commit has frozen the region, to become part of another one.
type MergePrepared struct {
	Store  world.NodeID
	Region *metapb.Region
	Commit uint64
}

// MergeRolledBack: the region, which the log entry at Commit had frozen, is in service again.
type MergeRolledBack struct {
	Store  world.NodeID
	Region *metapb.Region
	Commit uint64
}

// MergeCommitted: Source, frozen by its log entry at Commit, became part of Region.
type MergeCommitted struct {
	Store          world.NodeID
	Region, Source *metapb.Region
	Commit         uint64
}

// MergeHistory is told with RegionState: the regions that were merged into this one or into one that it was split from.
type MergeHistory struct {
	Store  world.NodeID
	Region *metapb.Region
	Merged *ordealpb.Merged
}

// AdminReplied: whoever has ordered a change of a region was told that it is done, and what the region is now.
type AdminReplied struct{ Region *metapb.Region }

// RegionReported: PD has got a heartbeat of a region from the store that leads it, whether or not it accepts it.
type RegionReported struct {
	PD, Store world.NodeID
	Region    *metapb.Region
}

// PDMembersLearned: a store has heard of a newer list of PD members, which may be kept.
type PDMembersLearned struct {
	Store   world.NodeID
	Members *ordealpb.PDMembers
}
