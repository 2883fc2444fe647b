package main

import "ordeal/cluster/journal"

// step explains the first occurrence of an event. file and function locate the code that logs it.
type step struct{ file, function, about string }

var steps = map[string]step{
	journal.AskedSplit: {
		"system/store/split.go", "askSplit",
		"The region's leader wants to split it. New regions and their peers need ids that nobody has, and " +
			"only the placement driver gives them out.",
	},
	journal.SplitProposed: {
		"system/store/split.go", "onSplitIDs",
		"With the ids it proposes the split, like any write: an entry in the region's own Raft log. From here " +
			"on all replicas will split at the same place between the same writes.",
	},
	journal.RegionChanged: {
		"system/store/store.go", "setRegion",
		"Once a majority has the entry, each store applies it by itself. The version rises with each change " +
			"of a range, conf_ver with each change of members, so that whoever knows an older region is refused.",
	},
	journal.PeerCreated: {
		"system/store/store.go", "addPeer",
		"The store has a peer of a region that it did not have before.",
	},
	journal.Split: {
		"system/store/split_apply.go", "applySplit",
		"The split is done on this store: one batch on its disk held both regions, so no crash leaves half of " +
			"it.",
	},
	journal.Campaigned: {
		"raft/group.go", "Campaign",
		"A peer asks for the votes of the others, in a new term. After a split the old leader's store does so " +
			"at once; otherwise a follower does that has heard nothing for an election timeout.",
	},
	journal.Elected: {
		"system/store/peer.go", "onLeaderChange",
		"A majority has voted for it: it leads the region in this term, and nobody else does.",
	},
	journal.Reported: {
		"system/store/pd_client.go", "heartbeatRegion",
		"The leader reports the region to the placement driver, which now knows its range, epoch and members.",
	},
	journal.MergeProposed: {
		"system/store/merge.go", "prepareMerge",
		"The leader of the source proposes to freeze it. Both regions must have their replicas on the same " +
			"stores.",
	},
	journal.MergeFrozen: {
		"system/store/merge.go", "applyPrepareMerge",
		"The source is frozen from this log entry on: it takes neither reads nor writes, so nothing can be " +
			"lost.",
	},
	journal.CommitProposed: {
		"system/store/merge_commit.go", "proposeCommit",
		"The leader of the target proposes to take the source over. The command carries the entries of the " +
			"source's log that some replica may lack.",
	},
	journal.Merged: {
		"system/store/merge_commit.go", "mergeSource",
		"On each store the target's peer takes over the source's data, which are there already. The source " +
			"has ended.",
	},
	journal.PeerDestroyed: {
		"system/store/merge_commit.go", "destroyPeer",
		"The peer has ended for good. A tombstone on the disk keeps late messages from bringing it back.",
	},
	journal.OperatorStarted: {
		"pd/member.go", "take",
		"The placement driver has found something to improve, and makes a plan of a few steps for one region.",
	},
	journal.ChangeProposed: {
		"system/store/confchange_propose.go", "proposeConfChange",
		"The leader proposes a change of members. A new replica begins as a learner, which does not vote, " +
			"until it has the data.",
	},
	journal.SnapshotApplied: {
		"system/store/snapshot.go", "restore",
		"The new replica has got all data at once, as of this index, and follows the log from there.",
	},
	journal.OperatorEnded: {
		"pd/member.go", "ended",
		"The region has the state that the plan wanted, as its leader's reports show.",
	},
}
