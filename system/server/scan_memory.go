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

// The answer to a scan stays in memory until its client has read it. So scans wait while too many bytes are unread.

const (
	// scansMax is how many scans are executed at a time. Each may add 32 MiB to what is unread.
	scansMax = 4
	// unreadMax bounds the bytes of unread answers, and connUnreadMax those of one connection.
	unreadMax, connUnreadMax = 96 << 20, 8 << 20
	// heldBytesMin is the least size of an answer that is counted.
	heldBytesMin = 16 << 10
	// readMax is how long a client may take to read an answer. Then its connection is closed.
	readMax = 30 * time.Second
	// unreadPause is the time between two looks at the unread bytes.
	unreadPause = 2 * time.Millisecond
	// fewKeys is how many keys a batch may read without counting as a scan.
	fewKeys = 16
)

// scans admits the scans of a store.
type scans struct {
	running chan struct{}
	unread  atomic.Int64
}

func newScans() *scans { return &scans{running: make(chan struct{}, scansMax)} }

// Scan executes a scan when there is room for it, and refuses it if there is none within tikvrpc.CallMax.
func (s *scans) Scan(ctx context.Context, req wire.Call, scan func() proto.Message) proto.Message {
	if batch, ok := req.(interface{ GetKeys() [][]byte }); ok && len(batch.GetKeys()) <= fewKeys {
		return scan()
	}
	who, _ := peer.FromContext(ctx)
	c := who.Addr.(connAddr).conn
	if !s.admit(ctx, c) {
		return wire.Reject(req, region.ServerIsBusy("too many scans wait, or their answers are not read"), "")
	}
	defer func() { <-s.running }()
	resp := scan()
	size := int64(proto.Size(resp))
	if size < heldBytesMin {
		return resp
	}
	s.unread.Add(size)
	c.unread.Add(size)
	late := time.AfterFunc(readMax, func() { c.Close() })
	free := sync.OnceFunc(func() {
		late.Stop()
		s.unread.Add(-size)
		c.unread.Add(-size)
	})
	unwatch := context.AfterFunc(c.open, free)
	release := func() {
		unwatch()
		free()
	}
	return &tikvrpc.HeldAnswer{Message: resp, Hold: &tikvrpc.Hold{Release: release, Keep: context.AfterFunc(ctx, release)}}
}

// admit waits for room. Only one scan of a connection competes at a time, so connections take turns.
func (s *scans) admit(ctx context.Context, c *conn) bool {
	ctx, cancel := context.WithTimeout(ctx, tikvrpc.CallMax)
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
			if s.unread.Load() < unreadMax { // scans have ended meanwhile
				return true
			}
			<-s.running
		}
		time.Sleep(unreadPause)
	}
	return false
}
