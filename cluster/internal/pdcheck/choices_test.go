package pdcheck

import (
	"testing"
	"time"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/pd/schedule"
)

// addRegion reports a further region on the given stores, the first of which leads it.
func (f *fixture) addRegion(id uint64, start, end string, stores ...uint64) {
	r := newRegion(id, start, end)
	r.Region.Peers = nil
	for _, store := range stores {
		r.Region.Peers = append(r.Region.Peers, peer(store))
	}
	r.Leader = peer(stores[0])
	f.right.Region.EndKey = []byte("n")
	f.sendHeartbeats()
	f.sendHeartbeat(r)
}

func TestChoices(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "its priority is", do: func(f *fixture) {
			f.drop(3)
			steps := []schedule.Step{add(5)}
			f.startOperator(&schedule.Operator{Region: 1, Kind: schedule.KindReplica, Priority: 1, Steps: steps})
		}},
		{want: "s5 has more space or less data", do: func(f *fixture) {
			f.drop(3)
			f.start(schedule.KindReplica, add(3))
		}},
		{want: "would isolate the peers better", do: func(f *fixture) {
			f.cfg.Replicas = 5
			f.setRole(4, metapb.PeerRole_Voter)
			f.setRole(5, metapb.PeerRole_Voter)
			f.respond(nil)
			o := f.planMove(schedule.KindIsolation, f.regions[1], []uint64{2}, []uint64{6})
			f.verify(Operator, f.betterTarget(o), "operator %s", o)
		}},
		{want: "a leader that could stay", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), transfer(2), remove(3))
		}},
		{want: "s3 would be a better leader", do: func(f *fixture) {
			f.right.Leader = peer(2)
			f.start(schedule.KindAdmin, add(5), transfer(2), remove(1))
		}},
		{want: "removing the peer on s1 would help more", do: func(f *fixture) {
			f.setRole(5, metapb.PeerRole_Voter)
			f.start(schedule.KindReplica, remove(5))
		}},
		{want: "discards the learner", do: func(f *fixture) {
			f.setRole(5, metapb.PeerRole_Learner)
			f.start(schedule.KindReplica, remove(5))
		}},
		{want: "not worth resuming", do: func(f *fixture) {
			f.setRole(5, metapb.PeerRole_Learner)
			f.left.DownPeers = []*pdpb.PeerStats{{Peer: peer(5)}}
			f.start(schedule.KindReplica, add(5))
		}},
		{want: "is smaller", do: func(f *fixture) {
			f.left.ApproximateSize = 2
			f.addRegion(3, "n", "", 1, 2, 3)
			steps := []schedule.Step{schedule.MergeInto{Target: f.left.Region}}
			merge := &schedule.Operator{Region: 2, OtherRegions: []uint64{1}, Kind: schedule.KindMerge, Steps: steps}
			f.startOperator(merge)
		}},
		{want: "more urgent repair", do: func(f *fixture) {
			f.patrolsAll = true
			f.drop(3)
			f.startRight(schedule.KindBalanceRegion, add(5), remove(2))
		}},
	})
}

func TestSchedulerPreconditions(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "disabled or paused", do: func(f *fixture) {
			f.adoptPolicy(&ordealpb.SchedulerPause{Name: "merge", Milliseconds: 1})
			f.startMerge()
		}},
		{want: "less than 30% of its space", do: func(f *fixture) {
			f.stats[5].Capacity, f.stats[5].Available = 1000, 250
			f.start(schedule.KindBalanceRegion, add(5), remove(3))
		}},
		{want: "will not be once", do: func(f *fixture) {
			f.stats[3].Capacity, f.stats[3].UsedSize, f.stats[3].Available = 1000, 900, 100
			f.startRight(schedule.KindLowSpace, add(5), remove(3))
			f.start(schedule.KindLowSpace, add(6), remove(3))
		}},
		{want: "is granted leaders", do: func(f *fixture) {
			f.cfg.Schedulers = []string{"balance-leader", "grant-leader-1"}
			f.start(schedule.KindBalanceLeader, transfer(2))
		}},
		{want: "is full", do: func(f *fixture) {
			f.stats[2].Capacity = 1000
			f.start(schedule.KindBalanceLeader, transfer(2))
		}},
		{want: "takes part in another move", do: func(f *fixture) {
			f.rules.HotBytes = 100
			f.left.BytesWritten, f.right.BytesWritten = 100, 100
			f.startRight(schedule.KindAdmin, add(6), transfer(3), remove(1))
			f.start(schedule.KindHotRegion, add(5), remove(3))
		}},
		{want: "lighter s6 is only busy", do: func(f *fixture) {
			f.rules.LocationLabels = nil
			f.addRegion(3, "n", "", 3, 4, 5)
			f.stats[6].IsBusy = true
			f.start(schedule.KindBalanceRegion, add(5), remove(3))
		}},
		{want: "if the silent stores never return", do: func(f *fixture) {
			f.rules.LocationLabels = nil
			f.addRegion(3, "n", "", 1, 2, 4)
			delete(f.stats, 4)
			f.now = f.now.Add(f.cfg.StoreDisconnectAfter)
			f.start(schedule.KindBalanceRegion, add(5), remove(3))
		}},
	})
}

func TestOperatorsEnd(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "all its steps are done", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			f.left.Leader = peer(2)
			f.respond(nil)
		}},
		{want: "do not explain the region's conf_ver", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.drop(3)
			f.respond(nil)
		}},
		{want: "its new peer must leave", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.fail(5)
			f.respond(nil)
		}},
		{want: "after 1m0s without progress", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			f.now = f.now.Add(time.Minute) - 1
			f.tick()
		}},
		{want: "the time of its last progress", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.now++
			f.setRole(5, metapb.PeerRole_Learner)
			f.respond(nil)
		}},
		{want: "no longer exists", do: func(f *fixture) {
			f.startMerge()
			f.right.Region.StartKey = nil
			f.right.Region.RegionEpoch.Version++
			f.sendHeartbeat(f.right)
			f.tick()
		}},
	})
}
