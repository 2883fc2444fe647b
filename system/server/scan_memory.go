package server

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/system/tikvrpc"
)

// A scan response stays in memory until its client has read it, so scans wait while too many bytes
// are unread.

const (
	// scansMax is the maximum number of concurrent scans.
	scansMax = 4
	// largeScanBytes is the size beyond which only one response at a time may grow. A response cannot be cut
	// short, because TiKV's clients would then skip the rest of the region.
	largeScanBytes = 32 << 20
	// largeReadPatience is how long other large scans wait for its client to read that response. They occupy
	// the places of small scans meanwhile.
	largeReadPatience = 2 * time.Second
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
	// large is a semaphore for the one response that exceeds largeScanBytes. It is held until that is read.
	large chan struct{}
	// largeReadyAt is the time since which that response is unread, or nil.
	largeReadyAt atomic.Pointer[time.Time]
	// unread is the total size of the held responses of all connections, in bytes.
	unread atomic.Int64
}

func newScanLimiter() *scanLimiter {
	return &scanLimiter{running: make(chan struct{}, scansMax), large: make(chan struct{}, 1)}
}

// Scan runs scan once it is admitted. It responds with ServerIsBusy if that takes longer than
// tikvrpc.CallTimeout.
//
// A small batch get needs no admission. For any other read, ctx must belong to a gRPC call on a
// connection of protocolMux. A response of at least heldBytesMin is returned as a
// *tikvrpc.HeldResponse.
func (s *scanLimiter) Scan(ctx context.Context, req wire.Call, scan func(tikvrpc.Reserve) proto.Message) proto.Message {
	if batch, ok := req.(interface{ GetKeys() [][]byte }); ok && len(batch.GetKeys()) <= smallBatchKeysMax {
		return scan(tikvrpc.ReserveNothing)
	}

	remote, _ := peer.FromContext(ctx)
	c := remote.Addr.(connAddr).conn
	if !s.admit(ctx, c) {
		return wire.Reject(req, region.ServerIsBusy("too many pending scans or unread scan responses"), "")
	}
	defer func() { <-s.running }()

	memory := &reservation{ctx: ctx, region: req.GetContext().GetRegionId(), scanLimiter: s}
	resp := scan(memory.reserve)
	// The excess of the one large response does not count, so that it does not hold up all other scans.
	size := int64(min(wire.Size(resp), largeScanBytes))
	if size < heldBytesMin {
		memory.release()
		return resp
	}

	if memory.isLarge {
		s.largeReadyAt.Store(new(time.Now()))
	}
	s.unread.Add(size)
	c.unread.Add(size)
	// The bytes are freed once, by whichever comes first: gRPC has sent the response, the
	// connection closes, or the call ends before gRPC has taken the response.
	closeTimer := time.AfterFunc(responseReadTimeout, func() { c.Close() })
	free := sync.OnceFunc(func() {
		closeTimer.Stop()
		memory.release()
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

// reservation is one scan's claim to memory beyond largeScanBytes.
type reservation struct {
	*scanLimiter
	ctx    context.Context
	region uint64
	// isLarge is set while the scan holds the semaphore large.
	isLarge bool
}

// reserve implements tikvrpc.Reserve.
func (r *reservation) reserve(bytes int) *errorpb.Error {
	if bytes > region.ScanResponseBytesMax {
		return region.Invalid(r.region,
			fmt.Sprintf("response exceeds %d MiB; request fewer keys", region.ScanResponseBytesMax>>20))
	}
	if bytes <= largeScanBytes || r.isLarge {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, tikvrpc.CallTimeout)
	defer cancel()
	// A channel serves its blocked senders in order. This one must therefore not wake up to poll.
	go func() {
		for ctx.Err() == nil && !r.isLargeOverdue() {
			time.Sleep(admissionPollInterval)
		}
		cancel()
	}()
	select {
	case r.large <- struct{}{}:
		r.isLarge = true
		return nil
	case <-ctx.Done():
		return region.ServerIsBusy("another large scan is running, or its response is unread")
	}
}

// isLargeOverdue reports whether the large response has been unread for largeReadPatience.
func (s *scanLimiter) isLargeOverdue() bool {
	ready := s.largeReadyAt.Load()
	return ready != nil && time.Since(*ready) > largeReadPatience
}

// release ends the reservation. It must be called once.
func (r *reservation) release() {
	if r.isLarge {
		r.largeReadyAt.Store(nil)
		<-r.large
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
			if c.unread.Load() < connUnreadMax && s.unread.Load() < unreadMax {
				return true
			}
			<-s.running
		}
		time.Sleep(admissionPollInterval)
	}
	return false
}
