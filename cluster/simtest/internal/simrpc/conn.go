package simrpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/kvclient"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// conn models both ends of a connection, which carries one batch stream and unary calls.
type conn struct {
	app *App
	// node is the server's node.
	node world.NodeID
	// up carries messages to the server.
	up pipe
	// down carries messages to the client.
	down pipe

	// calls holds the client's calls on the batch stream.
	calls    multiplex.Calls
	liveness kvclient.Liveness
	// isOpen is set once the client has received the server's handshake.
	isOpen bool
	// unary holds the client's unary calls that await a response, or the calls that await the handshake.
	unary []*pendingCall

	// incarnation is the incarnation of the node to which the server side belongs.
	incarnation uint64
	// ctx is canceled when the server side ends.
	ctx    context.Context
	cancel context.CancelFunc
	// store executes calls as a real server would.
	store tikvrpc.Store
	// responses holds the stream's responses that have not been sent yet.
	responses []tikvrpc.BatchResponse
	// open counts the stream's calls that have started but whose responses have not been sent.
	open int
	// stopping is true once the server no longer starts new calls.
	stopping bool
	// pdLeader is the PD member to try first.
	pdLeader world.NodeID
}

// These are the reasons for which a connection ends. Only errStopped is graceful.
var (
	errBroken    = errors.New("stream broken")
	errKeepalive = errors.New("keepalive timed out")
	errStopped   = errors.New("server stopped")
)

// newConn returns a connection to a node, and starts its handshake. The server's first guess of the PD
// leader is random.
func newConn(a *App, node world.NodeID) *conn {
	members := a.cfg.PD()
	c := &conn{app: a, node: node, pdLeader: members[a.rand.IntN(len(members))].Node}
	c.up = pipe{conn: c, fill: c.sendCalls}
	c.down = pipe{conn: c, fill: c.sendResponses}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.store = tikvrpc.Store{Host: host{conn: c}, Node: node}
	c.up.send(c.accept)
	return c
}

// accept responds to the client's handshake, or refuses the connection if the node is down.
func (c *conn) accept() {
	if c.incarnation = c.app.w.Incarnation(c.node); c.incarnation == 0 {
		c.endServer(errBroken)
	}
	c.toClient(func() {
		for _, p := range c.unary {
			p.Complete(nil, nil)
		}
		c.isOpen, c.unary = true, nil
	})
}

// sendCalls sends the queued calls of the batch stream. The server starts them in order.
func (c *conn) sendCalls() {
	for _, m := range c.calls.Take() {
		c.toServer(func() {
			batch := &tikvpb.BatchCommandsRequest{}
			must(wire.Unmarshal(m, batch))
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

// sendResponses sends the queued responses of the batch stream, and completes a graceful stop once
// no call is open.
func (c *conn) sendResponses() {
	for len(c.responses) > 0 {
		n, size := tikvrpc.NextBatch(c.responses)
		m := tikvrpc.AppendBatch(make([]byte, 0, size), c.responses[:n])
		c.responses = c.responses[n:]
		c.open -= n
		c.toClient(func() {
			batch := &tikvpb.BatchCommandsResponse{}
			must(wire.Unmarshal(m, batch))
			c.liveness.OnResponse(c.app.w.Now())
			c.calls.Receive(batch)
		})
	}
	if c.stopping && c.open == 0 {
		c.endServer(errStopped)
	}
}

// invoke makes a unary call, and decodes the result into response. serve executes the call on the
// server side, and passes the result to its second argument.
func (c *conn) invoke(
	call, response proto.Message, timeout time.Duration, serve func(proto.Message, func(proto.Message, error)),
) error {
	p := c.app.newPending()
	// Both messages are encoded, so that client and server share no memory.
	sent := wire.Marshal(call)
	got := call.ProtoReflect().New().Interface()
	var reply []byte
	c.unary = append(c.unary, p)
	c.toServer(func() {
		must(wire.Unmarshal(sent, got))
		serve(got, func(resp proto.Message, err error) {
			reply = wire.Marshal(resp)
			c.toClient(func() { p.Complete(nil, err) })
		})
	})
	err := p.wait(timeout)
	c.unary = slices.DeleteFunc(c.unary, func(o *pendingCall) bool { return o == p })
	if err == nil {
		must(wire.Unmarshal(reply, response))
	}
	return err
}

// invokeStore makes a unary call to the store. The response is nil if there is an error.
func (c *conn) invokeStore(call wire.Call, timeout time.Duration) (proto.Message, error) {
	body := wire.KindOf(call).Response.New().Interface()
	serve := func(got proto.Message, onReply func(proto.Message, error)) {
		c.store.Start(c.ctx, got.(wire.Call), func(resp proto.Message) { onReply(resp, nil) })
	}
	if err := c.invoke(call, body, timeout, serve); err != nil {
		return nil, err
	}
	return body, nil
}

// toServer sends a message, for which read runs on arrival unless the server has ended or is
// stopping by then.
func (c *conn) toServer(read func()) {
	c.up.send(func() {
		if c.isServing() && !c.stopping {
			read()
		}
	})
	c.maybeBreak()
}

// toClient sends a message, for which read runs on arrival. It does nothing if the server has
// ended.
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

// endClient fails the client's open calls, and notifies the server after the messages in flight.
// The next call opens a new connection, but calls are refused for a while if this one has never opened.
// It is idempotent.
func (c *conn) endClient(cause error) {
	if c.calls.Ended() {
		return
	}
	if c.isOpen {
		delete(c.app.conns, c.node)
	} else {
		c.app.w.After(c.app.randDuration(kvclient.ReconnectDelayMax), func() { delete(c.app.conns, c.node) })
	}
	c.calls.End(cause, cause == errStopped)
	for _, p := range c.unary {
		p.Complete(nil, fmt.Errorf("%w: %w", world.ErrReset, cause))
	}
	c.up.send(func() { c.endServer(cause) })
}

// endServer cancels the server's work, and notifies the client after the messages in flight. It is
// idempotent.
func (c *conn) endServer(cause error) {
	if c.ctx.Err() == nil {
		c.cancel()
		c.down.send(func() { c.endClient(cause) })
	}
}
