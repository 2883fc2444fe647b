package apiclient

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/harness/calls"
	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// This file sends the calls of a Client to stores, and checks their responses.

// A hostile call is misaddressed in each possible way with probability 1/misaddressOdds.
const misaddressOdds = 12

// errNoResponse is the outcome of a request without a response.
var errNoResponse = errors.New("no response")

// describe returns the name of a request with its fields, as in `RawGet(key:"a")`. It omits the
// context and the header, which would crowd out the keys.
func describe(request proto.Message) string {
	name := strings.TrimSuffix(string(request.ProtoReflect().Descriptor().Name()), "Request")
	return fmt.Sprintf("%s(%v)", name, apigen.Text{Message: request, Omit: []protoreflect.Name{"context", "header"}})
}

// describeStoreCall returns the text of a call that has been addressed.
func describeStoreCall(call wire.Call, misaddressed bool) phrase.Text {
	ctx := call.GetContext()
	text := phrase.Format("calls %s for %s on %s",
		describe(call), phrase.Region(ctx.GetRegionId()), phrase.Store(ctx.GetPeer().GetStoreId()))
	if misaddressed {
		return phrase.Format("%s, with the wrong context {%v}", text, apigen.Text{Message: ctx})
	}
	return text
}

// splitCall returns the call that splits the current region at the focus key. The client keeps the
// cached region, so that the following call may have a stale epoch.
func (c *Client) splitCall() calls.Call {
	c.splitsLeft--
	split := &kvrpcpb.SplitRegionRequest{
		Context: &kvrpcpb.Context{
			RegionId:    c.region.GetId(),
			RegionEpoch: c.region.GetRegionEpoch(),
			Peer:        c.leader,
		},
		SplitKeys: [][]byte{[]byte(c.focus)},
		IsRawKv:   !c.env.Transactions,
	}
	return calls.Call{
		Variant:  string(adminSplit),
		Describe: func() phrase.Text { return describeStoreCall(split, false /* misaddressed */) },
		Objects:  world.Objects{Keys: []string{c.focus}},
		Do: func() (fmt.Stringer, error) {
			got, _ := c.app.Invoke(world.NodeID(c.leader.GetStoreId()), split, apiCallTimeout) // nil on error
			if got == nil {
				return nil, errNoResponse
			}
			return nil, refusalOf(got, "")
		},
	}
}

// address fills in the context of the call, and reports whether it is deliberately wrong.
// rpc is true if the call uses TiKV's protocol. A hostile call may get a stale or future version,
// an unknown peer or, with that protocol, another cluster's ID. A store must reject each of these.
func (c *Client) address(rpc bool) (wrong bool) {
	ctx := c.call.GetContext()
	peer := c.leader
	if ctx.ReplicaRead && (c.hostile || apimodel.IsRead(c.call)) {
		peer = xrand.Pick(c.rand, c.region.GetPeers()...)
	}
	ctx.RegionId = c.region.GetId()
	ctx.RegionEpoch = proto.CloneOf(c.region.GetRegionEpoch())
	ctx.Peer = proto.CloneOf(peer)
	ctx.ClusterId = 0
	ctx.ResolvedLocks = append(ctx.ResolvedLocks, ownCall)

	n := c.rand.IntN(misaddressOdds)
	switch {
	case !c.hostile:
		return false
	case n == 0:
		ctx.RegionEpoch.Version--
	case n == 1:
		ctx.RegionEpoch.Version += farFuture
	case n == 2:
		ctx.Peer.Id += farFuture
	case n == 3 && rpc:
		ctx.ClusterId = farFuture
	default:
		return false
	}
	return true
}

// storeCall returns the call that sends c.call to a store, unless the model forbids it.
func (c *Client) storeCall() (calls.Call, error) {
	rpc := xrand.OneIn(c.rand, 2)
	switch c.call.(type) {
	case *kvrpcpb.RawBatchDeleteRequest, *kvrpcpb.RawGetKeyTTLRequest, *kvrpcpb.RawChecksumRequest,
		*kvrpcpb.CleanupRequest:
		rpc = true // only TiKV's protocol has these calls
	}
	misaddressed := c.address(rpc)
	prediction := c.model.Predict(c.call, c.span(), misaddressed)
	// A new cluster starts at the oldest version, whose commands follow other rules than the model.
	isLenient := c.env.Transactions && c.env.Cluster.StoreVersion(world.NodeID(c.leader.GetStoreId())) < version.V4
	if prediction.Forbidden || (isLenient && !apimodel.IsRead(c.call)) {
		return calls.Call{}, calls.ErrNoCall
	}
	call := c.call
	return calls.Call{
		ReadOnly: apimodel.IsRead(call),
		Describe: func() phrase.Text { return describeStoreCall(call, misaddressed) },
		Objects:  prediction.Objects(),
		Do:       func() (fmt.Stringer, error) { return c.sendToStore(prediction, rpc) },
	}, nil
}

// sendToStore implements calls.Call.Do. rpc selects TiKV's protocol.
func (c *Client) sendToStore(prediction *apimodel.Prediction, rpc bool) (fmt.Stringer, error) {
	to := world.NodeID(c.call.GetContext().GetPeer().GetStoreId())
	direct := kvclient.ProcCaller(c.p)
	var got proto.Message // nil if no response arrives
	var rejection string
	var more bool
	if rpc {
		got, _ = c.app.Invoke(to, c.call, apiCallTimeout)
	} else if resp, err := direct.CallStore(world.Addr{Node: to}, c.call, apiCallTimeout); err == nil {
		got = wire.Inner(resp)
		rejection = resp.GetError()
		more = resp.GetMore()
	}
	// Without a response, a write may still take effect at any time.
	if got == nil {
		c.region = nil
		c.inaccurate = !apimodel.IsRead(c.call)
		return nil, errNoResponse
	}

	regionErr := regionErrorOf(got)
	err := c.check(prediction, got, rejection, more)
	if hint := regionErr.GetNotLeader().GetLeader(); hint != nil {
		c.leader = hint
	} else if regionErr != nil {
		c.region = nil
	}
	if regionErr != nil && !region.IsDefinite(regionErr) && !apimodel.IsRead(c.call) {
		c.inaccurate = true
	}
	return apigen.Text{Message: got}, err
}

// regionErrorOf returns the region error in a store's response, or nil.
func regionErrorOf(got proto.Message) *errorpb.Error {
	return got.(interface{ GetRegionError() *errorpb.Error }).GetRegionError()
}

// refusalOf returns the error of calls.Call.Do for a store's response, or nil if the store has
// executed the call. rejection is the error in the response's envelope.
func refusalOf(got proto.Message, rejection string) error {
	if regionErr := regionErrorOf(got); regionErr != nil {
		return regionRefusal(regionErr)
	}
	if rejection += wire.Rejection(got); rejection != "" {
		return workloads.NoEffect(errors.New(rejection))
	}
	return nil
}

// regionRefusal returns the error of calls.Call.Do for a region error.
func regionRefusal(regionErr *errorpb.Error) error {
	err := errors.New(regionErr.GetMessage())
	if region.IsDefinite(regionErr) {
		return workloads.NoEffect(err)
	}
	return err
}

// check compares a response with the model, and advances the model. It returns the error of
// calls.Call.Do.
func (c *Client) check(prediction *apimodel.Prediction, got proto.Message, rejection string, more bool) error {
	c.env.OnCheck()
	executed, difference := prediction.Check(got, rejection, more)
	if difference != nil {
		c.inaccurate = true
		if c.isPredictable() {
			return c.violation(prediction, difference)
		}
		return errors.New("another client has resolved a transaction of the call")
	}
	if executed {
		c.inaccurate = c.inaccurate || (more && prediction.InParts) // only the first part was executed
		c.model = prediction.Next
		c.executed = append(c.executed, executedCall{at: c.p.Now(), call: c.call, prediction: prediction})
		return nil
	}
	refusal := refusalOf(got, rejection)
	if prediction.InParts {
		c.inaccurate = true
		return fmt.Errorf("some parts may have been executed: %v", refusal)
	}
	return refusal
}
