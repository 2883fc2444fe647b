package server

import (
	"context"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// Each transaction needs a timestamp. If the local member leads, such a request therefore goes straight to its
// actor, without the goroutines of a search for the leader.

// startTimestamp starts a request for timestamps. done is called once, and must not block. Its errors are
// those of forward.
func (svc *pdService) startTimestamp(ctx context.Context, req *pdpb.TsoRequest, done func(*pdpb.TsoResponse, error)) {
	search := func() { done(forward[*pdpb.TsoResponse](ctx, svc, req)) }
	if world.NodeID(svc.pd.lastLeader.Load()) != svc.cfg.Node {
		go search()
		return
	}
	encoded := wire.Marshal(wire.Wrap(&ordealpb.PDRequest{}, req))
	svc.cfg.World.Start(world.Addr{Node: svc.cfg.Node}, encoded, tikvrpc.MemberTimeout, func(reply any, _ error) {
		payload, _ := reply.([]byte)
		if resp := new(ordealpb.PDResponse); wire.Unmarshal(payload, resp) == nil && resp.GetTso() != nil {
			done(resp.GetTso(), nil)
		} else {
			go search()
		}
	})
}

// timestamp serves a request of gRPC.
func (svc *pdService) timestamp(ctx context.Context, req *pdpb.TsoRequest) (resp *pdpb.TsoResponse, err error) {
	done := make(chan struct{})
	batch := svc.cfg.World.NewBatch(svc.cfg.Node)
	batch.Begin()
	svc.startTimestamp(ctx, req, func(r *pdpb.TsoResponse, e error) {
		resp, err = r, e
		close(done)
	})
	batch.End()
	<-done
	return resp, err
}

// handleTimestamp is the handler for frames. It reports a failure as an empty response.
func (svc *pdService) handleTimestamp(ctx context.Context, req proto.Message, respond func(proto.Message)) {
	svc.startTimestamp(ctx, req.(*pdpb.TsoRequest), func(resp *pdpb.TsoResponse, err error) {
		if err != nil {
			resp = &pdpb.TsoResponse{}
		}
		respond(resp)
	})
}
