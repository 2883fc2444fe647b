package pdcheck

import (
	"testing"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd/schedule"
)

func TestCommands(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "no operator is running", do: func(f *fixture) { f.change(pdpb.ConfChangeType_AddLearnerNode, 5) }},
		{want: "another epoch or leader", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.left.Leader = peer(2)
			f.change(pdpb.ConfChangeType_AddLearnerNode, 5)
		}},
		{want: "range has changed", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.left.Region.RegionEpoch.Version++
			f.change(pdpb.ConfChangeType_AddLearnerNode, 5)
		}},
		{want: "other peers have changed", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.drop(2)
			f.change(pdpb.ConfChangeType_AddLearnerNode, 5)
		}},
		{want: "in turn", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.respond(&pdpb.RegionHeartbeatResponse{ChangePeerV2: &pdpb.ChangePeerV2{}})
		}},
		{want: "not a healthy voter", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			f.lag(2)
			f.respond(&pdpb.RegionHeartbeatResponse{TransferLeader: &pdpb.TransferLeader{Peer: peer(2)}})
		}},
		{want: "target has changed", do: func(f *fixture) {
			f.startMerge()
			f.respond(&pdpb.RegionHeartbeatResponse{Merge: &pdpb.Merge{Target: &metapb.Region{Id: 2}}})
		}},
		{want: "has an unhealthy peer", do: func(f *fixture) {
			f.startMerge()
			f.lag(2)
			f.respond(&pdpb.RegionHeartbeatResponse{Merge: &pdpb.Merge{Target: f.right.Region}})
		}},
	})
}

func TestConfChanges(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "cannot receive a learner", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.fail(5)
			f.change(pdpb.ConfChangeType_AddLearnerNode, 5)
		}},
		{want: "has not caught up as a learner", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.change(pdpb.ConfChangeType_AddNode, 5)
		}},
		{want: "that it must leave", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.setRole(5, metapb.PeerRole_Learner)
			f.fail(5)
			f.change(pdpb.ConfChangeType_AddNode, 5)
		}},
		{want: "not a member", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.change(pdpb.ConfChangeType_RemoveNode, 6)
		}},
		{want: "is the leader", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.change(pdpb.ConfChangeType_RemoveNode, 1)
		}},
		{want: "the replacement of s3:3", do: func(f *fixture) {
			f.start(schedule.KindAdmin, remove(3), add(5))
			f.change(pdpb.ConfChangeType_RemoveNode, 3)
		}},
		{want: "no healthy quorum", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.setRole(5, metapb.PeerRole_Voter)
			f.lag(2, 3)
			f.change(pdpb.ConfChangeType_RemoveNode, 3)
		}},
	})
}

func TestOutcomes(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "has run for only", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.end(schedule.OutcomeExpired)
		}},
		{want: "is not running", do: func(f *fixture) {
			f.startMerge()
			end := schedule.OperatorRecord{Operator: f.running[0].Operator, Outcome: schedule.OutcomeCanceled}
			f.onEnded(end)
			f.onEnded(end)
		}},
		{want: "no heartbeat has shown", do: func(f *fixture) {
			f.startMerge()
			f.end(schedule.OutcomeFinished)
		}},
	})
}
