package transport

import (
	"context"
	"sync"

	"google.golang.org/grpc"

	"ordeal/internal/proto/pdpb"
	"ordeal/system/kvclient/multiplex"
)

// timestampBatcher requests timestamps from one PD member, one batch at a time.
type timestampBatcher struct {
	// requestMu is held during a request.
	requestMu sync.Mutex

	// mu guards rounds.
	mu     sync.Mutex
	rounds multiplex.Timestamps[chan struct{}]
}

// take obtains one timestamp and stores it in the given response.
func (t *timestampBatcher) take(
	ctx context.Context, conn *grpc.ClientConn, header *pdpb.RequestHeader, dst *pdpb.TsoResponse,
) error {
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
	ctx, cancel := context.WithTimeout(context.Background(), pdRequestTimeout)
	defer cancel()
	r.Err = conn.Invoke(ctx, "/pdpb.PD/Tso", req, &r.Resp)
	close(r.Waiting)
}
