package kvclient

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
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
	peers := xslices.Map(stores, func(id uint64) *metapb.Peer { return &metapb.Peer{StoreId: id} })
	responses, failures := c.callPeers(&metapb.Region{Peers: peers}, step, timeout)
	results := make([]CutResult, len(stores))
	for i, f := range failures {
		switch {
		case f == nil:
			results[i].CutResponse = responses[i].GetAdmin().GetCut()
		case f.cause == regionNotFound: // it has taken the request for one to a region
			results[i].Err = fmt.Errorf("store %d %w", stores[i], ErrOlderBuild)
		default:
			results[i].Err = f.err
		}
	}
	return results
}

// callPeers makes one attempt at an admin request on each peer of r, and returns the results in the same
// order. A timeout of 0 selects that of the client's other calls.
func (c *Client) callPeers(
	r *metapb.Region, body proto.Message, timeout time.Duration,
) ([]*ordealpb.Response, []*failure) {
	o := c.newOp(readOp, "call peers", nil)
	if timeout == 0 {
		timeout, _ = o.callTimeout() // the operation has just begun
	}
	peers := r.GetPeers()
	failures := make([]*failure, len(peers))
	var calls []StoreCall
	for i, peer := range peers {
		var addr world.Addr
		if addr, failures[i] = o.address(peer.GetStoreId()); failures[i] == nil {
			req := wire.Wrap(&ordealpb.AdminRequest{Context: newEntry(r, peer).context()}, body)
			calls = append(calls, StoreCall{To: addr, Call: req})
		}
	}
	c.callAtOnce(calls, timeout)

	responses := make([]*ordealpb.Response, len(peers))
	for i, peer := range peers {
		if failures[i] == nil {
			responses[i], failures[i] = o.receive(newEntry(r, peer), peer.GetStoreId(), calls[0])
			calls = calls[1:]
		}
	}
	return responses, failures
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
