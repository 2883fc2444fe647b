package store

import (
	"slices"

	"ordeal/internal/kv/coverage"
	"ordeal/internal/kv/event"
	"ordeal/raft"
)

// States returns the states of a store or its Raft groups that faults can wait for.
func States() []coverage.State { return slices.Concat(states, raft.States) }

// states lists the store's own coverage states, which the variables below declare.
var states coverage.Table

var (
	stateMerging = states.Declare("merging",
		"PrepareMerge froze a region that is not yet merged")
	stateMergeRolledBack = states.Declare("merge-rolled-back",
		"a merge was rolled back because the target had changed")
	stateMergeCommitted = states.Declare("merge-committed",
		"a region was merged into its neighbor")
	stateMergeCatchingUp = states.Declare("merge-catching-up",
		"a lagging source peer applied the rest of its own log before the merge")
	stateMergeDeclined = states.Declare("merge-declined",
		"a target declined a merge because one of its peers was waiting for a snapshot")
	stateElectedWhileMerging = states.Declare("elected-while-merging",
		"a frozen region elected a new leader")
	stateSnapshotSending = states.Declare("snapshot-sending",
		"a leader began to send a snapshot")
	stateSnapshotReceiving = states.Declare("snapshot-receiving",
		"the first chunk of a snapshot was accepted")
	stateSnapshotOverData = states.Declare("snapshot-over-data",
		"a snapshot replaced a peer's data")
	stateSnapshotOfOldRange = states.Declare("snapshot-of-old-range",
		"a region split while a snapshot of its old range was being sent")
	stateSplit = states.Declare("split",
		"a region was split")
	stateSplitByLoad = states.Declare("split-by-load",
		"a leader began to split a region that had most of its store's load")
	stateChildBeforeSplit = states.Declare("child-before-split",
		"a split found that a message had already created the new region's peer")
	stateVoteBeforeSplit = states.Declare("vote-before-split",
		"a vote request was buffered for a region that a pending split will create")
	stateConfChangeInherited = states.Declare("conf-change-inherited",
		"a leader applied a membership change that an earlier leader had proposed")
	stateJoint = states.Declare("joint",
		"a region entered a joint configuration")
	stateLeaderRemoved = states.Declare("leader-removed",
		"a leader applied its own removal")
	stateSecondVoterRemoving = states.Declare("second-voter-removing",
		"a leader proposed removing one of two voters")
	stateSecondVoterRemoved = states.Declare("second-voter-removed",
		"one of two voters was removed but was kept alive in case its vote was needed")
	statePeerByMessage = states.Declare("peer-by-message",
		"a message created an uninitialized peer")
	stateRemovalApplied = states.Declare("removal-applied",
		"a peer applied the removal of another peer")
	stateRemovalUnsynced = states.Declare("removal-unsynced",
		"a removal notification waited for the removal to become durable")
	stateVoteUnsynced = states.Declare("vote-unsynced",
		"a vote waited for a disk sync")
	stateResponseUnsynced = states.Declare("response-unsynced",
		"an append response waited for a disk sync (recorded once per tick)")
	stateLogTruncatedEarly = states.Declare("log-truncated-early",
		"a log was compacted although a follower still needed it")
	stateHandedOverForSlowDisk = states.Declare("handed-over-for-slow-disk",
		"a leader began to hand over to a follower whose disk is much faster")
	stateHandedOverWithoutPD = states.Declare("handed-over-without-pd",
		"a leader that cannot reach PD began to hand over to a healthier follower")
	stateHibernating = states.Declare("hibernating",
		"a leader hibernated after its followers had hibernated")
	stateHibernatingWithMajority = states.Declare("hibernating-with-majority",
		"a leader hibernated without a follower whose store was silent")
	statePaced = states.Declare("paced",
		"a peer had to wait for its turn to wake, campaign or report")
	stateWokenByStoreTimeout = states.Declare("woken-by-store-timeout",
		"hibernating peers woke because a store stopped sending heartbeats")
	stateWokenByRestart = states.Declare("woken-by-restart",
		"hibernating peers woke because a store had restarted")
	stateQuarantined = states.Declare("quarantined",
		"a replica was quarantined because its data is corrupt")
	stateQuarantineEnded = states.Declare("quarantine-ended",
		"a quarantined replica's data was excised")
)

// recordState publishes that a region reached a coverage state. other is a second region involved,
// such as a merge target or a split child, or 0.
func (s *Store) recordState(st coverage.State, region, other uint64) {
	event.Publish(&s.cfg.Events.Reached, event.Reached{Store: s.id(), State: st.Name, Region: region, Other: other})
}

// recordPeerState calls recordState for p's region.
func (s *Store) recordPeerState(p *peer, st coverage.State) { s.recordState(st, p.region.GetId(), 0) }
