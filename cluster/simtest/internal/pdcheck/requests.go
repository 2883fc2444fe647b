package pdcheck

import (
	"cmp"
	"strconv"

	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd"
	"ordeal/pd/schedule"
)

// endStatuses maps the outcome of an operator to the status that an administrator must see.
var endStatuses = map[schedule.Outcome]pdpb.OperatorStatus{
	schedule.OutcomeFinished: pdpb.OperatorStatus_SUCCESS,
	schedule.OutcomeCanceled: pdpb.OperatorStatus_CANCEL,
	schedule.OutcomeExpired:  pdpb.OperatorStatus_TIMEOUT,
}

// onRequested checks the outcome of an administrator's request about an operator. onStarted has
// checked the operator that it started, if any.
func (l *leader) onRequested(e pd.OperatorRequested) {
	l.adoptStores(e.Cluster.Stores(e.Now))
	request := apigen.Text{Message: e.Request}
	switch r := l.regions[e.Request.GetRegionId()]; {
	case e.Err == nil && r == nil:
		l.verify(Responses, "the region is unknown", "PD accepted the request %v", request)
	case e.Err == nil:
		l.verify(Responses, l.responseProblem(e.Request, e.Response), "PD responded to the request %v", request)
	}
	l.hasCanceled = false
}

// latestOperator returns the running operator of a region, or else the last one that PD remembers,
// and its status. It returns nil if there is neither.
func (l *leader) latestOperator(id uint64) (*operator, pdpb.OperatorStatus) {
	if o := l.operatorOn(id); o != nil && o.Region == id {
		return o, pdpb.OperatorStatus_RUNNING
	}
	if ended := l.endedOn(id); len(ended) > 0 {
		last := ended[len(ended)-1]
		return last.operator, endStatuses[last.outcome]
	}
	return nil, 0
}

// responseProblem compares a successful response with the latest operator of its region.
func (l *leader) responseProblem(req *ordealpb.OperatorRequest, resp *ordealpb.OperatorResponse) string {
	o, status := l.latestOperator(req.GetRegionId())
	want := pdpb.OperatorStatus_RUNNING
	switch req.GetWhat().(type) {
	case *ordealpb.OperatorRequest_Show:
		want = resp.GetStatus()
	case *ordealpb.OperatorRequest_Cancel:
		want = pdpb.OperatorStatus_CANCEL
		if resp.GetOperator() == "" && status != pdpb.OperatorStatus_RUNNING && !l.hasCanceled {
			return "" // there was nothing to cancel
		}
	case *ordealpb.OperatorRequest_Scatter:
		if resp.GetOperator() == "" {
			return "" // the random placement is the current one
		}
	}
	if o == nil {
		return "the region has had no operator"
	}
	return cmp.Or(
		difference("the operator", strconv.Quote(resp.GetOperator()), strconv.Quote(o.String())),
		difference("the status", want, status),
	)
}
