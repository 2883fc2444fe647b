package kvclient

import (
	"ordeal/internal/proto/ordealpb"
)

// RemoveStore takes a store offline. PD moves its peers to other stores and then makes it a
// tombstone. With cancel, RemoveStore brings an offline store back up. It returns ErrNotExecuted if
// too few stores would remain.
func (c *Client) RemoveStore(id uint64, cancel bool) error {
	req := &ordealpb.RemoveStoreRequest{StoreId: id, Cancel: cancel}
	_, err := runPDOp[*ordealpb.RemoveStoreResponse](c, "remove store", req)
	return err
}

// Policy applies the change in req, if any, to PD's scheduling policy, and returns the current
// policy. It returns ErrNotExecuted if PD rejects the change.
func (c *Client) Policy(req *ordealpb.PolicyRequest) (*ordealpb.PlacementPolicy, error) {
	resp, err := runPDOp[*ordealpb.PolicyResponse](c, "change policy", req)
	return resp.GetPolicy(), err
}

// AddOperator requests an operator for a region from PD and returns its description. It returns
// ErrNotExecuted if PD rejects the request. It follows redirects to find the leader, but leaves
// retrying a rejected request to the caller.
func (c *Client) AddOperator(req *ordealpb.OperatorRequest) (string, error) {
	o := c.newOp(readOp, "add operator", nil)
	for {
		o.attempts++
		resp, f := attemptPDRequest[*ordealpb.OperatorResponse](o, req)
		if f == nil {
			return resp.GetOperator(), nil
		}
		o.indeterminate = f.cause == pdNoResponse // a follower has not started anything
		wrongMember := f.cause == pdNotLeader || f.cause == pdRedirected
		if !wrongMember || o.attempts > len(c.pd.Members()) {
			return "", o.finalError(ErrNotExecuted, f)
		}
	}
}
