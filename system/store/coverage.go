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
	stateSnapshotNoPlace
	stateSnapshotReplaced
	stateSnapshotDropped
	stateSnapshotRestarted
	stateSnapshotWhileSplitting
	stateSnapshotWhileChanging
	stateSplit
	stateSplitRefused
	stateChildByMessage
	stateChildGone
	stateVoteKept
	stateVoteUsed
	stateWriteRefused
	stateWaitingOutdated
	stateReadRefused
	stateScanCut
	stateChangeByDeposed
	stateChangeRefused
	stateJoint
	stateJointLeftByOther
	stateLeaderRemoved
	stateSecondVoterGoes
	stateSecondVoterLeaves
	stateLeaverLeads
	statePeerByMessage
	stateStalePeerGone
	stateStalePeerByPD
	stateRemovalApplied
	stateRemovalWaits
	stateRemovalForgotten
	stateMergeWithoutLeader
	stateVoteWaits
	stateAnswerWaits
	stateProposalsLost
	stateProposalStale
	stateBusy
	stateDiskStalled
	stateDiskLow
	stateLogTaken
	stateHibernated
	stateWokenBySilence
	stateWokenUnasked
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
		About: "a PrepareMerge froze a region, which is not yet merged"},
	stateMergeRolledBack: {Name: "merge-rolled-back",
		About: "a merge was rolled back, since the target had changed"},
	stateMergeCommitted: {Name: "merge-committed",
		About: "a region was merged into its neighbour"},
	stateMergeByLog: {Name: "merge-catches-up",
		About: "a source's peer that lagged applied the rest of its own log before it was merged"},
	stateMergeCarried: {Name: "merge-carried",
		About: "a source's peer that lagged applied entries that the CommitMerge carried"},
	stateMergeRefused: {Name: "merge-too-late",
		About: "a CommitMerge had no effect, since the target had changed"},
	stateMergeDeclined: {Name: "merge-declined",
		About: "a target declined a merge, since one of its own peers got no snapshot"},
	stateMergeOfQuarantined: {Name: "merge-of-quarantined",
		About: "a target's peer could not absorb its source, which is quarantined here"},
	stateMergeMissed: {Name: "merge-unnoticed",
		About: "a peer learned from others that its region had been merged"},
	stateLeaderWhileMerging: {Name: "elected-while-merging",
		About: "a frozen region elected another leader"},
	stateSnapshotSending: {Name: "snapshot-sending",
		About: "a leader began to send a snapshot"},
	stateSnapshotArriving: {Name: "snapshot-arriving",
		About: "the first chunk of a snapshot was accepted"},
	stateSnapshotOverData: {Name: "snapshot-over-data",
		About: "a snapshot replaced a peer's data"},
	stateSnapshotWhileMerging: {Name: "snapshot-while-merging",
		About: "a snapshot was applied by a frozen peer, or shows a frozen region"},
	stateSnapshotAbsorbs: {Name: "snapshot-over-merged",
		About: "a snapshot replaced peers whose regions were merged into its region"},
	stateSnapshotBlocked: {Name: "snapshot-blocked",
		About: "a snapshot was refused, since another region has a part of its range here"},
	stateSnapshotNoPlace: {Name: "snapshot-no-place",
		About: "a snapshot was refused, since too many are being received"},
	stateSnapshotReplaced: {Name: "snapshot-replaced",
		About: "a newer snapshot replaced one that was being received"},
	stateSnapshotDropped: {Name: "snapshot-dropped",
		About: "a snapshot was given up before all of it had arrived"},
	stateSnapshotRestarted: {Name: "snapshot-restarted",
		About: "a snapshot began again, since its receiver had lost the first chunks"},
	stateSnapshotWhileSplitting: {Name: "snapshot-of-old-range",
		About: "a region split while a snapshot of its old range was being sent"},
	stateSnapshotWhileChanging: {Name: "snapshot-of-old-members",
		About: "a region's members changed while a snapshot of it was being sent"},
	stateSplit: {Name: "split",
		About: "a region was split"},
	stateSplitRefused: {Name: "split-too-late",
		About: "a split had no effect, since its region had changed"},
	stateChildByMessage: {Name: "child-before-split",
		About: "a split found a peer of the new region, which a message had created"},
	stateChildGone: {Name: "child-gone",
		About: "a split created no peer, since a later one of the new region is or was here"},
	stateVoteKept: {Name: "vote-before-split",
		About: "a vote request was kept for a region that a split was still to create"},
	stateVoteUsed: {Name: "vote-after-split",
		About: "a new region got a vote request that had been kept for it"},
	stateWaitingOutdated: {Name: "write-waited-too-long",
		About: "the region changed while writes waited for an entry in flight"},
	stateWriteRefused: {Name: "write-too-late",
		About: "committed writes had no effect, since the region had changed before"},
	stateReadRefused: {Name: "read-too-late",
		About: "a confirmed read was refused, since the region had changed"},
	stateScanCut: {Name: "scan-cut",
		About: "the answer to a scan ended early, since it was as large as allowed"},
	stateChangeByDeposed: {Name: "change-by-deposed",
		About: "a leader applied a membership change that an earlier leader had proposed"},
	stateChangeRefused: {Name: "change-too-late",
		About: "a committed membership change had no effect, since the region had changed"},
	stateJoint: {Name: "joint",
		About: "a region entered a joint configuration"},
	stateJointLeftByOther: {Name: "joint-left-by-other",
		About: "one leader entered a joint configuration and another one left it"},
	stateLeaderRemoved: {Name: "leader-removed",
		About: "a leader applied its own removal"},
	stateSecondVoterGoes: {Name: "second-voter-to-go",
		About: "a leader has begun to remove the second of two voters"},
	stateSecondVoterLeaves: {Name: "second-voter-leaves",
		About: "the second of two voters was removed, and stayed while its vote may be needed"},
	stateLeaverLeads: {Name: "removed-peer-leads",
		About: "a removed peer led its region, and began to hand over"},
	statePeerByMessage: {Name: "peer-by-message",
		About: "a message created an uninitialised peer"},
	stateStalePeerGone: {Name: "stale-peer-told",
		About: "a peer was told by another one that it had been removed"},
	stateStalePeerByPD: {Name: "stale-peer-asked",
		About: "a peer learned from the placement driver that it had been removed"},
	stateRemovalApplied: {Name: "removal-applied",
		About: "a peer applied the removal of another one"},
	stateRemovalWaits: {Name: "removal-waits",
		About: "a peer is to be told of its removal, which the disk does not have yet"},
	stateRemovalForgotten: {Name: "removal-forgotten",
		About: "a store lost power that was about to tell a peer of its removal, and had not synced it"},
	stateMergeWithoutLeader: {Name: "merge-without-leader",
		About: "a leader lost power whose disk lacked a step of a merge that others had committed"},
	stateVoteWaits: {Name: "vote-waits",
		About: "a vote waits for the disk"},
	stateAnswerWaits: {Name: "answer-waits",
		About: "the answer to log entries waits for the disk (told once a tick)"},
	stateProposalsLost: {Name: "proposals-lost",
		About: "proposals got lost in a change of leader"},
	stateProposalStale: {Name: "proposal-overtaken",
		About: "a proposal in the log turned out not to have been committed"},
	stateBusy: {Name: "store-full",
		About: "a request was refused, since too many are waiting"},
	stateDiskStalled: {Name: "disk-stalled",
		About: "a store handled nothing, since its disk had stalled"},
	stateDiskLow: {Name: "disk-low",
		About: "a write was refused, since the store's disk is nearly full"},
	stateLogTaken: {Name: "log-truncated-early",
		About: "a log was compacted although a follower still needed it"},
	stateHibernated: {Name: "hibernating",
		About: "a leader began to hibernate, after all its followers"},
	stateWokenBySilence: {Name: "woken-by-silence",
		About: "hibernating peers woke up, since a store was silent"},
	stateWokenUnasked: {Name: "woken-unasked",
		About: "a hibernating leader woke up, since no majority had asked it whether to go on"},
	stateWokenByRestart: {Name: "woken-by-restart",
		About: "hibernating peers woke up, since a store had restarted"},
	stateQuarantined: {Name: "quarantined",
		About: "a replica was quarantined, since its data can't be trusted"},
	stateQuarantinedLeader: {Name: "quarantined-leader",
		About: "a leader was quarantined"},
	stateQuarantinedMerging: {Name: "quarantined-merging",
		About: "a replica of a frozen region was quarantined"},
	stateQuarantineStuck: {Name: "quarantine-stuck",
		About: "a quarantined replica's data could not be cut out of a damaged block"},
	stateQuarantineEnded: {Name: "quarantine-ended",
		About: "a quarantined replica's data were cut out"},
}

// recordState publishes that a region reached a coverage state. other is a second region involved,
// such as a merge target or a split child, or 0.
func (s *Store) recordState(st state, region, other uint64) {
	s.cfg.Events.Reached.Tell(event.Reached{Store: s.id(), State: states[st].Name, Region: region, Other: other})
}

// recordPeerState calls recordState for p's region.
func (s *Store) recordPeerState(p *peer, st state) { s.recordState(st, p.region.GetId(), 0) }
