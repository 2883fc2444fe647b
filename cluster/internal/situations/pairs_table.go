package situations

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// change is a kind of change of a region.
type change string

const (
	transfer   change = "transfer"
	election   change = "election"
	addition   change = "add"
	promotion  change = "promote"
	demotion   change = "demote"
	removal    change = "remove"
	enterJoint change = "enter-joint"
	leaveJoint change = "leave-joint"
	split      change = "split"
	batchSplit change = "batch-split"
	freeze     change = "freeze"    // the region becomes the source of a merge
	mergeOut   change = "merge-out" // another region absorbs it
	mergeIn    change = "merge-in"  // it absorbs another
	rollback   change = "rollback"
	compaction change = "compaction"
)

var changes = []change{
	transfer, election, addition, promotion, demotion, removal, enterJoint, leaveJoint,
	split, batchSplit, freeze, mergeOut, mergeIn, rollback, compaction,
}

// replica is a peer of a running store, with the facts to which it is compared.
type replica struct {
	event.PeerStatus
	*history
	store world.NodeID
	// leader is the status of the latest leader, or zero if that is gone.
	leader event.PeerStatus
}

func (r *replica) isInitialized() bool { return len(r.Region.GetPeers()) > 0 }

// hasRole reports whether the replica has a role in its own descriptor.
func (r *replica) hasRole(role metapb.PeerRole) bool {
	return region.FindPeerByID(r.Region, r.Peer).GetRole() == role
}

// precedes reports whether the replica's descriptor is older than a version or than a conf_ver.
func (r *replica) precedes(version, confVer uint64) bool {
	epoch := r.Region.GetRegionEpoch()
	return r.isInitialized() && (epoch.GetVersion() < version || epoch.GetConfVer() < confVer)
}

// states defines each state.
var states = []struct {
	name  target.ReplicaState
	holds func(*replica) bool
}{
	{target.ReplicaUninitialized, func(r *replica) bool { return !r.isInitialized() }},
	{target.ReplicaLearner, func(r *replica) bool { return r.hasRole(metapb.PeerRole_Learner) }},
	{target.ReplicaPromoting, func(r *replica) bool { return r.hasRole(metapb.PeerRole_IncomingVoter) }},
	{target.ReplicaDemoting, func(r *replica) bool { return r.hasRole(metapb.PeerRole_DemotingVoter) }},
	{target.ReplicaRemoved, func(r *replica) bool { return region.FindPeerByID(r.newest, r.Peer) == nil }},
	{target.ReplicaFrozen, func(r *replica) bool { return r.Frozen }},
	{target.ReplicaMissedConf, func(r *replica) bool { return r.precedes(0, r.confAt) }},
	{target.ReplicaMissedSplit, func(r *replica) bool { return r.precedes(r.splitAt, 0) }},
	{target.ReplicaMissedMerge, func(r *replica) bool { return r.precedes(r.mergeAt, 0) }},
	{target.ReplicaLagging, func(r *replica) bool { return r.isInitialized() && r.Last+1 < r.leader.Commit }},
	{target.ReplicaOutrun, func(r *replica) bool {
		return r.isInitialized() && r.Last < min(r.truncated, r.leader.Truncated)
	}},
	{target.ReplicaSending, func(r *replica) bool { return r.Sending }},
	{target.ReplicaReceiving, func(r *replica) bool { return r.Receiving }},
	{target.ReplicaApplyHeld, func(r *replica) bool { return r.ApplyHeld }},
	{target.ReplicaHibernating, func(r *replica) bool { return r.Hibernating }},
	{target.ReplicaCandidate, func(r *replica) bool { return r.Candidate }},
	{target.ReplicaDeposed, func(r *replica) bool {
		return r.led[r.store] == r.LastTerm && r.LastTerm < r.term && r.Last > r.Commit
	}},
	{target.ReplicaNewLeader, func(r *replica) bool { return r.NewLeader }},
	{target.ReplicaTransferring, func(r *replica) bool { return r.Transferring }},
	{target.ReplicaReading, func(r *replica) bool { return r.Reading }},
	{target.ReplicaDown, nil}, // it has no status
	{target.ReplicaRestarted, func(r *replica) bool { return r.Restarted }},
	{target.ReplicaSyncing, func(r *replica) bool { return r.SlowSync }},
	{target.ReplicaDiskLow, func(r *replica) bool { return r.DiskLow }},
}

// exclusion rules out each pair of one of its states and one of its changes.
type exclusion struct {
	states  []target.ReplicaState
	changes []change
}

// exclusions lists the pairs that the store prevents, which a search therefore need not reach. The
// step pairs requests them like all others, to test the refusal. They can still occur with a replica
// that has been removed or deposed.
var exclusions = []exclusion{
	// A source freezes only if its log can bring all of its peers up to date. It then neither
	// compacts that log nor adds peers.
	{
		states: []target.ReplicaState{
			target.ReplicaUninitialized, target.ReplicaOutrun, target.ReplicaSending, target.ReplicaReceiving,
		},
		changes: []change{freeze, mergeOut, rollback},
	},
	// A target declines a merge unless all of its peers are initialized.
	{states: []target.ReplicaState{target.ReplicaUninitialized}, changes: []change{mergeIn}},
	// A leader starts no transfer while a conf change is pending, and proposes nothing during one.
	{
		states:  []target.ReplicaState{target.ReplicaTransferring},
		changes: []change{addition, promotion, demotion, removal, enterJoint, leaveJoint},
	},
	// A leader starts no transfer before it has applied an entry of its term.
	{states: []target.ReplicaState{target.ReplicaNewLeader}, changes: []change{transfer}},
}
