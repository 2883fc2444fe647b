package target

import "ordeal/world"

// ReplicaWatch is implemented by targets that can inspect their replicas. A step then waits exactly
// until a replica has reached a state, instead of guessing the time.
type ReplicaWatch interface {
	// ReplicaStates returns the unusual states of a store's replica of the region with the given ID.
	ReplicaStates(store world.NodeID, region uint64) []ReplicaState
}

// ReplicaState is an unusual state of a replica. A replica can be in several at once.
type ReplicaState string

// The states that concern a replica's own view of its region, which may be outdated.
const (
	ReplicaUninitialized ReplicaState = "uninitialized" // it awaits its first snapshot
	ReplicaLearner       ReplicaState = "learner"       // it was added as one, or demoted
	ReplicaPromoting     ReplicaState = "promoting"     // it is a new voter of a joint configuration
	ReplicaDemoting      ReplicaState = "demoting"      // it is an old voter of a joint configuration
	ReplicaRemoved       ReplicaState = "removed"       // it still exists, but is no longer a member
	ReplicaFrozen        ReplicaState = "frozen"        // it is the source of a merge
	ReplicaMissedConf    ReplicaState = "missed-conf-change"
	ReplicaMissedSplit   ReplicaState = "missed-split"
	ReplicaMissedMerge   ReplicaState = "missed-merge" // its region has absorbed another
)

// The states that concern Raft.
const (
	ReplicaLagging      ReplicaState = "lagging"        // its log lacks several committed entries
	ReplicaOutrun       ReplicaState = "needs-snapshot" // such entries have been compacted
	ReplicaSending      ReplicaState = "sending-snapshot"
	ReplicaReceiving    ReplicaState = "receiving-snapshot" // this includes the writing of its tables
	ReplicaApplyHeld    ReplicaState = "apply-held"
	ReplicaHibernating  ReplicaState = "hibernating"
	ReplicaCandidate    ReplicaState = "candidate"
	ReplicaDeposed      ReplicaState = "deposed"      // it has led an old term, and has an uncommitted tail
	ReplicaNewLeader    ReplicaState = "new-leader"   // it has applied no entry of its term
	ReplicaTransferring ReplicaState = "transferring" // it leads, and has named a successor
	ReplicaReading      ReplicaState = "pending-reads"
)

// The states that concern the replica's store.
const (
	ReplicaDown      ReplicaState = "down"
	ReplicaRestarted ReplicaState = "restarted" // it has run for less than an election timeout
	ReplicaSyncing   ReplicaState = "slow-sync" // a sync has been pending for more than a tick
	ReplicaDiskLow   ReplicaState = "disk-low"
)
