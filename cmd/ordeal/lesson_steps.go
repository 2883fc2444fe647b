package main

import "ordeal/cluster/journal"

// lessonStep explains the first occurrence of an event.
type lessonStep struct {
	// file is the path of the code that causes the event, relative to the source tree.
	file string
	// function is the name of the function in file.
	function string
	// explanation is one paragraph, which is wrapped when it is printed.
	explanation string
}

// steps maps the names of events to their explanations. Other events are shown without one.
var steps = map[string]lessonStep{
	journal.SplitRequested: {
		file:     "system/store/split.go",
		function: "requestSplit",
		explanation: "The region's leader starts a split. The new region and its peers need unique IDs, " +
			"so the leader requests them from the placement driver.",
	},
	journal.SplitProposed: {
		file:     "system/store/split.go",
		function: "onSplitIDs",
		explanation: "The leader proposes the split like any write, as an entry in the region's Raft log. " +
			"All replicas will therefore split at the same key and at the same log index.",
	},
	journal.RegionChanged: {
		file:     "system/store/store.go",
		function: "setRegion",
		explanation: "Once the entry is committed, each store applies it. The epoch's version increases " +
			"with every range change, and conf_ver with every membership change, so requests with a stale " +
			"epoch are rejected.",
	},
	journal.PeerCreated: {
		file:        "system/store/store.go",
		function:    "addPeer",
		explanation: "The store creates a peer for a region that it did not host before.",
	},
	journal.Split: {
		file:     "system/store/split_apply.go",
		function: "applySplit",
		explanation: "The split is complete on this store. Both regions were written in one batch, so the " +
			"split is atomic.",
	},
	journal.Campaigned: {
		file:     "raft/group.go",
		function: "Campaign",
		explanation: "A peer starts an election in a new term. After a split, the peer on the old " +
			"leader's store campaigns immediately. Otherwise a follower campaigns after an election " +
			"timeout without contact with a leader.",
	},
	journal.Elected: {
		file:        "system/store/peer.go",
		function:    "onLeaderChange",
		explanation: "A majority has voted for this peer, which makes it the region's only leader in this term.",
	},
	journal.Reported: {
		file:     "system/store/region_heartbeat.go",
		function: "heartbeatRegion",
		explanation: "The leader sends a heartbeat, from which the placement driver learns the region's " +
			"range, epoch and peers.",
	},
	journal.TransferStarted: {
		file:     "system/store/transfer.go",
		function: "transferLeader",
		explanation: "The leader checks that the chosen follower is a voter and is not far behind. It then " +
			"stops accepting writes, sends the follower the rest of its log, and tells it to " +
			"campaign.",
	},
	journal.Command: {
		file:     "pd/region_heartbeat.go",
		function: "nextCommand",
		explanation: "The placement driver responds to a heartbeat with the operator's current step. It " +
			"repeats the command until a heartbeat shows that the step is done, so a lost message " +
			"does no harm.",
	},
	journal.Removed: {
		file:        "system/store/confchange_apply.go",
		function:    "applyConfChange",
		explanation: "The removed peer learns that it is no longer a member of the region.",
	},
	journal.MergeProposed: {
		file:     "system/store/merge.go",
		function: "prepareMerge",
		explanation: "The source region's leader proposes to freeze it. Both regions must have their " +
			"replicas on the same stores.",
	},
	journal.MergeFrozen: {
		file:     "system/store/merge.go",
		function: "applyPrepareMerge",
		explanation: "From this log entry on, the source is frozen. It serves neither reads nor writes, " +
			"so no update can be lost.",
	},
	journal.CommitProposed: {
		file:     "system/store/merge_commit.go",
		function: "proposeCommit",
		explanation: "The target region's leader proposes to absorb the source. The command carries the " +
			"entries of the source's log that some replicas may still lack.",
	},
	journal.Merged: {
		file:     "system/store/merge_commit.go",
		function: "mergeSource",
		explanation: "On each store, the target's peer takes over the source's data, which is already " +
			"local. The source region no longer exists.",
	},
	journal.PeerDestroyed: {
		file:        "system/store/peer_lifecycle.go",
		function:    "destroyPeer",
		explanation: "The peer is destroyed. A tombstone on disk prevents delayed messages from recreating it.",
	},
	journal.OperatorStarted: {
		file:     "pd/scheduling.go",
		function: "addOperator",
		explanation: "The placement driver starts an operator: a short sequence of steps that repairs or " +
			"rebalances one region.",
	},
	journal.ChangeProposed: {
		file:     "system/store/confchange_propose.go",
		function: "proposeConfChange",
		explanation: "The leader proposes a membership change. A new replica starts as a learner, which " +
			"does not vote, until it has caught up.",
	},
	journal.SnapshotApplied: {
		file:        "system/store/snapshot.go",
		function:    "restore",
		explanation: "The new replica has applied a snapshot at this index and replicates the log from there.",
	},
	journal.OperatorEnded: {
		file:        "pd/scheduling.go",
		function:    "onOperatorEnded",
		explanation: "The leader's heartbeats show that the region has reached the operator's target state.",
	},
}

// transferCampaignStep explains the campaign that a leader transfer causes.
var transferCampaignStep = lessonStep{
	file:     "raft/transfer.go",
	function: "TransferLeader",
	explanation: "The follower campaigns at once, without waiting for an election timeout. Its vote " +
		"requests are marked as part of a transfer, so the others grant them although they " +
		"have just heard from a leader.",
}

// confChangeAppliedStep explains the new descriptor after a membership change.
var confChangeAppliedStep = lessonStep{
	file:     "system/store/confchange_apply.go",
	function: "applyConfChange",
	explanation: "The change takes effect on each replica when that replica applies the committed " +
		"entry. It increases conf_ver, so commands for the earlier membership are rejected.",
}

// transferSteps is for the lesson transfer-leader.
var transferSteps = map[string]lessonStep{
	journal.Campaigned: transferCampaignStep,
	journal.Heartbeat: {
		file:     "system/store/region_heartbeat.go",
		function: "heartbeatRegion",
		explanation: "The new leader reports to the placement driver at once. Only the leader and the term " +
			"have changed: a transfer moves no data, and leaves the epoch as it is.",
	},
}

// confChangeSteps is for the lesson conf-change.
var confChangeSteps = map[string]lessonStep{
	journal.ChangeProposed: {
		file:     "system/store/confchange_propose.go",
		function: "proposeConfChange",
		explanation: "The leader proposes a membership change as an entry in the region's Raft log, and " +
			"allows only one at a time. The first removes a replica. The placement driver then restores " +
			"the count with two more: it adds a learner, which does not vote, and promotes the learner " +
			"once it has caught up.",
	},
	journal.RegionChanged: confChangeAppliedStep,
	journal.PeerCreated: {
		file:     "system/store/store.go",
		function: "addPeer",
		explanation: "The leader's first message makes the new store create an empty peer, which waits for " +
			"a snapshot.",
	},
}

// heartbeatSteps is for the lesson region-heartbeats.
var heartbeatSteps = map[string]lessonStep{
	journal.Heartbeat: {
		file:     "system/store/region_heartbeat.go",
		function: "heartbeatRegion",
		explanation: "A region's leader sends heartbeats periodically, and at once after a change. They " +
			"carry the region's range, epoch and peers, and the leader's term. The placement " +
			"driver routes clients by them, and rejects any that are older than what it knows.",
	},
	journal.OperatorStarted: {
		file:     "pd/scheduling.go",
		function: "addOperator",
		explanation: "An administrator has asked to move all leaders off the store, so the placement " +
			"driver starts an operator: a short sequence of steps for one region. It requests a " +
			"heartbeat, because it sends commands only in responses.",
	},
	journal.Campaigned: transferCampaignStep,
}

// balanceSteps is for the lesson balance-region.
var balanceSteps = map[string]lessonStep{
	journal.OperatorStarted: {
		file:     "pd/schedule/balance_region.go",
		function: "BalanceRegion",
		explanation: "The scheduler compares the weights of the stores, which follow the sizes of their " +
			"regions. It plans an operator that moves one replica from a heavy store to a light " +
			"one, but only if the two differ by at least twice the region's weight. Otherwise the " +
			"replica could move back again. Only this region's events are shown.",
	},
	journal.RegionChanged: confChangeAppliedStep,
	journal.Campaigned:    transferCampaignStep,
}
