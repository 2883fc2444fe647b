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
func (w *World) Start(to world.Addr, request any, timeout time.Duration, callback func(reply any, err error)) {
	inc, _ := w.localIncarnation(to.Node)
	c := &call{callback: callback, deadline: w.Now().Add(timeout)}
	e := world.Event{From: world.Addr{Node: to.Node}, Message: request}
	if err := w.postLocal(inc, to, c, e); err != nil {
		callback(nil, err)
	}
}

// postLocal registers the call c and delivers its request e to an actor of the incarnation inc. inc
// is nil if the node is down. Unless postLocal returns an error, the call will be completed.
func (w *World) postLocal(inc *incarnation, to world.Addr, c *call, e world.Event) error {
	if inc == nil || !inc.local.register(c) {
		w.refused.Add(1)
		return fmt.Errorf("%w: node %d is down", world.ErrRefused, to.Node)
	}
	e.Kind = world.EventRequest
	e.Call = makeCallID(localConn, c.id)
	if inc.post(to.Actor, e) {
		return nil
	}
	if inc.local.take(c.id) == nil {
		// A timeout or a shutdown has completed the call, which must not fail twice.
		return nil
	}
	w.refused.Add(1)
	return fmt.Errorf("%w: actor %s does not exist or its inbox is full", world.ErrRefused, to)
}

// complete delivers the result of a local call to its caller.
func (c *call) complete(r callResult) {
	if c.callback != nil {
		c.callback(r.message, r.err)
		return
	}
	c.done <- r
}
