package kvclient

import (
	"ordeal/internal/proto/ordealpb"
)

// RemoveStore takes a store offline: PD moves its regions to others, and makes it a tombstone when it
// has none left. cancel undoes that, as long as the store is no tombstone. It ends with ErrNotExecuted where regions
// would have too few stores.
func (c *Client) RemoveStore(id uint64, cancel bool) error {
	req := &ordealpb.RemoveStoreRequest{StoreId: id, Cancel: cancel}
	_, err := askPD[*ordealpb.RemoveStoreResponse](c, "empty the store", req)
	return err
}

// Policy changes the scheduling policy of PD, if req has a change, and returns the current one. It
// ends with ErrNotExecuted if PD refuses.
func (c *Client) Policy(req *ordealpb.PolicyRequest) (*ordealpb.PlacementPolicy, error) {
	resp, err := askPD[*ordealpb.PolicyResponse](c, "change the policy", req)
	return resp.GetPolicy(), err
}

// Order asks PD to start an operator for a region, and returns its description. It ends with
// ErrNotExecuted if PD refuses. It asks each member at most once until it finds the leader, and does
// not repeat a refused request: that is for the caller to decide.
func (c *Client) Order(req *ordealpb.OperatorRequest) (string, error) {
	o := c.begin(read, "order an operator", nil)
	for {
		o.attempts++
		resp, f := pdCall[*ordealpb.OperatorResponse](o, req)
		if f == nil {
			return resp.GetOperator(), nil
		}
		o.unsure = f.cause == pdSilent // a member that does not lead has started nothing
		if (f.cause != pdNotLeader && f.cause != pdElsewhere) || o.attempts > len(c.pd.Members()) {
			return "", o.failed(ErrNotExecuted, f)
		}
	}
}
