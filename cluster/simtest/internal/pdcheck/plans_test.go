package pdcheck

import (
	"testing"
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/pd"
	"ordeal/pd/schedule"
)

func TestAdmission(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "unknown region", do: func(f *fixture) { f.startOperator(&schedule.Operator{Region: 9}) }},
		{want: "no live leader", do: func(f *fixture) {
			f.fail(1)
			f.start(schedule.KindAdmin, transfer(2))
		}},
		{want: "must be left first", do: func(f *fixture) {
			f.setRole(3, metapb.PeerRole_IncomingVoter)
			f.start(schedule.KindAdmin, add(5), remove(2))
		}},
		{want: "being demoted", do: func(f *fixture) {
			f.setRole(1, metapb.PeerRole_DemotingVoter)
			f.start(schedule.KindJointState, schedule.LeaveJoint{})
		}},
		{want: "", do: func(f *fixture) {
			f.start(schedule.KindScatter, transfer(2))
			f.start(schedule.KindAdmin, add(5), remove(3))
		}},
		{want: "disabled or paused", do: func(f *fixture) {
			f.adoptPolicy(&ordealpb.SchedulerPause{Name: "merge", Milliseconds: 1})
			f.startMerge()
		}},
		{want: "disabled or paused", do: func(f *fixture) {
			f.cfg.Schedulers = []string{"evict-leader-2"}
			f.start(schedule.KindEvictLeader, transfer(3))
		}},
		{want: "", do: func(f *fixture) { f.start("new-kind", transfer(2)) }},
		{want: "total limit", do: func(f *fixture) {
			f.cfg.Limits.LeaderTransfersMax = 1
			f.startRight(schedule.KindAdmin, transfer(2))
			f.start(schedule.KindAdmin, transfer(3))
		}},
		{want: "limit of 1 on s5", do: func(f *fixture) {
			f.cfg.Limits.OperatorsPerStoreMax = 1
			f.startRight(schedule.KindAdmin, add(5), remove(2))
			f.start(schedule.KindAdmin, add(5), remove(3))
		}},
	})
}

func TestNewPeers(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "already has a peer", do: func(f *fixture) {
			f.start(schedule.KindAdmin, schedule.AddPeer{Store: 2, PeerID: 9}, remove(3))
		}},
		{want: "s5 is not up", do: func(f *fixture) {
			f.fail(5)
			f.start(schedule.KindAdmin, add(5), remove(3))
		}},
		{want: "has only 0 B free", do: func(f *fixture) {
			f.stats[5].Capacity = 1000
			f.start(schedule.KindAdmin, add(5), remove(3))
		}},
		{want: "receives two peers", do: func(f *fixture) { f.start(schedule.KindScatter, add(5), add(5)) }},
	})
}

func TestMembership(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "too few voters", do: func(f *fixture) { f.start(schedule.KindReplica, remove(3)) }},
		{want: "too few peers", do: func(f *fixture) {
			f.setRole(3, metapb.PeerRole_Learner)
			f.start(schedule.KindReplica, remove(3))
		}},
		{want: "too many peers", do: func(f *fixture) { f.start(schedule.KindReplica, add(5)) }},
		{want: "may stay", do: func(f *fixture) { f.start(schedule.KindReplica, add(5), remove(3)) }},
		{want: "removes the leader", do: func(f *fixture) { f.start(schedule.KindAdmin, add(5), remove(1)) }},
		{want: "has no healthy quorum", do: func(f *fixture) {
			f.lag(2, 3)
			f.start(schedule.KindAdmin, add(5), remove(3))
		}},
		{want: "leaves no healthy quorum", do: func(f *fixture) {
			f.cfg.Replicas = 2
			f.fail(2)
			f.start(schedule.KindReplica, remove(3))
		}},
		{want: "has 2 of 3 peers", do: func(f *fixture) {
			f.drop(2)
			f.start(schedule.KindBalanceRegion, add(5), remove(3))
		}},
		{want: "s2:2 is not healthy", do: func(f *fixture) {
			f.lag(2)
			f.start(schedule.KindBalanceRegion, add(5), remove(3))
		}},
		{want: "", do: func(f *fixture) {
			f.lag(3)
			f.start(schedule.KindBalanceRegion, add(5), remove(3))
		}},
		{want: "reduces the isolation", do: func(f *fixture) { f.start(schedule.KindScatter, add(4), remove(3)) }},
		{want: "does not improve", do: func(f *fixture) { f.start(schedule.KindIsolation, add(5), remove(3)) }},
	})
}

func TestNewLeader(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "already leads", do: func(f *fixture) { f.start(schedule.KindAdmin, transfer(1)) }},
		{want: "store is not up", do: func(f *fixture) {
			f.fail(2)
			f.start(schedule.KindBalanceLeader, transfer(2))
		}},
		{want: "not a healthy voter", do: func(f *fixture) {
			f.lag(2)
			f.start(schedule.KindAdmin, transfer(2))
		}},
		{want: "evicts leaders", do: func(f *fixture) {
			f.rules.EvictLeaderStores = []uint64{2}
			f.start(schedule.KindBalanceLeader, transfer(2))
		}},
		{want: "evicts leaders", do: func(f *fixture) {
			f.rules.EvictLeaderStores = []uint64{2}
			f.start(schedule.KindAdmin, add(5), transfer(2), remove(1))
		}},
		{want: "", do: func(f *fixture) {
			f.rules.EvictLeaderStores = []uint64{2, 3}
			f.start(schedule.KindAdmin, add(5), transfer(2), remove(1))
		}},
	})
}

func TestSplitsAndMerges(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "too little to split", do: func(f *fixture) {
			f.start(schedule.KindSplit, schedule.SplitRegion{})
		}},
		{want: "1 keys are too little to split", do: func(f *fixture) {
			f.left.ApproximateSize = 200
			f.left.ApproximateKeys = 1
			f.start(schedule.KindSplit, schedule.SplitRegion{})
		}},
		{want: "", do: func(f *fixture) {
			f.left.ApproximateSize = 200
			f.left.ApproximateKeys = 2
			f.start(schedule.KindSplit, schedule.SplitRegion{})
		}},
		{want: "", do: func(f *fixture) { f.startMerge() }},
		{want: "does not reserve", do: func(f *fixture) { f.start(schedule.KindAdmin, schedule.MergeInto{}) }},
		{want: "target has no live leader", do: func(f *fixture) {
			f.right.Leader = peer(2)
			f.fail(2)
			f.startMerge()
		}},
		{want: "not adjacent", do: func(f *fixture) {
			f.right.Region.StartKey = []byte("n")
			f.startMerge()
		}},
		{want: "on other stores", do: func(f *fixture) {
			f.drop(3)
			f.startMerge()
		}},
		{want: "has an unhealthy peer", do: func(f *fixture) {
			f.lag(3)
			f.startMerge()
		}},
		{want: "disabled", do: func(f *fixture) {
			f.rules.MergeBytes = 0
			f.startMerge()
		}},
		{want: "size is unknown", do: func(f *fixture) {
			f.right.Region.EndKey = []byte("z")
			f.right.ApproximateSize = 0
			f.startMerge()
		}},
		{want: "too large", do: func(f *fixture) {
			f.left.ApproximateSize = 11
			f.startMerge()
		}},
		{want: "would be split again", do: func(f *fixture) {
			f.right.ApproximateSize = 99
			f.startMerge()
		}},
		{want: "may have been split", do: func(f *fixture) {
			f.rules.SplitMergeInterval = time.Second
			f.startMerge()
		}},
		{want: "keys per second", do: func(f *fixture) {
			f.rules.MergeLoadMax = 1
			f.right.KeysRead = 2
			f.startMerge()
		}},
	})
}

func TestBalance(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "only 59s without progress", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.setRole(5, metapb.PeerRole_Learner)
			f.respond(nil)
			f.now = f.now.Add(time.Hour)
			f.sendHeartbeats()
			sent := &ordealpb.PeerProgress{PeerId: 5, Phase: ordealpb.PeerProgress_SNAPSHOT, SnapshotBytes: 1}
			f.onRegionHandled(pd.RegionHandled{
				Source:    f.source(),
				Heartbeat: f.left,
				Progress:  []*ordealpb.PeerProgress{sent},
			})
			f.checkStep(f.running[0], f.regions[1], nil)
			f.now = f.now.Add(59 * time.Second)
			f.end(schedule.OutcomeExpired)
		}},
		{want: "", do: func(f *fixture) { f.start(schedule.KindBalanceLeader, transfer(2)) }},
		{want: "s1 has 1 regions of 1 B and weight 1, and s2 has 1", do: func(f *fixture) {
			f.startRight(schedule.KindBalanceLeader, transfer(2))
			f.start(schedule.KindBalanceLeader, transfer(2))
		}},
		{want: "s3 has 1 regions of 1 B and weight 1, and s5 has 1", do: func(f *fixture) {
			f.startRight(schedule.KindBalanceRegion, add(5), remove(3))
			f.start(schedule.KindBalanceRegion, add(5), remove(3))
		}},
	})
}
