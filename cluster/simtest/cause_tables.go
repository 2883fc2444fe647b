package simtest

import (
	"path"
	"strings"

	"ordeal/cluster/journal"
)

// replicaStep is an event of the journal that changes a replica. In did, # stands for the region. The row
// counts only for violations whose text has seen.
type replicaStep struct{ event, seen, did, file string }

// steps has larger steps first: a snapshot or a split also changes the region.
var steps = []replicaStep{
	{journal.Started, "", "restarted and loaded region #", ""},
	{"snapshot-over-data", "", "replaced its data of region # by a snapshot", "system/store/snapshot.go:restore"},
	// The receiver had no old data to mix them with, so wrong data came from the sender.
	{journal.SnapshotApplied, "hash", "got its first data of region # in a snapshot", "system/store/snapsend.go:nextChunk"},
	{journal.SnapshotApplied, "", "applied a snapshot of region #", "system/store/snapshot.go:restore"},
	{journal.SnapshotApplied, "", "applied a snapshot", "pd/replica.go:restore"},
	{journal.Merged, "", "applied CommitMerge to region #", "system/store/merge_commit.go:applyCommitMerge"},
	{journal.MergeRolledBack, "", "applied RollbackMerge to region #", "system/store/merge.go:applyRollbackMerge"},
	{journal.MergeFrozen, "", "applied PrepareMerge to region #", "system/store/merge.go:applyPrepareMerge"},
	{journal.Split, "", "applied a split of region #", "system/store/split_apply.go:applySplit"},
	{journal.RegionChanged, "", "applied a membership change of region #", "system/store/confchange_apply.go:applyConfChange"},
	{journal.TransferStarted, "panic", "began a leader transfer of region #", ""},
}

// diskFaults are faults that take data away, by words of their text and evidence, with the function that handles each.
// A row counts only for violations whose text has seen.
var diskFaults = []struct {
	words           []string
	seen, did, file string
}{
	{[]string{"bit-rot", "did not notice it"}, "", "did not notice that a record of its WAL was damaged", "internal/engine/wal/recover.go:read"},
	{[]string{"bit-rot", ".sst"}, "snapshot", "read a damaged block for a snapshot", "system/store/snapsend.go:nextChunk"},
	{[]string{"bit-rot", ".sst"}, "hash", "took a damaged block for valid data", "system/store/integrity.go:tick"},
	{[]string{"bit-rot", ".sst"}, "", "took a damaged block for valid data", "system/store/read.go:answerRead"},
	{[]string{"wipe pd", "lost its disk"}, "", "came back with an empty disk", "pd/identity.go:identify"},
	{[]string{"wipe", "lost its disk"}, "", "came back with an empty disk", "system/store/pd_ident.go:admitted"},
	{[]string{"disk ", " full:"}, "", "went on after its full disk refused a write", "internal/engine/engine.go:Commit"},
	{[]string{"disk ", " fails:"}, "", "went on after its broken disk refused a write", "internal/engine/engine.go:Commit"},
	{[]string{"disk ", " unreadable:"}, "", "went on after its disk failed to read", "internal/engine/read.go:Get"},
	{[]string{"failed for good"}, "", "went on after its broken disk refused a write", "internal/engine/engine.go:Commit"},
}

// sharedPlaces are for two checks that fail in one run: the function that both rely on is suspect then.
var sharedPlaces = []struct{ check, also, file string }{
	{"votes not durable", "committed entry not durable on a majority", "system/store/turn.go:holdUntilDurable"},
	{"without the commit index", "two membership changes at once", "raft/confchange.go:changePending"},
}

// messagePlaces are details of messages that say more than the check does. The first row whose words all occur counts.
var messagePlaces = []struct {
	words []string
	file  string
}{
	// The part of the state in which memory and disk disagree.
	{[]string{"PD's group", "membership in memory"}, "pd/membership.go:noteMembers"},
	{[]string{"membership in memory"}, "system/store/confchange_apply.go:applyConfChange"},
	{[]string{"merge state", "in memory"}, "system/store/merge.go:applyPrepareMerge"},
	{[]string{"key range", "in memory"}, "system/store/split_apply.go:applySplit"},
	{[]string{": truncated index", "in memory"}, "system/store/compact.go:applyCompact"},
	{[]string{"limits are behind its log"}, "pd/replica.go:leads"},
	{[]string{"id limit"}, "pd/ids.go:take"},
	{[]string{"timestamp limit"}, "pd/tso.go:take"},
	{[]string{"placement policy"}, "pd/policy.go:changePolicy"},
	{[]string{"store state", "in memory"}, "pd/store_state.go:setState"},
	{[]string{"number of stores"}, "pd/stores.go:putStore"},
	{[]string{"and the member list disagree"}, "pd/member_change.go:proposeMembers"},

	// What a store finds on its disk.
	{[]string{"before it restarted", "the term went back"}, "internal/engine/engine_log.go:openTurns"},
	{[]string{"the log is damaged"}, "internal/engine/wal/recover.go:read"},
	{[]string{"which was released"}, "internal/engine/release.go:release"},
	{[]string{"are not on the disk"}, "internal/engine/release.go:release"},

	// Assertions that check what another function has promised.
	{[]string{"tocommit("}, "system/store/turn.go:holdUntilDurable"},
	{[]string{"merge <nil>, is about to be merged"}, "system/store/merge_drive.go:outcome"},
	{[]string{"must have its log up to"}, "system/store/merge.go:mergeFrom"},
	{[]string{"its group has"}, "raft/confchange.go:ApplyConfChange"},

	// Checks with several cases.
	{[]string{"that are not compacted"}, "system/store/compact.go:minNeededIndex"},
	{[]string{"destroyed the other voter"}, "system/store/confchange_apply.go:leave"},
	{[]string{"PD's leader still has the stale region"}, "pd/core/heartbeat.go:overlapped"},
	{[]string{"differ", "joint until"}, "raft/confchange.go:ApplyConfChange"},
	{[]string{"membership change", "PD's group"}, "pd/member_change.go:changeMember"},
	{[]string{"an operator is running", ": add s"}, "system/store/snapsend.go:pump"},
	{[]string{"is being merged"}, "system/store/merge_drive.go:advance"},
	{[]string{"leads and does not schedule"}, "pd/member.go:tick"},

	// Why an operator is unsafe.
	{[]string{"unsafe operator", "is not up"}, "pd/schedule/filter.go:notUp"},
	{[]string{"unsafe operator", "a full disk"}, "pd/core/store.go:LowSpace"},
	{[]string{"unsafe operator", "voters would be healthy"}, "pd/schedule/health.go:quorumHazard"},
	{[]string{"unsafe operator", "balance-"}, "pd/schedule/balance.go:movable"},
	{[]string{"stores are uneven"}, "pd/schedule/balance.go:uneven"},

	// Anomalies of transactions: conflicts between writes, then what reads see.
	{[]string{"ended twice", "committed it", "CheckTxnStatusRequest, rolled it back."}, "system/mvcc/prewrite.go:checkTxnStatus"},
	{[]string{"ended twice", "prewrote its primary key again"}, "system/mvcc/prewrite.go:checkEnded"},
	{[]string{"lost-update"}, "system/mvcc/prewrite.go:obstacle"},
	{[]string{"incompatible-order"}, "system/mvcc/prewrite.go:obstacle"},
	{[]string{"(G0"}, "system/mvcc/prewrite.go:obstacle"},
	{[]string{"(G1a"}, "system/mvcc/execute.go:commit"},
	{[]string{"(G"}, "system/mvcc/read.go:get"},
}

// components name the parts of the system by how the paths of their files begin. The first that fits counts.
var components = []struct{ begins, name string }{
	{"pd/schedule/", inOperators}, {"pd/", inPD}, {"system/store/merge", "merge"}, {"system/store/split", "split"}, {"system/store/snap", inReplicas},
	{"system/store/confch", inMembers}, {"raft/confchange", inMembers}, {"system/mvcc/", "store (transactions)"},
	{"system/kvclient/", "client"}, {"internal/engine/wal/", "engine (WAL)"},
}

// componentOf names the part of the system that a file belongs to.
func componentOf(file string) string {
	for _, c := range components {
		if strings.HasPrefix(file, c.begins) {
			return c.name
		}
	}
	return path.Dir(file)
}
