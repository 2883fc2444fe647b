package pdcheck

import (
	"errors"
	"testing"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

func TestDueOperators(t *testing.T) {
	t.Parallel()
	heat := func(f *fixture) {
		f.rules.HotBytes = 100
		f.left.BytesWritten = 100
		f.right.BytesWritten = 100
	}
	runScenarios(t, Work, []scenario{
		{want: "", do: func(f *fixture) { f.tick("joint-state", "isolation", "split", "hot-region") }},
		{want: "leave the joint configuration", do: func(f *fixture) {
			f.setRole(3, metapb.PeerRole_IncomingVoter)
			f.tick("joint-state")
		}},
		{want: "split in the middle", do: func(f *fixture) {
			f.left.ApproximateSize = 100
			f.tick("split")
		}},
		{want: "merge into r2", do: func(f *fixture) { f.tick("merge") }},
		{want: "add s3", do: func(f *fixture) {
			f.drop(3)
			f.setRole(5, metapb.PeerRole_Voter)
			f.tick("merge")
		}},
		{want: "isolation", do: func(f *fixture) {
			f.drop(3)
			f.setRole(4, metapb.PeerRole_Voter)
			f.tick("isolation")
		}},
		{want: "evict-leader", do: func(f *fixture) { f.tick("evict-leader-1") }},
		{want: "grant-leader", do: func(f *fixture) { f.tick("grant-leader-3") }},
		{want: "balance-leader", do: func(f *fixture) { f.tick("balance-leader") }},
		{want: "balance-region", do: func(f *fixture) { f.tick("balance-region") }},
		{want: "transfer s1 to s2", do: func(f *fixture) {
			heat(f)
			f.tick("hot-region")
		}},
		{want: "add s4", do: func(f *fixture) {
			heat(f)
			f.tick("hot-region", "grant-leader-1")
		}},
		{want: "", do: func(f *fixture) {
			f.adoptPolicy(&ordealpb.SchedulerPause{Name: "merge", Milliseconds: 1})
			f.tick("merge")
		}},
		{want: "", do: func(f *fixture) {
			f.cfg.Limits.LeaderTransfersMax = 1
			f.startRight(schedule.KindAdmin, transfer(2))
			f.tick("evict-leader-1")
		}},
		{want: "removal of s5", do: func(f *fixture) {
			f.setState(5, metapb.StoreState_Offline)
			f.cluster.Stores(f.now)[4].Meta.State = metapb.StoreState_Offline
			f.tick()
		}},
		{want: "42 peers in a row have stayed", do: func(f *fixture) {
			for range 21 {
				f.start(schedule.KindScatter, transfer(2))
				f.cancelOnRequest()
			}
		}},
	})
}

func TestOperatorsContinue(t *testing.T) {
	t.Parallel()
	runScenarios(t, Work, []scenario{
		{want: "", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.change(pdpb.ConfChangeType_AddLearnerNode, 5)
			f.setRole(5, metapb.PeerRole_Learner)
			f.lag(5)
			f.respond(nil)
		}},
		{want: "the command is none instead of", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.respond(nil)
		}},
		{want: "nothing keeps it from finishing", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.setRole(5, metapb.PeerRole_Learner)
			f.sendHeartbeats()
			f.end(schedule.OutcomeCanceled)
		}},
		{want: "", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.drop(3)
			f.sendHeartbeats()
			f.end(schedule.OutcomeCanceled)
		}},
	})
}

// request publishes the outcome of a request about the left region. A nil response is a refusal.
func (f *fixture) request(req *ordealpb.OperatorRequest, resp *ordealpb.OperatorResponse) {
	f.sendHeartbeats()
	req.RegionId = 1
	e := pd.OperatorRequested{Source: f.source(), Request: req, Response: resp}
	if resp == nil {
		e.Err = errors.New("refused")
	}
	f.onRequested(e)
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	refuse := func(req *ordealpb.OperatorRequest) func(*fixture) {
		return func(f *fixture) { f.request(req, nil) }
	}
	move := func(from, to uint64) *ordealpb.OperatorRequest {
		move := &ordealpb.PeerMove{FromStore: from, ToStore: to}
		return &ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Move{Move: move}}
	}
	lead := func(store uint64) *ordealpb.OperatorRequest {
		return &ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_LeadFrom{LeadFrom: store}}
	}
	merge := func(target uint64) *ordealpb.OperatorRequest {
		return &ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_MergeInto{MergeInto: target}}
	}
	runScenarios(t, Work, []scenario{
		{want: "valid request", do: refuse(move(1, 5))},
		{want: "", do: refuse(move(1, 2))},
		{want: "", do: refuse(move(4, 5))},
		{want: "valid request", do: refuse(lead(2))},
		{want: "", do: refuse(lead(1))},
		{want: "valid request", do: refuse(merge(2))},
		{want: "", do: refuse(merge(1))},
		{want: "valid request", do: refuse(&ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Split{}})},
		{want: "valid request", do: refuse(&ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Scatter{}})},
		{want: "", do: refuse(&ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Show{}})},
	})
}

func TestResponses(t *testing.T) {
	t.Parallel()
	show := func(f *fixture, o *operator, status pdpb.OperatorStatus) {
		resp := &ordealpb.OperatorResponse{Operator: o.String(), Status: status}
		f.request(&ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Show{}}, resp)
	}
	runScenarios(t, Responses, []scenario{
		{want: "", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			show(f, f.running[0], pdpb.OperatorStatus_RUNNING)
		}},
		{want: "has had no operator", do: func(f *fixture) {
			f.startRight(schedule.KindAdmin, transfer(2))
			show(f, f.running[0], pdpb.OperatorStatus_RUNNING)
		}},
		{want: "SUCCESS instead of CANCEL", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			f.cancelOnRequest()
			show(f, f.ended[0].operator, pdpb.OperatorStatus_SUCCESS)
		}},
		{want: `the operator is "" instead of`, do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			f.request(&ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Cancel{}}, &ordealpb.OperatorResponse{})
		}},
	})
}

func TestHeartbeatRequests(t *testing.T) {
	t.Parallel()
	send := func(f *fixture, sent ...heartbeatRequest) {
		f.tick()
		h := &heartbeatRequests{leaders: map[world.NodeID]*leader{memberNode: f.leader}}
		f.now = f.now.Add(f.cfg.ScheduleEvery)
		h.onScheduled(f.leader)
		h.compare(sent)
	}
	toLeader := heartbeatRequest{region: 1, store: 1}
	runScenarios(t, Work, []scenario{
		{want: "", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			send(f, toLeader)
		}},
		{want: "0 requests for a heartbeat", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			send(f)
		}},
	})
	runScenarios(t, Traffic, []scenario{{want: "0 were due", do: func(f *fixture) { send(f, toLeader) }}})
}
