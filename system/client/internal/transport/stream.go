package transport

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// releaseHoldMax bounds the time for which a release of locks waits for another call to share its write.
const releaseHoldMax = 2 * time.Millisecond

// stream carries batched calls to one store, in frames or over BatchCommands. It is not reused after an error.
type stream struct {
	// frames is nil unless the stream has opened a connection of frames. writing is held during its writes.
	frames   *frameConn
	writing  sync.Mutex
	created  time.Time
	liveness kvclient.Liveness
	// opened is closed once the stream has opened or failed.
	opened chan struct{}
	// notify signals the sender that calls are queued. Its capacity is 1.
	notify chan struct{}
	// isShared is set if several calls were pending at the last response.
	isShared atomic.Bool

	// mu guards the following fields.
	mu    sync.Mutex
	calls multiplex.Calls
	// hold runs while all unsent calls are releases, and then wakes the sender.
	hold      *time.Timer
	isHolding bool
}

// now returns the time on the clock of s.liveness.
func (s *stream) now() world.Time { return world.Time(time.Since(s.created)) }

// responseChan is the channel on which a caller waits. It buffers the single response.
type responseChan chan batchResponse

// Complete implements multiplex.Caller.
func (ch responseChan) Complete(resp proto.Message, err error) {
	ch <- batchResponse{resp: resp, err: err}
}

// batchResponse is the outcome of one call, not of a whole batch.
type batchResponse struct {
	resp proto.Message
	err  error
}

func newStream() *stream {
	s := &stream{created: time.Now(), opened: make(chan struct{}), notify: make(chan struct{}, 1)}
	s.hold = time.AfterFunc(kvclient.Forever, s.wakeSender)
	s.hold.Stop()
	return s
}

// streamCall is a call that was added to a stream.
type streamCall struct {
	stream *stream
	id     uint64
	// response is reused by later calls.
	response responseChan
}

// CallStores implements kvclient.ConcurrentCaller. It sends each call on the stream to its store,
// and waits for the responses. The timeout covers both opening the streams and waiting. A call
// whose stream has not opened by then was not sent, and its error wraps world.ErrRefused.
func (c *Caller) CallStores(calls []kvclient.StoreCall, timeout time.Duration) {
	c.timer.Reset(timeout)
	defer c.timer.Stop()
	isRelease := !slices.ContainsFunc(calls, func(c kvclient.StoreCall) bool { return !wire.IsRelease(c.Call) })
	isAlone := false
	if !isRelease {
		defer c.net.storeLatency.addSince(time.Now())
		isAlone = c.net.waiting.Add(1) == 1
		defer c.net.waiting.Add(-1)
	}
	for len(c.pending) < len(calls) {
		c.pending = append(c.pending, streamCall{response: make(responseChan, 1)})
	}
	// A store that is slow to connect must not delay the calls on open streams.
	var connecting []int
	for i := range calls {
		p := &c.pending[i]
		var err error
		switch p.stream, err = c.net.stream(calls[i].To.Node, calls[i].Call); {
		case err != nil:
			calls[i].Err = fmt.Errorf("%w: %w", world.ErrRefused, err)
		case p.stream.isOpen():
			calls[i].Err = c.start(calls[i].Call, p)
		default:
			connecting = append(connecting, i)
		}
	}
	for i := range calls {
		if calls[i].Err == nil && !slices.Contains(connecting, i) {
			c.pending[i].stream.flush(isRelease, isAlone)
		}
	}
	inTime := true
	for _, i := range connecting {
		if inTime {
			_, inTime = receive(c, c.pending[i].stream.opened)
		}
		if inTime {
			calls[i].Err = c.start(calls[i].Call, &c.pending[i])
			c.pending[i].stream.wakeSender()
		} else {
			calls[i].Err = fmt.Errorf("%w: no connection within %v", world.ErrRefused, timeout)
		}
	}

	for i := range calls {
		got := batchResponse{err: calls[i].Err}
		if got.err == nil {
			got = c.await(c.pending[i])
		}
		calls[i].Response, calls[i].Err = multiplex.Result(calls[i].Call, got.resp), got.err
	}
}

// errNeedsUnary is the error for a call that BatchCommands cannot carry.
var errNeedsUnary = errors.New("the call needs a method of its own")

// start adds a call to the stream of p, which must have opened or failed. It does not send the call.
func (c *Caller) start(call wire.Call, p *streamCall) (err error) {
	if p.stream.frames == nil && multiplex.IsUnary(call) {
		return errNeedsUnary
	}
	call.GetContext().ClusterId = c.net.clusterID.Load()
	p.id, err = p.stream.add(call, p.response)
	return err
}

// await returns the result of a call.
func (c *Caller) await(p streamCall) batchResponse {
	if got, ok := receive(c, p.response); ok {
		return got
	}
	// Abandon completes the call unless its response has just arrived. Either way, the channel gets
	// exactly one result, which must be consumed before the channel is reused.
	p.stream.mu.Lock()
	p.stream.calls.Abandon(p.id)
	p.stream.mu.Unlock()
	return <-p.response
}

// receive receives from ch, or returns false once the caller's timer or context has expired.
func receive[T any](c *Caller, ch <-chan T) (got T, ok bool) {
	// Check the channel first, since a select chooses at random among the ready cases.
	select {
	case got = <-ch:
		return got, true
	default:
	}
	select {
	case got = <-ch:
		return got, true
	case <-c.timer.C:
		c.timer.Reset(0) // the other calls have timed out too
	case <-c.ctx.Done():
		c.expire()
	}
	return got, false
}

// add queues a call. The ID lets the caller abandon the call.
func (s *stream) add(call wire.Call, respCh responseChan) (id uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls.Add(call, respCh)
}

// flush arranges for the queued calls to be sent, without blocking. A caller that is alone writes them itself,
// since no other call will join them, and waking the sender would cost as much.
func (s *stream) flush(isRelease, isAlone bool) {
	switch {
	case isRelease:
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.isHolding {
			s.isHolding = true
			s.hold.Reset(releaseHoldMax)
		}
	case s.frames == nil || !isAlone || !s.tryWrite():
		s.wakeSender()
	}
}

func (s *stream) wakeSender() {
	select {
	case s.notify <- struct{}{}:
	default:
	}
}

// take returns the messages to send. It returns false instead if they exceed a size.
func (s *stream) take(bytesMax int) (messages [][]byte, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls.UnsentBytes() > bytesMax {
		return nil, false
	}
	if s.isHolding {
		s.isHolding = false
		s.hold.Stop()
	}
	return s.calls.Take(), true
}

// isOpen reports whether the stream has opened or failed.
func (s *stream) isOpen() bool {
	select {
	case <-s.opened:
		return true
	default:
		return false
	}
}

func (s *stream) isEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls.Ended()
}

// run opens the stream and receives responses until the stream breaks or the connection is closed.
// It starts the sender. If the stream cannot be opened, run ends it before closing s.opened, so
// that waiting callers see the failure.
func (s *stream) run(n *Network, conn *grpc.ClientConn) {
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	if s.frames = n.dialFrames(ctx, conn); s.frames != nil {
		s.calls.IsFramed = true
		close(s.opened)
		go func() {
			s.send(ctx, s.writeFrames)
			// The reader may yet receive responses, and the reason for the failure.
			time.AfterFunc(kvclient.ReconnectDelayMax, cancel)
		}()
		s.end(s.receiveFrames())
		return
	}
	rpc, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true},
		"/tikvpb.Tikv/BatchCommands", grpc.ForceCodec(codec{}))
	if err != nil {
		s.end(err)
		close(s.opened)
		return
	}
	close(s.opened)

	go func() {
		s.send(ctx, func() (err error) {
			messages, _ := s.take(math.MaxInt)
			for ; len(messages) > 0 && err == nil; messages = messages[1:] {
				err = rpc.SendMsg(messages[0])
			}
			return err
		})
		// RecvMsg normally reports why a send has failed. But gRPC may have moved the stream to a new
		// connection, where it would stay open without a sender.
		select {
		case <-ctx.Done():
		case <-time.After(kvclient.ReconnectDelayMax):
			cancel()
		}
	}()
	for {
		batch := &tikvpb.BatchCommandsResponse{}
		if err := rpc.RecvMsg(batch); err != nil {
			s.end(err)
			return
		}
		s.liveness.OnResponse(s.now())
		s.mu.Lock()
		s.isShared.Store(s.calls.Pending() > 1)
		s.calls.Receive(batch)
		s.mu.Unlock()
	}
}

// send calls sendQueued whenever there may be calls, until the stream ends or that fails.
func (s *stream) send(ctx context.Context, sendQueued func() error) {
	for {
		select {
		case <-s.notify:
		case <-ctx.Done():
			return
		}
		// Callers woken by the same response tend to call again together. Yield, so that they can
		// share a message.
		if s.isShared.Load() {
			runtime.Gosched()
		}
		if sendQueued() != nil {
			return
		}
	}
}

// end fails all pending calls. The status ABORTED means that the store has not started them.
func (s *stream) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls.End(err, status.Code(err) == codes.Aborted)
}
