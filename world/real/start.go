package real

import (
	"fmt"
	"time"

	"ordeal/world"
)

// Start calls an actor of a node in this process without blocking, so that one goroutine can have
// many calls in flight. The request and the reply are passed by reference, as Event.Message and
// Reply.Message. The actor may still read the request after a call has failed.
//
// The callback is called exactly once, with the same errors as Proc.Call. It runs on one of the
// world's goroutines or before Start returns, and must neither block nor call the world. Calls in
// flight are reset when the node or the world stops.
func (w *World) Start(to world.Addr, request any, timeout time.Duration, then func(reply any, err error)) {
	l, _ := w.localIncarnation(to.Node)
	c := &call{callback: then, deadline: w.Now().Add(timeout)}
	if err := w.postLocal(l, to, c, world.Event{From: world.Addr{Node: to.Node}, Message: request}); err != nil {
		then(nil, err)
	}
}

// postLocal registers the call c and delivers its request e to an actor of the incarnation l. l is
// nil if the node is down. Unless postLocal returns an error, the call will be completed.
func (w *World) postLocal(l *incarnation, to world.Addr, c *call, e world.Event) error {
	if l == nil || !l.local.register(c) {
		w.refused.Add(1)
		return fmt.Errorf("%w: node %d is down", world.ErrRefused, to.Node)
	}
	e.Kind = world.EventRequest
	e.Call = localConn<<32 | world.CallID(c.id)
	// If take finds nothing, a timeout or a shutdown has completed the call, which must not fail
	// twice.
	if !l.post(to.Actor, e) && l.local.take(c.id) != nil {
		w.refused.Add(1)
		return fmt.Errorf("%w: actor %s does not exist or its inbox is full", world.ErrRefused, to)
	}
	return nil
}

// complete delivers the result of a local call to its caller.
func (c *call) complete(r callResult) {
	if c.callback != nil {
		c.callback(r.message, r.err)
		return
	}
	c.done <- r
}
