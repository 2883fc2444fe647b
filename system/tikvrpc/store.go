package tikvrpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// CallTimeout is the timeout for one request to a store, unless the client sets a shorter one.
const CallTimeout = 10 * time.Second

// Host is the environment in which a Store runs. Wait, CallPD and Scan block, and may be
// called only from functions started with Go.
type Host interface {
	// Now returns the current time, on the clock that the deadlines of contexts refer to.
	Now() time.Time
	// ClusterID returns the ID of the store's cluster.
	ClusterID() uint64
	// IsOtherCluster reports whether a request with the given cluster ID must be rejected.
	IsOtherCluster(id uint64) bool
	// Start sends an *ordealpb.Request to the store's actor without waiting. The callback is called
	// once, with an *ordealpb.Response or an error of world.Proc.Call, and must not block. ctx is
	// that of the call, which is charged for the values in the reply. A call may have only one
	// request at a time that returns values.
	Start(ctx context.Context, to world.Addr, request any, timeout time.Duration, onReply func(reply any, err error))
	// Go runs a function concurrently with the caller.
	Go(func())
	// NewSignal returns a Signal that has not been notified.
	NewSignal() Signal
	// Wait calls the start function, and returns once the callback that it passed to that function
	// has been called n times.
	Wait(n int, start func(done func()))
	// CallPD sends a request to the PD leader.
	CallPD(ctx context.Context, req *ordealpb.PDRequest, timeout time.Duration) (*ordealpb.PDResponse, error)
	// Scan runs a read whose response may be large, once enough memory is available. It may run the
	// read several times.
	Scan(ctx context.Context, req wire.Call, scan func(Reserve) proto.Message) proto.Message
	// ExpectsLittle reports whether such a read should first be tried as one request, without Scan.
	ExpectsLittle(ctx context.Context, req wire.Call) bool
	// TryCover charges the response of that attempt to the call, and reports whether there was memory for it.
	TryCover(ctx context.Context, resp proto.Message) bool
}

// Signal wakes one function that was started with Host.Go.
type Signal interface {
	// Notify ends the current Wait, or else the next one. It never blocks.
	Notify()
	// Wait blocks until Notify is called or the timeout elapses. It may return earlier if ctx ends.
	Wait(ctx context.Context, timeout time.Duration)
}

// Reserve is called with the wire.Footprint that a response has reached, before it grows further. It
// may wait for memory. If it returns an error, the read must fail with it.
type Reserve func(bytes int) *errorpb.Error

// Store executes TiKV's calls by sending requests to the actor of one store.
type Store struct {
	// Host provides time, concurrency and the connection to the actor, either real or simulated.
	Host Host
	// Node is the node that runs the store. It determines the store's ID.
	Node world.NodeID
	// Observe, if not nil, is called when a call starts. Its result is called with the response.
	Observe func(wire.Call) func(proto.Message)

	// locks holds the calls that wait for locks.
	locks lockQueues
}

// Start begins executing a call. The callback is called once with the response, and must not block.
func (s *Store) Start(ctx context.Context, req wire.Call, callback func(proto.Message)) {
	if s.Observe != nil {
		observe := s.Observe(req)
		respond := callback
		callback = func(resp proto.Message) {
			observe(resp)
			respond(resp)
		}
	}
	// A call that needs several requests blocks between them, so it runs in Host.Go. All others are
	// passed on directly.
	switch r := req.(type) {
	case *kvrpcpb.RawScanRequest:
		s.startScan(ctx, r, callback, func(reserve Reserve) proto.Message { return s.scan(ctx, r, reserve) })
	case *kvrpcpb.RawBatchGetRequest:
		s.startScan(ctx, r, callback, func(reserve Reserve) proto.Message { return s.batchGet(ctx, r, reserve) })
	case *kvrpcpb.ScanRequest, *kvrpcpb.BatchGetRequest, *kvrpcpb.ScanLockRequest:
		s.startScan(ctx, req, callback, func(reserve Reserve) proto.Message { return s.readInParts(ctx, req, reserve) })
	case *kvrpcpb.RawBatchDeleteRequest:
		s.Host.Go(func() { callback(s.batchDelete(ctx, r)) })
	case *kvrpcpb.RawChecksumRequest:
		s.startScan(ctx, r, callback, func(reserve Reserve) proto.Message { return s.checksum(ctx, r, reserve) })
	case *kvrpcpb.RawGetKeyTTLRequest:
		get := &kvrpcpb.RawGetRequest{Context: r.GetContext(), Key: r.GetKey(), Cf: r.GetCf()}
		s.send(ctx, get, func(resp *ordealpb.Response) {
			got := resp.GetGet() // keys never expire
			callback(&kvrpcpb.RawGetKeyTTLResponse{
				RegionError: got.GetRegionError(),
				Error:       got.GetError(),
				NotFound:    got.GetNotFound(),
			})
		})
	case *kvrpcpb.CleanupRequest:
		s.startCleanup(ctx, r, callback)
	case *kvrpcpb.RawBatchPutRequest:
		if !slices.ContainsFunc(r.GetTtls(), func(ttl uint64) bool { return ttl != 0 }) {
			r.Ttls = nil // TiKV's client sends a 0 for each pair that does not expire
		}
		s.send(ctx, r, func(resp *ordealpb.Response) { callback(wire.Inner(resp)) })
	case *kvrpcpb.PrewriteRequest:
		if !r.GetUseAsyncCommit() {
			r.Secondaries = nil // TiKV's Rust client lists all keys of the transaction in any case
		}
		s.send(ctx, r, func(resp *ordealpb.Response) { callback(wire.Inner(resp)) })
	case *kvrpcpb.ResolveLockRequest:
		if len(r.GetKeys()) > 0 {
			s.send(ctx, r, func(resp *ordealpb.Response) { callback(wire.Inner(resp)) })
		} else {
			s.Host.Go(func() { callback(s.resolveLock(ctx, r)) })
		}
	case *kvrpcpb.SplitRegionRequest, *kvrpcpb.PessimisticLockRequest, *kvrpcpb.PessimisticRollbackRequest,
		*kvrpcpb.DeleteRangeRequest:
		s.Host.Go(func() { callback(s.executeInParts(ctx, req)) })
	default:
		s.send(ctx, req, func(resp *ordealpb.Response) { callback(wire.Inner(resp)) })
	}
}

// startScan runs a read whose response may be large in the background, subject to the host's memory
// limits, and passes the response to callback. A short read first tries to do without the background, which
// costs more than its keys.
func (s *Store) startScan(
	ctx context.Context, req wire.Call, callback func(proto.Message), scan func(Reserve) proto.Message,
) {
	inParts := func() { s.Host.Go(func() { callback(s.Host.Scan(ctx, req, scan)) }) }
	if !fitsOneRequest(req) || !s.Host.ExpectsLittle(ctx, req) {
		inParts()
		return
	}
	s.send(ctx, req, func(resp *ordealpb.Response) {
		raw, _ := req.(*kvrpcpb.RawScanRequest)
		isWhole := !resp.GetMore() || (raw != nil && len(resp.GetScan().GetKvs()) == int(raw.GetLimit()))
		if body := wire.Inner(resp); isWhole && resp.GetError() == "" && s.Host.TryCover(ctx, body) {
			callback(body)
		} else {
			inParts()
		}
	})
}

// FewKeys is the number of keys up to which a scan or a batch get counts as short.
const FewKeys = 16

// fitsOneRequest reports whether a read is short, and the store can take it as it is.
func fitsOneRequest(req wire.Call) bool {
	switch r := req.(type) {
	case *kvrpcpb.RawScanRequest:
		start, end := scanBounds(r)
		return r.GetLimit() > 0 && r.GetLimit() <= FewKeys && (len(end) == 0 || bytes.Compare(start, end) < 0)
	case *kvrpcpb.BatchGetRequest:
		return len(r.GetKeys()) <= FewKeys && len(withoutRepetitions(slices.Clone(r.GetKeys()))) == len(r.GetKeys())
	}
	return false
}

// send passes one call to the store's actor, by reference. The caller may modify the call again
// only after it has received a response without a region error. The callback is called once, with a
// response of the call's kind, and must not block. The response to a put is shared, and must not be
// modified.
func (s *Store) send(ctx context.Context, call wire.Call, callback func(*ordealpb.Response)) {
	req, reqCtx := wire.Wrap(&ordealpb.Request{}, call), call.GetContext()
	if id := reqCtx.GetClusterId(); s.Host.IsOtherCluster(id) {
		// The caller has a stale address for its store. StoreNotMatch makes it query PD again.
		wrong := region.StoreNotMatch(reqCtx.GetPeer().GetStoreId(), 0)
		wrong.Message = fmt.Sprintf("cluster ID mismatch: the request is for cluster %d, this is a store of cluster %d",
			id, s.Host.ClusterID())
		callback(wire.RejectRequest(req, wrong, ""))
		return
	}

	limit := CallTimeout
	if ms := reqCtx.GetMaxExecutionDurationMs(); ms > 0 && ms < uint64(CallTimeout/time.Millisecond) {
		limit = time.Duration(ms) * time.Millisecond
	}
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, end.Sub(s.Host.Now()))
	}

	stripContext(reqCtx)
	s.Host.Start(ctx, world.Addr{Node: s.Node}, req, limit, func(reply any, err error) {
		if err != nil {
			reply = wire.RejectRequest(req, noResponseError(err), "")
		}
		resp := reply.(*ordealpb.Response)
		if !s.locks.isEmpty() {
			s.locks.observe(call, resp, s.Host.Now())
		}
		callback(resp)
	})
}

// stripContext clears the fields of a request context that the store does not use. It does not
// write to a context that is already stripped: the parts of a call share one context, and the store
// may be reading it.
func stripContext(c *kvrpcpb.Context) {
	hasNumbers := c.GetMaxExecutionDurationMs() != 0 || c.GetTerm() != 0 || c.GetClusterId() != 0
	hasBytes := c.GetResourceGroupTag() != nil || len(c.ProtoReflect().GetUnknown()) > 0
	if hasNumbers || hasBytes {
		c.MaxExecutionDurationMs = 0
		c.Term = 0
		c.ResourceGroupTag = nil
		c.ClusterId = 0
		c.ProtoReflect().SetUnknown(nil)
	}
}

// sendAndWait sends a call to the store and blocks until the response arrives.
func (s *Store) sendAndWait(ctx context.Context, call wire.Call) *ordealpb.Response {
	if err := ctx.Err(); err != nil { // the client has disconnected, so skip the remaining parts
		return wire.RejectRequest(wire.Wrap(&ordealpb.Request{}, call), region.ServerIsBusy(err.Error()), "")
	}
	return s.sendAllAndWait(ctx, call)[0]
}

// sendAllAndWait sends requests concurrently and returns their responses, which arrive within
// CallTimeout. The responses are in the order of the requests. A request without a response from
// the store gets a region error instead.
func (s *Store) sendAllAndWait(ctx context.Context, reqs ...wire.Call) []*ordealpb.Response {
	responses := make([]*ordealpb.Response, len(reqs))
	s.Host.Wait(len(reqs), func(done func()) {
		for i, req := range reqs {
			s.send(ctx, req, func(resp *ordealpb.Response) {
				responses[i] = resp
				done()
			})
		}
	})
	return responses
}

// noResponseError returns the region error for a request to which the store did not respond. A
// refused request never reached the store, so the client may retry it. In any other case, a write
// may have taken effect.
func noResponseError(err error) *errorpb.Error {
	if errors.Is(err, world.ErrRefused) {
		return region.ServerIsBusy(err.Error())
	}
	return region.UndeterminedResult(fmt.Sprintf("no response from the store: %v", err))
}
