package simrpc

import (
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/world"
)

// roundTimeout bounds one timestamp request, as in package client.
const roundTimeout = 2 * time.Second

// timestampBatcher batches the timestamp requests to one PD member into sequential rounds.
type timestampBatcher struct {
	multiplex.Timestamps[[]*pendingCall]
	// inFlight is true while runRounds runs.
	inFlight bool
}

// CallPD sends timestamp requests over the application's connections, and other requests directly
// to the member.
func (c *caller) CallPD(to world.Addr, req *ordealpb.PDRequest, timeout time.Duration) (*ordealpb.PDResponse, error) {
	if req.GetTso() == nil {
		return c.Caller.CallPD(to, req, timeout)
	}
	a := c.app
	if a.timestamps[to.Node] == nil {
		a.timestamps[to.Node] = &timestampBatcher{}
	}
	batcher := a.timestamps[to.Node]

	p := a.newPending()
	round, before := batcher.Join()
	round.Waiting = append(round.Waiting, p)
	if !batcher.inFlight {
		batcher.inFlight = true
		a.spawn(a.node, func() { a.runRounds(to.Node, batcher) })
	}
	if err := p.wait(timeout); err != nil {
		return nil, err
	}

	got := &pdpb.TsoResponse{}
	err := round.Share(before, got)
	return &ordealpb.PDResponse{Body: &ordealpb.PDResponse_Tso{Tso: got}}, err
}

// runRounds sends one round after the other, until no client is waiting. Clients that arrive during
// a round join the next one.
func (a *App) runRounds(member world.NodeID, t *timestampBatcher) {
	for {
		r, req := t.Begin(&pdpb.RequestHeader{ClusterId: a.cfg.ClusterID})
		if r == nil {
			t.inFlight = false
			return
		}
		conn, timeout, err := a.connect(member, roundTimeout)
		r.Err = err
		if err == nil {
			r.Err = conn.invoke(req, &r.Resp, timeout, conn.serveTso)
		}
		// Each client takes its result, or the error, from the round.
		for _, p := range r.Waiting {
			p.Complete(nil, nil)
		}
	}
}

// serveTso forwards a timestamp request to the PD leader.
func (c *conn) serveTso(call proto.Message, onReply func(proto.Message, error)) {
	c.app.spawn(c.node, func() {
		req := &ordealpb.PDRequest{Body: &ordealpb.PDRequest_Tso{Tso: call.(*pdpb.TsoRequest)}}
		resp, err := c.callPDLeader(c.ctx, req)
		onReply(resp.GetTso(), err)
	})
}
