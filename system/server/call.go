package server

import (
	"context"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
)

const (
	// callBytes is charged for each call in addition to its request. It covers a goroutine while
	// the call runs, and then a response of up to this size, which is called small.
	callBytes = 8 << 10
	// finishedCallBytes is the size of the bookkeeping of a call that has its response.
	finishedCallBytes = 256
	// elementCopies is the number of decoded forms that an element of a request has at a time, such
	// as those in the call, in its log entry and in the response.
	elementCopies = 4
	// noLockWait is the wait_timeout of a pessimistic lock that must not wait.
	noLockWait = -1
)

// call holds the memory of one call. It is also the call's context, in which the store's
// host finds it.
type call struct {
	context.Context
	conn *connBudget
	// request covers the request and callBytes.
	request claim
	// elements covers the request's lists, unless callBytes does.
	elements claim
	// response covers a response that is not small.
	response claim
	// window is nil unless the call is a read. inWindow is its part of it while it runs.
	window   *readWindow
	inWindow claim
}

// callKey is the context key of a call.
type callKey struct{}

// Value implements context.Context.
func (c *call) Value(key any) any {
	if key == (callKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// callOf returns the call from which ctx is derived. It panics if there is none.
func callOf(ctx context.Context) *call { return ctx.Value(callKey{}).(*call) }

// admitCall returns a call once there is memory for its request, or an error of admit. The call
// must be released.
func (c *connBudget) admitCall(ctx context.Context, requestBytes int, p pause) (*call, error) {
	admitted := &call{Context: ctx, conn: c}
	admitted.response.account = &c.accounts[responsePool]
	admitted.request.account = &c.accounts[callPool]
	if requestBytes > streamWindowBytes {
		admitted.request.account = &c.accounts[requestPool]
	}
	if err := c.admit(ctx, &admitted.request, requestBytes+callBytes, p); err != nil {
		return nil, err
	}
	return admitted, nil
}

// tooManyElements is the error for a call that was not decoded.
type tooManyElements struct{ error }

// decode decodes the call's request into req, once there is memory for its elements. It returns
// tooManyElements, or an error of admit or malformed.
func (c *call) decode(encoded []byte, req proto.Message, p pause) error {
	overhead, err := wire.DecodingOverhead(encoded, req, wire.CallElementsMax)
	if err != nil {
		return tooManyElements{err}
	}
	c.elements.account = &c.conn.accounts[elementPool]
	if overhead > callBytes {
		if err := c.conn.admit(c, &c.elements, elementCopies*overhead, p); err != nil {
			return err
		}
	}
	if err := wire.Unmarshal(encoded, req); err != nil {
		return malformed(err)
	}
	return nil
}

// awaitReader waits while the connection has its share of callPool, which includes its unread
// responses to large requests. It returns an error of admit.
func (c *connBudget) awaitReader(ctx context.Context, p pause) error {
	probe := &claim{account: &c.accounts[callPool]}
	defer probe.release()
	return c.admit(ctx, probe, finishedCallBytes, p)
}

// prepare completes the admission of a call whose request has been decoded, or returns an error of
// admit. A read waits for the window, and other calls for their depositBytes. A call that may wait for
// a lock moves to lockPool; if that is full, it will report the lock at once, as if its wait had
// timed out.
func (c *call) prepare(req proto.Message, window *readWindow, p pause) error {
	if weight := readWeight(req); weight > 0 {
		c.window = window
		c.inWindow.account = &window.account
		return c.conn.admit(c, &c.inWindow, weight, p)
	}
	locks := &c.conn.accounts[lockPool]
	if lock, ok := req.(*kvrpcpb.PessimisticLockRequest); ok && !(c.request.tryMove(locks) && c.elements.tryMove(locks)) {
		lock.WaitTimeout = noLockWait
	}
	if deposit := depositBytes(req); deposit > streamWindowBytes {
		return c.conn.admit(c, &c.response, deposit, p)
	}
	return nil
}

// finish replaces the call's request by its response in the budget. It never waits. Whatever the
// claim response does not cover counts in callPool, so that a client must read it before it can
// start many more calls.
func (c *call) finish(resp proto.Message) {
	if c.window != nil {
		c.window.leave(&c.inWindow, c.response.bytes)
	}
	c.elements.release()
	size := wire.Footprint(resp)
	c.settleResponse(min(size, c.response.bytes))
	uncovered := max(size-c.response.bytes, 0)
	calls := &c.conn.accounts[callPool]
	if c.request.account != calls || uncovered > c.request.bytes {
		c.request.reset(calls)
		c.request.settle(uncovered + finishedCallBytes)
	}
}

// settleResponse replaces a reservation by the actual size of a response. It never waits.
func (c *call) settleResponse(bytes int) {
	if bytes <= callBytes {
		c.response.release()
		return
	}
	c.response.settle(bytes)
}

// release returns the call's memory. It is idempotent.
func (c *call) release() {
	c.inWindow.release()
	c.request.release()
	c.elements.release()
	c.response.release()
}
