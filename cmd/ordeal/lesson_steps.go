package main

import "ordeal/cluster/journal"

// step explains the first occurrence of an event. file and function locate the code that logs it.
type step struct{ file, function, explanation string }

var steps = map[string]step{
	journal.SplitRequested: {
		"system/store/split.go", "requestSplit",
		"The region's leader starts a split. The new region and its peers need unique IDs, so the leader " +
			"requests them from the placement driver.",
	},
	journal.SplitProposed: {
		"system/store/split.go", "onSplitIDs",
		"The leader proposes the split like any write, as an entry in the region's Raft log. All replicas " +
			"will therefore split at the same key and at the same log index.",
	},
	journal.RegionChanged: {
		"system/store/store.go", "setRegion",
		"Once the entry is committed, each store applies it. The epoch's version increases with every range " +
			"change, and conf_ver with every membership change, so requests with a stale epoch are rejected.",
	},
	journal.PeerCreated: {
		"system/store/store.go", "addPeer",
		"The store creates a peer for a region that it did not host before.",
	},
	journal.Split: {
		"system/store/split_apply.go", "applySplit",
		"The split is complete on this store. Both regions were written in one batch, so the split is " +
			"atomic.",
	},
	journal.Campaigned: {
		"raft/group.go", "Campaign",
		"A peer starts an election in a new term. After a split, the peer on the old leader's store campaigns " +
			"immediately. Otherwise a follower campaigns after an election timeout without contact with a leader.",
	},
	journal.Elected: {
		"system/store/peer.go", "onLeaderChange",
		"A majority has voted for this peer, which makes it the region's only leader in this term.",
	},
	journal.Reported: {
		"system/store/pd_client.go", "heartbeatRegion",
		"The leader sends a heartbeat, from which the placement driver learns the region's range, epoch and peers.",
	},
	journal.MergeProposed: {
		"system/store/merge.go", "prepareMerge",
		"The source region's leader proposes to freeze it. Both regions must have their replicas on the same " +
			"stores.",
	},
	journal.MergeFrozen: {
		"system/store/merge.go", "applyPrepareMerge",
		"From this log entry on, the source is frozen. It serves neither reads nor writes, so no update can be " +
			"lost.",
	},
	journal.CommitProposed: {
		"system/store/merge_commit.go", "proposeCommit",
		"The target region's leader proposes to absorb the source. The command carries the entries of the " +
			"source's log that some replicas may still lack.",
	},
	journal.Merged: {
		"system/store/merge_commit.go", "mergeSource",
		"On each store, the target's peer takes over the source's data, which is already local. The source " +
			"region no longer exists.",
	},
	journal.PeerDestroyed: {
		"system/store/merge_commit.go", "destroyPeer",
		"The peer is destroyed. A tombstone on disk prevents delayed messages from recreating it.",
	},
	journal.OperatorStarted: {
		"pd/member.go", "addOperator",
		"The placement driver starts an operator: a short sequence of steps that repairs or rebalances one region.",
	},
	journal.ChangeProposed: {
		"system/store/confchange_propose.go", "proposeConfChange",
		"The leader proposes a membership change. A new replica starts as a learner, which does not vote, " +
			"until it has caught up.",
	},
	journal.SnapshotApplied: {
		"system/store/snapshot.go", "restore",
		"The new replica has applied a snapshot at this index and replicates the log from there.",
	},
	journal.OperatorEnded: {
		"pd/member.go", "onOperatorEnded",
		"The leader's heartbeats show that the region has reached the operator's target state.",
	},
}
