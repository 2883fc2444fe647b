package transport

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"ordeal/internal/framing"
	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/pdpb"
)

// Each request costs PD a round of its quorum, however many timestamps it has. After a batch of at
// least busyBatch callers, the next one therefore waits for more. The interval is a fraction of the
// time that stores take to respond, so it adds little to the latency of a transaction.
const (
	busyBatch = 4
	// latencyDivisor gives that fraction, and batchIntervalMax bounds the interval.
	latencyDivisor   = 4
	batchIntervalMax = 10 * time.Millisecond
	// latencySamples is the approximate number of calls in the moving average of their latency.
	latencySamples = 16
)

// movingLatency is an exponential moving average. Of concurrent samples, some may be lost.
type movingLatency struct{ nanoseconds atomic.Int64 }

func (m *movingLatency) get() time.Duration { return time.Duration(m.nanoseconds.Load()) }

// addSince adds the latency of a call that ends now. A single timeout must not dominate the
// average.
func (m *movingLatency) addSince(began time.Time) {
	sample, average := min(time.Since(began), latencyDivisor*batchIntervalMax), m.get()
	m.nanoseconds.Store(int64(average + (sample-average)/latencySamples))
}

// timestampBatcher requests timestamps from one PD member, one batch at a time.
type timestampBatcher struct {
	net *Network
	// requestMu is held during a request, and until the next one may start.
	requestMu sync.Mutex
	// stream carries the requests. It is nil at first and after an error. requestMu guards it.
	stream *timestampStream

	// mu guards rounds.
	mu     sync.Mutex
	rounds multiplex.Timestamps[chan struct{}]
}

// take obtains one timestamp and stores it in the given response.
func (t *timestampBatcher) take(
	ctx context.Context, conn *grpc.ClientConn, header *pdpb.RequestHeader, dst *pdpb.TsoResponse,
) error {
	// A caller that finds the stream idle needs no round, and no further goroutine.
	if t.net.waiting.Load() == 0 && t.requestMu.TryLock() {
		if t.stream != nil {
			defer t.requestMu.Unlock()
			defer context.AfterFunc(ctx, t.stream.cancel)()
			return t.exchange(conn, &pdpb.TsoRequest{Header: header, Count: 1}, dst)
		}
		t.requestMu.Unlock()
	}
	t.mu.Lock()
	r, before := t.rounds.Join()
	if before == 0 {
		// The first caller of a round arranges for its request.
		r.Waiting = make(chan struct{})
		go t.request(conn, header)
	}
	t.mu.Unlock()
	select {
	case <-r.Waiting:
		return r.Share(before, dst)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// request sends the next batch and wakes its callers. The batch keeps growing while an earlier
// request is in progress. It has its own timeout, because it serves several callers.
func (t *timestampBatcher) request(conn *grpc.ClientConn, header *pdpb.RequestHeader) {
	t.requestMu.Lock()
	defer t.requestMu.Unlock()
	t.mu.Lock()
	r, req := t.rounds.Begin(header)
	t.mu.Unlock()
	next := time.Now().Add(t.net.storeLatency.get() / latencyDivisor)
	r.Err = t.exchange(conn, req, &r.Resp)
	close(r.Waiting)
	if req.GetCount() >= busyBatch {
		time.Sleep(time.Until(next))
	}
}

// timestampStream is a connection of frames, or else a stream of the method Tso. Opening one costs more than a
// request.
type timestampStream struct {
	frames *frameConn
	grpc.ClientStream
	cancel context.CancelFunc
}

// exchange sends one request and receives its response, within pdRequestTimeout. The caller must hold
// t.requestMu.
func (t *timestampBatcher) exchange(conn *grpc.ClientConn, req *pdpb.TsoRequest, resp *pdpb.TsoResponse) (err error) {
	ctx := t.net.ctx
	if t.stream == nil {
		t.stream = &timestampStream{}
		ctx, t.stream.cancel = context.WithCancel(ctx)
	}
	s := t.stream
	timeout := time.AfterFunc(pdRequestTimeout, s.cancel)
	defer func() {
		if inTime := timeout.Stop(); err != nil || !inTime {
			s.cancel()
			t.stream = nil
		}
	}()
	if s.frames == nil && s.ClientStream == nil {
		s.frames = t.net.dialFrames(ctx, conn)
	}
	if s.frames != nil {
		return s.frames.exchange(req, resp)
	}
	if s.ClientStream == nil {
		desc := &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}
		if s.ClientStream, err = conn.NewStream(ctx, desc, "/pdpb.PD/Tso"); err != nil {
			return err
		}
	}
	_ = s.SendMsg(req) // RecvMsg reports the error
	return s.RecvMsg(resp)
}

// exchange sends a request for timestamps, and receives its response.
func (c *frameConn) exchange(req *pdpb.TsoRequest, dst *pdpb.TsoResponse) error {
	_, _ = c.Write(multiplex.AppendFrame(nil, framing.Request, 1, req)) // the read reports the error
	_, got, err := c.receive()
	resp, _ := got.(*pdpb.TsoResponse)
	if err != nil || resp.GetHeader() == nil {
		return cmp.Or(err, errors.New("no placement driver leader responded"))
	}
	dst.Header, dst.Count, dst.Timestamp = resp.GetHeader(), resp.GetCount(), resp.GetTimestamp()
	return nil
}
