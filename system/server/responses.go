package server

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// The size of a response is unknown until the store has produced it, and reserving the worst case
// would allow only a few calls at a time. So a read runs first. If its response does not fit into
// the budget, the read drops it, waits for that much memory, and runs again.

const (
	// mediumResponseBytes is the size up to which a scan or batch get stays in responsePool, where
	// it does not wait behind larger ones.
	mediumResponseBytes = 2 << 20
	// partBytes is the size of the largest reply of the store to one part of a read.
	partBytes = region.ScanBytesMax + region.MaxValueSize
	// scanDepositBytes is reserved before a scan runs, which bounds the number of concurrent scans. A short
	// read needs none if its client's last response was small, so it does not delay small transactions.
	scanDepositBytes = 512 << 10
	// discountMax is the highest factor by which a write reserves less than it could return.
	discountMax = 16
	// regionBytes bounds a region in a response of PD, which may list both of its keys twice.
	regionBytes = 4*region.MaxKeySize + 1<<10
	// listedRegionsMax is the number of such regions for which a call reserves memory at most. PD's
	// limit on the size of a scan keeps longer lists near that amount.
	listedRegionsMax = 1024
	// noResponseMemory is the reason for which a call fails after it has waited for too long.
	noResponseMemory = "no memory for the response; read the pending responses, or make fewer concurrent calls"
)

// depositBytes returns the memory to reserve for what a short request may expand into: a list in a
// response of PD, or the deletions of a range.
func depositBytes(req proto.Message) int {
	switch r := req.(type) {
	case *pdpb.ScanRegionsRequest:
		return min(cmp.Or(max(int(r.GetLimit()), 0), listedRegionsMax), listedRegionsMax) * regionBytes
	case *pdpb.QueryRegionRequest:
		return min(len(r.GetIds())+len(r.GetKeys())+len(r.GetPrevKeys()), listedRegionsMax) * regionBytes
	case *kvrpcpb.DeleteRangeRequest:
		return 2 * partBytes
	}
	return 0
}

// storeRequest holds the arguments of tikvrpc.Host.Start.
type storeRequest struct {
	to      world.Addr
	body    *ordealpb.Request
	timeout time.Duration
	onReply func(reply any, err error)
}

// Start implements tikvrpc.Host. It charges the values in the reply to the call of ctx, except for
// those that Scan covers.
func (h *host) Start(ctx context.Context, to world.Addr, request any, timeout time.Duration, onReply func(any, error)) {
	body := request.(*ordealpb.Request)
	r := storeRequest{to: to, body: body, timeout: timeout, onReply: onReply}
	switch worst := returnedBytesMax(body); {
	case body.GetGet() != nil || body.GetTxn().GetGet() != nil:
		h.startGet(callOf(ctx), r)
	case worst > 0:
		h.startReturningValues(callOf(ctx), r, worst)
	default:
		h.World.Start(to, body, timeout, onReply)
	}
}

// startGet sends a get to the store, and repeats it until its reply fits into the budget.
func (h *host) startGet(c *call, r storeRequest) {
	h.World.Start(r.to, r.body, r.timeout, func(reply any, err error) {
		size := replySize(reply)
		if size > callBytes && !c.response.tryResize(size+callBytes) {
			// The margin allows for the fields besides the value, whose sizes vary.
			go c.reserveThen(size+2*callBytes, memoryWaitMax, r, func() { h.startGet(c, r) })
			return
		}
		r.onReply(reply, err)
	})
}

// returnedBytesMax returns the size of the values that a write may return.
func returnedBytesMax(req *ordealpb.Request) int {
	lock := req.GetTxn().GetPessimisticLock()
	switch {
	case req.GetCas() != nil:
		return region.MaxValueSize
	case lock.GetReturnValues() || lock.GetWakeUpMode() == kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock:
		return min(len(lock.GetMutations())*region.MaxValueSize, region.BatchBytesMax)
	}
	return 0
}

// startReturningValues sends a write that may return up to worst bytes. A write cannot be repeated,
// so it reserves memory first: the worst case, or less once the connection's last such writes have
// returned little.
func (h *host) startReturningValues(c *call, r storeRequest, worst int) {
	send := func() {
		h.World.Start(r.to, r.body, r.timeout, func(reply any, err error) {
			size := replySize(reply)
			switch {
			case size > worst/discountMax:
				c.conn.smallReturns.Store(0)
			case err == nil && errorReason(wire.Inner(reply.(*ordealpb.Response))) == "":
				c.conn.smallReturns.Add(1)
			}
			c.settleResponse(size)
			r.onReply(reply, err)
		})
	}
	expected := worst / int(min(1+c.conn.smallReturns.Load(), discountMax))
	if c.response.tryResize(expected) {
		send()
		return
	}
	go c.reserveThen(expected, r.timeout, r, send)
}

// reserveThen waits for the memory of a response, and then calls send. It refuses r instead if the
// call ends or the timeout passes first.
func (c *call) reserveThen(bytes int, timeout time.Duration, r storeRequest, send func()) {
	c.response.release()
	if c.response.resize(c, bytes, timeout) != nil || c.Err() != nil {
		r.onReply(nil, fmt.Errorf("%w: %s", world.ErrRefused, noResponseMemory))
		return
	}
	send()
}

// replySize returns the encoded size of the store's reply, or 0 if there is none.
func replySize(reply any) int {
	if resp, ok := reply.(*ordealpb.Response); ok {
		return wire.Size(resp)
	}
	return 0
}

// Scan implements tikvrpc.Host. It runs the read until its response fits into the budget, and
// responds with ServerIsBusy if a wait takes longer than memoryWaitMax.
func (*host) Scan(ctx context.Context, req wire.Call, read func(tikvrpc.Reserve) proto.Message) proto.Message {
	s := &scan{call: callOf(ctx), region: req.GetContext().GetRegionId(), needed: scanDepositBytes}
	if readsFewKeys(req) && s.window.hasGrown() {
		s.needed = 0
	}
	for s.awaitNeeded() {
		resp := read(s.reserve)
		if s.needed > 0 {
			continue
		}
		if size := wire.Footprint(resp); s.isLarge() || s.tryCover(size) {
			s.settleResponse(size)
			return resp
		}
	}
	return wire.Reject(req, region.ServerIsBusy(noResponseMemory), "")
}

// ExpectsLittle implements tikvrpc.Host.
func (*host) ExpectsLittle(ctx context.Context, _ wire.Call) bool {
	return callOf(ctx).window.hasGrown()
}

// TryCover implements tikvrpc.Host.
func (*host) TryCover(ctx context.Context, resp proto.Message) bool {
	size := wire.Footprint(resp)
	return size <= callBytes || (size <= mediumResponseBytes && callOf(ctx).response.tryResize(size))
}

// readsFewKeys reports whether a batch get or a scan returns at most tikvrpc.FewKeys values.
func readsFewKeys(req wire.Call) bool {
	switch r := req.(type) {
	case interface{ GetKeys() [][]byte }:
		return len(r.GetKeys()) <= tikvrpc.FewKeys
	case *kvrpcpb.RawScanRequest:
		return r.GetLimit() <= tikvrpc.FewKeys
	case *kvrpcpb.ScanRequest:
		return r.GetLimit() <= tikvrpc.FewKeys
	}
	return false
}

// scan is a call that reads several keys, possibly in parts.
type scan struct {
	*call
	region uint64
	// needed is the number of bytes to reserve before the next attempt. It is 0 during an attempt,
	// until that runs out of memory.
	needed int
}

// isLarge reports whether the response is in scanPool. It then reserves each part in advance.
func (s *scan) isLarge() bool { return s.response.account == &s.conn.accounts[scanPool] }

// awaitNeeded reserves the memory for an attempt, and reports whether it succeeded. The scan holds
// none while it waits.
func (s *scan) awaitNeeded() bool {
	bytes := s.needed
	s.needed = 0
	s.response.release()
	return bytes == 0 || s.response.resize(s.call, bytes, memoryWaitMax) == nil
}

// tryCover charges the bytes that a scan has read without a reservation. If it returns false, the
// attempt must end.
func (s *scan) tryCover(bytes int) bool {
	if bytes <= max(callBytes, s.response.bytes) {
		return true
	}
	if bytes > mediumResponseBytes {
		s.response.reset(&s.conn.accounts[scanPool])
	}
	if s.response.tryResize(bytes) {
		return true
	}
	s.needed = min(2*bytes, mediumResponseBytes) // doubling bounds the number of attempts
	if s.isLarge() {
		s.needed = partBytes
	}
	return false
}

// reserve implements tikvrpc.Reserve.
func (s *scan) reserve(bytes int) *errorpb.Error {
	// The response and its encoding exist together, beside the rest of the heap.
	if limit := min(region.ScanResponseBytesMax, debug.SetMemoryLimit(-1)/3); int64(bytes) > limit {
		return region.Invalid(s.region, fmt.Sprintf("response exceeds %d MiB; request fewer keys", limit>>20))
	}
	if !s.isLarge() && !s.tryCover(bytes) {
		return region.ServerIsBusy(noResponseMemory) // Scan repeats the read
	}
	if s.isLarge() && s.response.resize(s.call, bytes+partBytes, memoryWaitMax) != nil {
		return region.ServerIsBusy(noResponseMemory)
	}
	return nil
}
