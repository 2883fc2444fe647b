package simrpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
	"ordeal/system/kvclient/multiplex"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// conn models both ends of a connection, which carries one batch stream and unary calls.
type conn struct {
	app      *App
	node     world.NodeID
	up, down pipe

	// Client side.
	calls multiplex.Calls
	unary []*pendingCall

	// Server side, tied to one incarnation of the node.
	incarnation uint64
	ctx         context.Context
	cancel      context.CancelFunc
	store       tikvrpc.Store
	encoder     tikvrpc.Encoder
	responses   []tikvrpc.BatchResponse
	// open counts the stream's calls that have started but whose responses have not been sent.
	open int
	// stopping is true once the server no longer starts new calls.
	stopping bool
	// pdLeader is the PD member to try first.
	pdLeader world.NodeID
}

var (
	errBroken    = errors.New("stream broken")
	errKeepalive = errors.New("keepalive timed out")
	errStopped   = errors.New("server stopped")
)

func newConn(a *App, node world.NodeID) *conn {
	members := a.cfg.PD()
	c := &conn{app: a, node: node, incarnation: a.w.Incarnation(node), pdLeader: members[a.rand.IntN(len(members))].Node}
	c.up, c.down = pipe{conn: c, fill: c.sendCalls}, pipe{conn: c, fill: c.sendResponses}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.store = tikvrpc.Store{Host: host{c}, Node: node}
	return c
}

func (c *conn) sendCalls() {
	for _, m := range c.calls.Take() {
		c.toServer(func() {
			batch := &tikvpb.BatchCommandsRequest{}
			must(proto.Unmarshal(m, batch))
			for i, id := range batch.GetRequestIds() {
				c.open++
				c.store.StartBatched(c.ctx, batch.GetRequests()[i], nil, func(resp proto.Message) {
					c.responses = append(c.responses, tikvrpc.BatchResponse{ID: id, Response: resp})
					c.down.notify()
				})
			}
		})
	}
}

func (c *conn) sendResponses() {
	for len(c.responses) > 0 {
		m, n := c.encoder.Encode(c.responses)
		c.responses, c.open = c.responses[n:], c.open-n
		c.toClient(func() {
			batch := &tikvpb.BatchCommandsResponse{}
			must(proto.Unmarshal(m.Bytes, batch))
			c.calls.Receive(batch)
		})
	}
	if c.stopping && c.open == 0 {
		c.endServer(errStopped)
	}
}

// invoke makes a unary call. The last argument is the function that executes the call on the server
// side.
func (c *conn) invoke(call, response proto.Message, timeout time.Duration, serve func(proto.Message, func(proto.Message, error))) error {
	p, sent, got := c.app.newPending(), wire.Marshal(call), call.ProtoReflect().New().Interface()
	var reply []byte
	c.unary = append(c.unary, p)
	c.toServer(func() {
		must(proto.Unmarshal(sent, got))
		serve(got, func(resp proto.Message, err error) {
			reply = wire.Marshal(resp)
			c.toClient(func() { p.Complete(nil, err) })
		})
	})
	err := p.wait(timeout)
	c.unary = slices.DeleteFunc(c.unary, func(o *pendingCall) bool { return o == p })
	if err == nil {
		must(proto.Unmarshal(reply, response))
	}
	return err
}

// invokeStore makes a unary call to the store. The response is nil if there is an error.
func (c *conn) invokeStore(call wire.Call, timeout time.Duration) (proto.Message, error) {
	body := wire.KindOf(call).Response.New().Interface()
	if err := c.invoke(call, body, timeout, func(got proto.Message, then func(proto.Message, error)) {
		c.store.Start(c.ctx, got.(wire.Call), func(resp proto.Message) { then(resp, nil) })
	}); err != nil {
		return nil, err
	}
	return body, nil
}

func (c *conn) toServer(read func()) {
	c.up.send(func() {
		if c.isServing() && !c.stopping {
			read()
		}
	})
	c.maybeBreak()
}

func (c *conn) toClient(read func()) {
	if c.isServing() {
		c.down.send(read)
		c.maybeBreak()
	}
}

// isServing reports whether the server side is still alive.
func (c *conn) isServing() bool {
	if c.app.w.Incarnation(c.node) != c.incarnation {
		c.endServer(errBroken)
	}
	return c.ctx.Err() == nil
}

// maybeBreak randomly closes one end of the connection. Messages already in flight to the other end
// are still delivered.
func (c *conn) maybeBreak() {
	if !c.app.shouldInject(c.app.cfg.Faults.BreakEvery) {
		return
	}
	switch c.app.rand.IntN(3) {
	case 0:
		c.endClient(errBroken)
	case 1:
		c.endServer(errBroken)
	default: // graceful stop: the server completes the calls that it has started
		c.stopping = true
		c.down.notify()
	}
}

func (c *conn) endClient(why error) {
	if c.calls.Ended() {
		return
	}
	delete(c.app.conns, c.node)
	c.calls.End(why, why == errStopped)
	for _, p := range c.unary {
		p.Complete(nil, fmt.Errorf("%w: %w", world.ErrReset, why))
	}
	c.up.send(func() { c.endServer(why) })
}

func (c *conn) endServer(why error) {
	if c.ctx.Err() == nil {
		c.cancel()
		c.down.send(func() { c.endClient(why) })
	}
}
