package kvclient

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
)

// The calls in this file are the steps of package system/recovery. All of them are idempotent.

// Recovery sends a step of a recovery to PD, and returns PD's state after it.
func (c *Client) Recovery(req *ordealpb.RecoveryRequest) (*ordealpb.RecoveryResponse, error) {
	return runPDOp[*ordealpb.RecoveryResponse](c, "recovery", req)
}

// ReportReplicas returns one page of a store's replicas.
func (c *Client) ReportReplicas(store uint64, req *ordealpb.ReportReplicasRequest) (*ordealpb.ReplicaReports, error) {
	resp, err := c.callStore(store, "report replicas", req)
	return resp.GetReplicaReports(), err
}

// PrepareRecovery returns once a suspended store has durably stored the plan.
func (c *Client) PrepareRecovery(store uint64, plan *ordealpb.RecoveryPlan) error {
	_, err := c.callStore(store, "prepare recovery", plan)
	return err
}

// Responds reports whether the store responds to a single request, even if only to say that it is
// busy.
func (c *Client) Responds(store uint64) bool {
	o := c.newOp(readOp, "probe store", nil)
	_, f := o.sendToStore(store, &ordealpb.ReportReplicasRequest{})
	return f == nil || f.cause == serverIsBusy
}

// callStore sends an admin request that addresses a whole store, and retries until it succeeds.
func (c *Client) callStore(store uint64, label string, body proto.Message) (*ordealpb.AdminResponse, error) {
	var resp *ordealpb.Response
	o := c.newOp(readOp, fmt.Sprintf("%s on store %d", label, store), nil)
	err := o.run(func() (f *failure) {
		resp, f = o.sendToStore(store, body)
		return f
	})
	return resp.GetAdmin(), err
}

// sendToStore makes one attempt of callStore.
func (o *op) sendToStore(store uint64, body proto.Message) (*ordealpb.Response, *failure) {
	peer := &metapb.Peer{StoreId: store}
	route := newEntry(&metapb.Region{Peers: []*metapb.Peer{peer}}, peer)
	resp, f := o.sendAdmin(route, wire.Wrap(&ordealpb.AdminRequest{}, body))
	if f != nil {
		f.entry = nil // there is no cached region to correct
	}
	return resp, f
}
