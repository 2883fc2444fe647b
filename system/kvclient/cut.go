package kvclient

import (
	"errors"
	"fmt"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

// ErrOlderBuild indicates that a store does not know the steps of a cut.
var ErrOlderBuild = errors.New("runs an older build without consistent backups; upgrade it, or use its own ordeal ctl")

// CutResult is the result of a step of a cut on one store.
type CutResult struct {
	*ordealpb.CutResponse
	Err error
}

// Cut makes one attempt at a step of a cut on each store, and returns the results in the same order;
// see package backup. A timeout of 0 selects that of the client's other calls.
func (c *Client) Cut(stores []uint64, step *ordealpb.CutRequest, timeout time.Duration) []CutResult {
	o := c.newOp(readOp, "cut", nil)
	if timeout == 0 {
		timeout, _ = o.callTimeout() // the operation has just begun
	}
	results := make([]CutResult, len(stores))
	var calls []StoreCall
	for i, store := range stores {
		addr, f := o.address(store)
		if f != nil {
			results[i].Err = f.err
			continue
		}
		ctx := &kvrpcpb.Context{Peer: &metapb.Peer{StoreId: store}}
		req := &ordealpb.AdminRequest{Context: ctx, Body: &ordealpb.AdminRequest_Cut{Cut: step}}
		calls = append(calls, StoreCall{To: addr, Call: req})
	}
	c.callAtOnce(calls, timeout)

	for i, store := range stores {
		if results[i].Err != nil {
			continue
		}
		peer := &metapb.Peer{StoreId: store}
		resp, f := o.receive(newEntry(&metapb.Region{Peers: []*metapb.Peer{peer}}, peer), store, calls[0])
		calls = calls[1:]
		switch {
		case f == nil:
			results[i].CutResponse = resp.GetAdmin().GetCut()
		case f.cause == regionNotFound: // it has taken the request for one to a region
			results[i].Err = fmt.Errorf("store %d %w", store, ErrOlderBuild)
		default:
			results[i].Err = f.err
		}
	}
	return results
}

// callAtOnce performs calls at the same time if the client's proc can fork, and otherwise in turn.
func (c *Client) callAtOnce(calls []StoreCall, timeout time.Duration) {
	perform := func(i int, caller Caller) {
		calls[i].Response, calls[i].Err = caller.CallStore(calls[i].To, calls[i].Call, timeout)
	}
	own, _ := c.p.(procCaller)
	if forker, ok := own.Proc.(world.Forker); ok {
		forker.Fork(len(calls), func(i int, p world.Proc) { perform(i, ProcCaller(p)) })
		return
	}
	for i := range calls {
		perform(i, c.p)
	}
}
