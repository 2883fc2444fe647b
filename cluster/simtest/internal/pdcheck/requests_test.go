package pdcheck

import (
	"testing"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd"
	"ordeal/pd/schedule"
)

// request publishes the response to a request about the left region.
func (f *fixture) request(req *ordealpb.OperatorRequest, resp *ordealpb.OperatorResponse) {
	f.sendHeartbeats()
	req.RegionId = 1
	f.onRequested(pd.OperatorRequested{Source: f.source(), Request: req, Response: resp})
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
