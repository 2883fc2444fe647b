package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/system/tikvrpc"
)

// A scan response stays in memory until its client has read it, so scans wait while too many bytes
// are unread.

const (
	// scansMax is the maximum number of concurrent scans. Each may add 32 MiB of unread responses.
	scansMax = 4
	// unreadMax limits the total size of unread responses, in bytes.
	unreadMax = 96 << 20
	// connUnreadMax is the same limit for a single connection.
	connUnreadMax = 8 << 20
	// heldBytesMin is the minimum size of a response that counts toward the limits.
	heldBytesMin = 16 << 10
	// responseReadTimeout is how long a client may take to read a response before its connection is
	// closed.
	responseReadTimeout = 30 * time.Second
	// admissionPollInterval is the interval at which a waiting scan polls the unread bytes.
	admissionPollInterval = 2 * time.Millisecond
	// smallBatchKeysMax is the number of keys that a batch get may read without counting as a scan.
	smallBatchKeysMax = 16
)

// scanLimiter performs admission control for a store's scans.
type scanLimiter struct {
	// running is a semaphore with one element per admitted scan.
	running chan struct{}
	// unread is the total size of the held responses of all connections, in bytes.
	unread atomic.Int64
}

func newScanLimiter() *scanLimiter { return &scanLimiter{running: make(chan struct{}, scansMax)} }

// Scan runs scan once it is admitted. It responds with ServerIsBusy if that takes longer than
// tikvrpc.CallTimeout.
//
// A small batch get needs no admission. For any other read, ctx must belong to a gRPC call on a
// connection of protocolMux. A response of at least heldBytesMin is returned as a
// *tikvrpc.HeldResponse.
func (s *scanLimiter) Scan(ctx context.Context, req wire.Call, scan func() proto.Message) proto.Message {
	if batch, ok := req.(interface{ GetKeys() [][]byte }); ok && len(batch.GetKeys()) <= smallBatchKeysMax {
		return scan()
	}

	remote, _ := peer.FromContext(ctx)
	c := remote.Addr.(connAddr).conn
	if !s.admit(ctx, c) {
		return wire.Reject(req, region.ServerIsBusy("too many pending scans or unread scan responses"), "")
	}
	defer func() { <-s.running }()

	resp := scan()
	size := int64(wire.Size(resp))
	if size < heldBytesMin {
		return resp
	}

	s.unread.Add(size)
	c.unread.Add(size)
	// The bytes are freed once, by whichever comes first: gRPC has sent the response, the
	// connection closes, or the call ends before gRPC has taken the response.
	closeTimer := time.AfterFunc(responseReadTimeout, func() { c.Close() })
	free := sync.OnceFunc(func() {
		closeTimer.Stop()
		s.unread.Add(-size)
		c.unread.Add(-size)
	})
	unwatch := context.AfterFunc(c.ctx, free)
	release := func() {
		unwatch()
		free()
	}
	return &tikvrpc.HeldResponse{
		Message: resp,
		Hold:    &tikvrpc.Hold{Release: release, Keep: context.AfterFunc(ctx, release)},
	}
}

// admit waits until a scan may run. Only one scan per connection competes at a time, which keeps
// admission fair across connections. If it returns true, the caller holds an element of s.running
// and must release it.
func (s *scanLimiter) admit(ctx context.Context, c *conn) bool {
	ctx, cancel := context.WithTimeout(ctx, tikvrpc.CallTimeout)
	defer cancel()
	select {
	case c.nextScan <- struct{}{}:
		defer func() { <-c.nextScan }()
	case <-ctx.Done():
		return false
	}

	for ctx.Err() == nil {
		if c.unread.Load() < connUnreadMax && s.unread.Load() < unreadMax {
			select {
			case s.running <- struct{}{}:
			case <-ctx.Done():
				return false
			}
			// Check again, since other scans may have added responses in the meantime.
			if s.unread.Load() < unreadMax {
				return true
			}
			<-s.running
		}
		time.Sleep(admissionPollInterval)
	}
	return false
}
