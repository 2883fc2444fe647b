package server

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
)

const (
	// readWindowMin is the initial size of a readWindow, in concurrent scans or batch gets.
	readWindowMin = 100
	// getWeight is the part of the window that a get takes. It exceeds that of a scan, which is also
	// bounded by its deposit.
	getWeight = 4
	// readWindowMax exceeds what callPool admits.
	readWindowMax = 1024 * getWeight
	// windowScale converts the size of a window to the capacity of its pool, of which the only
	// account gets a part.
	windowScale = shareDivisor + 1
)

// readWindow bounds the concurrent reads of a stream of BatchCommands, or of a connection's unary
// calls. Without it, the store would produce hundreds of large responses just to drop them, while
// other clients wait. As in TCP's slow start, the window grows with each small response, and starts
// again after a large one.
type readWindow struct {
	pool    pool
	account account
}

func newReadWindow() *readWindow {
	w := &readWindow{pool: pool{capacity: readWindowMin * windowScale}}
	w.account.pool = &w.pool
	return w
}

// readWeight returns the part of a window that a call takes, or 0 if it is not a read of values.
func readWeight(req proto.Message) int {
	switch req.(type) {
	case *kvrpcpb.RawGetRequest, *kvrpcpb.RawGetKeyTTLRequest, *kvrpcpb.GetRequest:
		return getWeight
	case *kvrpcpb.RawBatchGetRequest, *kvrpcpb.RawScanRequest, *kvrpcpb.BatchGetRequest, *kvrpcpb.ScanRequest:
		return 1
	}
	return 0
}

// leave releases the claim of a read, and adjusts the window to the memory of its response.
func (w *readWindow) leave(read *claim, responseBytes int) {
	p := &w.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.capacity = min(p.capacity+read.bytes*windowScale, readWindowMax*windowScale)
	if responseBytes > streamWindowBytes {
		p.capacity = readWindowMin * windowScale
	}
	p.set(read, 0)
	p.serveWaiters()
}

// hasGrown reports whether the last response was small.
func (w *readWindow) hasGrown() bool {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	return w.pool.capacity > readWindowMin*windowScale
}
