package store

import (
	"slices"

	"ordeal/internal/coverage"
	"ordeal/internal/event"
	"ordeal/raft"
)

// state is an index into states.
type state uint8

const (
	stateMerging state = iota
	stateMergeRolledBack
	stateMergeCommitted
	stateMergeByLog
	stateMergeCarried
	stateMergeRefused
	stateMergeDeclined
	stateMergeOfQuarantined
	stateMergeMissed
	stateLeaderWhileMerging
	stateSnapshotSending
	stateSnapshotArriving
	stateSnapshotOverData
	stateSnapshotWhileMerging
	stateSnapshotAbsorbs
	stateSnapshotBlocked
	stateSnapshotNoCapacity
	stateSnapshotReplaced
	stateSnapshotDropped
	stateSnapshotRestarted
	stateSnapshotWhileSplitting
	stateSnapshotWhileChanging
	stateSplit
	stateSplitRefused
	stateChildByMessage
	stateChildSuperseded
	stateVoteBuffered
	stateVoteUsed
	stateWriteRefused
	stateWaitingOutdated
	stateReadRefused
	stateScanTruncated
	stateChangeByDeposed
	stateChangeRefused
	stateJoint
	stateJointLeftByOther
	stateLeaderRemoved
	stateSecondVoterRemovalProposed
	stateSecondVoterLeaves
	stateRemovedPeerLeads
	statePeerByMessage
	stateStalePeerNotified
	stateStalePeerByPD
	stateRemovalApplied
	stateRemovalWaits
	stateRemovalForgotten
	stateMergeWithoutLeader
	stateVoteWaits
	stateAppendAckWaits
	stateProposalsLost
	stateProposalStale
	stateBusy
	stateDiskStalled
	stateDiskLow
	stateLogTruncatedEarly
	stateHibernated
	stateWokenBySilence
	stateWokenWithoutRenewal
	stateWokenByRestart
	stateQuarantined
	stateQuarantinedLeader
	stateQuarantinedMerging
	stateQuarantineStuck
	stateQuarantineEnded
)

// States returns the coverage states that a store or its Raft groups can reach.
func States() []coverage.State { return slices.Concat(states, raft.States) }

var states = []coverage.State{
	stateMerging: {Name: "merging",
		About: "PrepareMerge froze a region that is not yet merged"},
	stateMergeRolledBack: {Name: "merge-rolled-back",
		About: "a merge was rolled back because the target had changed"},
	stateMergeCommitted: {Name: "merge-committed",
		About: "a region was merged into its neighbor"},
	stateMergeByLog: {Name: "merge-catches-up",
		About: "a lagging source peer applied the rest of its own log before the merge"},
	stateMergeCarried: {Name: "merge-carried",
		About: "a lagging source peer applied entries carried by CommitMerge"},
	stateMergeRefused: {Name: "merge-too-late",
		About: "CommitMerge had no effect because the target had changed"},
	stateMergeDeclined: {Name: "merge-declined",
		About: "a target declined a merge because one of its peers was waiting for a snapshot"},
	stateMergeOfQuarantined: {Name: "merge-of-quarantined",
		About: "a target peer could not absorb its source because the source is quarantined"},
	stateMergeMissed: {Name: "merge-unnoticed",
		About: "a peer learned from another node that its region had been merged"},
	stateLeaderWhileMerging: {Name: "elected-while-merging",
		About: "a frozen region elected a new leader"},
	stateSnapshotSending: {Name: "snapshot-sending",
		About: "a leader began to send a snapshot"},
	stateSnapshotArriving: {Name: "snapshot-arriving",
		About: "the first chunk of a snapshot was accepted"},
	stateSnapshotOverData: {Name: "snapshot-over-data",
		About: "a snapshot replaced a peer's data"},
	stateSnapshotWhileMerging: {Name: "snapshot-while-merging",
		About: "a snapshot was applied to a frozen peer or contained a frozen region"},
	stateSnapshotAbsorbs: {Name: "snapshot-over-merged",
		About: "a snapshot replaced peers whose regions were merged into its region"},
	stateSnapshotBlocked: {Name: "snapshot-blocked",
		About: "a snapshot was rejected because its range overlaps another local region"},
	stateSnapshotNoCapacity: {Name: "snapshot-no-place",
		About: "a snapshot was rejected because too many were being received"},
	stateSnapshotReplaced: {Name: "snapshot-replaced",
		About: "a newer snapshot replaced one that was being received"},
	stateSnapshotDropped: {Name: "snapshot-dropped",
		About: "a partially received snapshot was abandoned"},
	stateSnapshotRestarted: {Name: "snapshot-restarted",
		About: "a snapshot was restarted because the receiver had lost its first chunks"},
	stateSnapshotWhileSplitting: {Name: "snapshot-of-old-range",
		About: "a region split while a snapshot of its old range was being sent"},
	stateSnapshotWhileChanging: {Name: "snapshot-of-old-members",
		About: "a region's membership changed while its snapshot was being sent"},
	stateSplit: {Name: "split",
		About: "a region was split"},
	stateSplitRefused: {Name: "split-too-late",
		About: "a split had no effect because the region had changed"},
	stateChildByMessage: {Name: "child-before-split",
		About: "a split found that a message had already created the new region's peer"},
	stateChildSuperseded: {Name: "child-gone",
		About: "a split created no peer because the store has or had a newer peer of the new region"},
	stateVoteBuffered: {Name: "vote-before-split",
		About: "a vote request was buffered for a region that a pending split will create"},
	stateVoteUsed: {Name: "vote-after-split",
		About: "a new region processed a buffered vote request"},
	stateWaitingOutdated: {Name: "write-waited-too-long",
		About: "the region changed while writes waited for an entry in flight"},
	stateWriteRefused: {Name: "write-too-late",
		About: "committed writes had no effect because the region had changed"},
	stateReadRefused: {Name: "read-too-late",
		About: "a confirmed read was rejected because the region had changed"},
	stateScanTruncated: {Name: "scan-cut",
		About: "a scan response was truncated at the size limit"},
	stateChangeByDeposed: {Name: "change-by-deposed",
		About: "a leader applied a membership change that an earlier leader had proposed"},
	stateChangeRefused: {Name: "change-too-late",
		About: "a committed membership change had no effect because the region had changed"},
	stateJoint: {Name: "joint",
		About: "a region entered a joint configuration"},
	stateJointLeftByOther: {Name: "joint-left-by-other",
		About: "one leader entered a joint configuration and a different leader left it"},
	stateLeaderRemoved: {Name: "leader-removed",
		About: "a leader applied its own removal"},
	stateSecondVoterRemovalProposed: {Name: "second-voter-to-go",
		About: "a leader proposed removing one of two voters"},
	stateSecondVoterLeaves: {Name: "second-voter-leaves",
		About: "one of two voters was removed but was kept alive in case its vote was needed"},
	stateRemovedPeerLeads: {Name: "removed-peer-leads",
		About: "a removed peer was the leader and started a leader transfer"},
	statePeerByMessage: {Name: "peer-by-message",
		About: "a message created an uninitialized peer"},
	stateStalePeerNotified: {Name: "stale-peer-told",
		About: "a peer learned from another peer that it had been removed"},
	stateStalePeerByPD: {Name: "stale-peer-asked",
		About: "a peer learned from the placement driver that it had been removed"},
	stateRemovalApplied: {Name: "removal-applied",
		About: "a peer applied the removal of another peer"},
	stateRemovalWaits: {Name: "removal-waits",
		About: "a removal notification waited for the removal to become durable"},
	stateRemovalForgotten: {Name: "removal-forgotten",
		About: "a store lost power with an unsynced removal and a pending removal notification"},
	stateMergeWithoutLeader: {Name: "merge-without-leader",
		About: "a leader lost power before syncing a merge step that other peers had committed"},
	stateVoteWaits: {Name: "vote-waits",
		About: "a vote waited for a disk sync"},
	stateAppendAckWaits: {Name: "answer-waits",
		About: "an append response waited for a disk sync (recorded once per tick)"},
	stateProposalsLost: {Name: "proposals-lost",
		About: "proposals were lost in a leader change"},
	stateProposalStale: {Name: "proposal-overtaken",
		About: "an appended proposal was never committed"},
	stateBusy: {Name: "store-full",
		About: "a request was rejected because too many were pending"},
	stateDiskStalled: {Name: "disk-stalled",
		About: "a store dropped an event because its disk had stalled"},
	stateDiskLow: {Name: "disk-low",
		About: "a write was rejected because the disk was nearly full"},
	stateLogTruncatedEarly: {Name: "log-truncated-early",
		About: "a log was compacted although a follower still needed it"},
	stateHibernated: {Name: "hibernating",
		About: "a leader hibernated after all of its followers had hibernated"},
	stateWokenBySilence: {Name: "woken-by-silence",
		About: "hibernating peers woke because a store stopped sending heartbeats"},
	stateWokenWithoutRenewal: {Name: "woken-unasked",
		About: "a hibernating leader woke because no majority had renewed hibernation"},
	stateWokenByRestart: {Name: "woken-by-restart",
		About: "hibernating peers woke because a store had restarted"},
	stateQuarantined: {Name: "quarantined",
		About: "a replica was quarantined because its data is corrupt"},
	stateQuarantinedLeader: {Name: "quarantined-leader",
		About: "a leader was quarantined"},
	stateQuarantinedMerging: {Name: "quarantined-merging",
		About: "a replica of a frozen region was quarantined"},
	stateQuarantineStuck: {Name: "quarantine-stuck",
		About: "a quarantined replica's data could not be excised from a corrupt block"},
	stateQuarantineEnded: {Name: "quarantine-ended",
		About: "a quarantined replica's data was excised"},
}

// recordState publishes that a region reached a coverage state. other is a second region involved,
// such as a merge target or a split child, or 0.
func (s *Store) recordState(st state, region, other uint64) {
	s.cfg.Events.Reached.Publish(event.Reached{Store: s.id(), State: states[st].Name, Region: region, Other: other})
}

// recordPeerState calls recordState for p's region.
func (s *Store) recordPeerState(p *peer, st state) { s.recordState(st, p.region.GetId(), 0) }
