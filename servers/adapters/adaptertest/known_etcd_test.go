package adaptertest_test

import (
	"ordeal/harness/known"
)

const nilPointer = "runtime error: invalid memory address or nil pointer dereference"

// etcdCases returns a case for each rule in etcd's ordeal.yaml, in the same order.
func etcdCases() []ruleCase { return append(etcdCrashes(), etcdAnomalies()...) }

func etcdCrashes() []ruleCase {
	const server = "go.etcd.io/etcd/server/v3/etcdserver/"
	const exits = "n1 exited 30 times in a row, first with exit status 2, log: "
	return []ruleCase{
		{
			name:    "panic in processInternalRaftRequestOnce",
			bug:     crash(server+"v3_server.go:processInternalRaftRequestOnce", nilPointer),
			similar: crash(server+"v3_server.go:processInternalRaftRequestOnce", "send on closed channel"),
		},
		{
			name:    "panic in UpdateAttributes",
			bug:     crash(server+"api/membership/cluster.go:UpdateAttributes", "failed to update; member unknown"),
			similar: crash(server+"api/membership/cluster.go:UpdateRaftAttributes", nilPointer),
		},
		{
			name:    "panic in UpdateAttributes",
			bug:     failure(known.KindFailedStart, exits+`"panic: failed to update; member unknown"`),
			similar: failure(known.KindFailedStart, exits+`"panic: failed to recover v3 backend from snapshot"`),
		},
		{
			name:    "panic in downgradeCancel",
			bug:     crash(server+"v3_server.go:downgradeCancel", nilPointer),
			similar: crash(server+"v3_server.go:downgradeEnable", nilPointer),
		},
		{
			name:    "panic in allowedDowngradeVersion",
			bug:     crash(server+"version/downgrade.go:allowedDowngradeVersion", nilPointer),
			similar: crash(server+"version/downgrade.go:allowedDowngradeVersion", "index out of range"),
		},
		{
			name:    "a member keeps a log whose sync has failed",
			bug:     failure(known.KindNoRecovery, "walpb: crc mismatch").afterFault("disk n1 fails"),
			similar: failure(known.KindNoRecovery, "walpb: crc mismatch").afterFault("kill n1"),
		},
		{
			name:    "panic in bbolt's Bucket",
			bug:     crash("go.etcd.io/bbolt/tx.go:Bucket", nilPointer),
			similar: crash("go.etcd.io/bbolt/tx.go:CreateBucket", nilPointer),
		},
		{
			name:    "panic in IsLocalMemberLearner",
			bug:     crash(server+"api/membership/cluster.go:IsLocalMemberLearner", "failed to find local ID"),
			similar: crash(server+"api/membership/cluster.go:IsMemberExist", nilPointer),
		},
		{
			name:    "verifySnapshotIndex fails",
			bug:     crash(server+"server.go:verifySnapshotIndex", "assertion failed"),
			similar: crash(server+"server.go:verifyConsistentIndexIsLatest", "assertion failed"),
		},
		{
			name:    "verifySnapshotIndex fails",
			bug:     failure(known.KindFailedStart, exits+`"consistent_index(7) isn't equal to snapshot index (9)"`),
			similar: failure(known.KindFailedStart, exits+`"consistent_index(7) is older than the latest one (9)"`),
		},
	}
}

func etcdAnomalies() []ruleCase {
	const reverted = "a power loss reverted unsynced changes of "
	const rejected = `MemberAdd on n1 failed for 15s with "etcd: unhealthy cluster", although `
	twoHolders := failure("lock held by two clients", "c1 and c2 hold lock-0")
	unanswered := failure("call not answered", "MemberPromote on n2 keeps timing out")
	diverged := failure(known.KindDiverged, `view keys: hash is "1" on n1 but "2" on n2`)
	return []ruleCase{
		{
			name:    "a transaction with only comparisons is stale",
			bug:     failure("stale comparison", "revision 7 after revision 8"),
			similar: failure("stale response", "revision 7 after revision 8"),
		},
		{
			name:    "a revoked lease is renewed",
			bug:     failure("revoked lease renewed", "lease 3"),
			similar: failure("deleted object used", "lease 3"),
		},
		{
			name:    "a deposed leader revokes renewed leases",
			bug:     twoHolders.during("disk store(1) stalls"),
			similar: twoHolders.during("partition isolate(store(1))"),
		},
		{
			name:    "a member diverges after losing a snapshot rename",
			bug:     diverged.beforePowerLoss(reverted + "member/snap/0007.snap.db, member/snap/db"),
			similar: diverged.beforePowerLoss(reverted + "member/snap/db"),
		},
		{
			name:    "a new watch omits previous values",
			bug:     failure("missing previous value", "the event at revision 7"),
			similar: failure("wrong previous value", "the event at revision 7"),
		},
		{
			name:    "RangeStream omits or repeats keys",
			bug:     failure("wrong result of a request", `1 key for RangeStream(key:"a" limit:2 sort_target:MOD)`),
			similar: failure("wrong result of a request", `1 key for Range(key:"a" limit:2 sort_target:MOD)`),
		},
		{
			name:    "a promotion times out with a token that the leader has forgotten",
			bug:     unanswered.logging(`"failed to promote a member","error":"auth: invalid auth token"`),
			similar: unanswered.logging(`"failed to promote a member","error":"auth: user name is empty"`),
		},
		{
			name:    "a connected peer stays inactive",
			bug:     failure("valid operation failed", rejected+"all nodes were healthy"),
			similar: failure("valid operation failed", rejected+"only n2 is down"),
		},
	}
}
