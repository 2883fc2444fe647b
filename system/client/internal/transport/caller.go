package transport

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// Caller implements kvclient.Caller, for one operation at a time.
type Caller struct {
	net  *Network
	rand *rand.Rand
	// ctx is the context of the current operation; see Begin.
	ctx context.Context
	// deadline is the result of Begin.
	deadline world.Time
	// skipped is the time by which Now is ahead after expire. It includes the sleeps that were cut
	// short, because an operation that extends its own deadline would otherwise retry in a busy
	// loop.
	skipped time.Duration
	// timer is reused by successive stream calls.
	timer *time.Timer
	// pending describes the current stream calls, and is reused by the next ones.
	pending []streamCall
}

var _ kvclient.ConcurrentCaller = (*Caller)(nil)

// NewCaller returns a Caller that uses the connections of n.
func (n *Network) NewCaller() *Caller {
	return &Caller{
		net:   n,
		rand:  rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		timer: time.NewTimer(kvclient.Forever),
	}
}

// Begin starts an operation that is limited by ctx, which must have a deadline. It returns that
// deadline on the clock of Now.
func (c *Caller) Begin(ctx context.Context) (deadline world.Time) {
	c.ctx = ctx
	c.skipped = 0
	end, _ := ctx.Deadline()
	c.deadline = min(world.Time(end.Sub(c.net.startTime)), c.Now().Add(kvclient.Forever))
	return c.deadline
}

// Now implements kvclient.Caller.
func (c *Caller) Now() world.Time { return world.Time(time.Since(c.net.startTime) + c.skipped) }

// expire makes the operation time out, by advancing Now to its deadline.
func (c *Caller) expire() {
	if now := c.Now(); now < c.deadline {
		c.skipped += c.deadline.Sub(now)
	}
}

// Rand implements kvclient.Caller.
func (c *Caller) Rand() *rand.Rand { return c.rand }

// Sleep implements kvclient.Caller. It returns early if the operation's context ends, or the
// network is closed.
func (c *Caller) Sleep(d time.Duration) {
	select {
	case <-time.After(d):
		return
	case <-c.ctx.Done():
	case <-c.net.ctx.Done():
	}
	c.expire()
	c.skipped += d
}

// call runs the invoke function on the connection to a node, and converts the resulting error to
// one of the errors defined in package world.
func (c *Caller) call(
	to world.Addr, timeout time.Duration, invoke func(context.Context, *grpc.ClientConn) error,
) error {
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	var sent atomic.Bool
	conn, err := c.net.conn(to.Node)
	if err == nil {
		err = invoke(context.WithValue(ctx, sentKey{}, &sent), conn)
	}
	if c.ctx.Err() != nil {
		c.expire()
	}
	switch {
	case err == nil:
		return nil
	case !sent.Load() || isRejection(err):
		// Only ErrRefused promises that the call had no effect.
		return fmt.Errorf("%w: %w", world.ErrRefused, err)
	case status.Code(err) == codes.DeadlineExceeded || status.Code(err) == codes.Canceled:
		return fmt.Errorf("%w: %w", world.ErrTimeout, err)
	}
	return fmt.Errorf("%w: %w", world.ErrReset, err)
}

// isRejection reports whether the gRPC status of err shows that the server did not start the call.
func isRejection(err error) bool {
	switch status.Code(err) {
	case codes.Unauthenticated, codes.PermissionDenied, codes.Unimplemented, codes.InvalidArgument:
		return true
	}
	return false
}

// CallStore implements kvclient.Caller.
func (c *Caller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	if kvclient.IsUnrepeatable(call) {
		s, err := c.net.stream(to.Node, nil /* call */) // the stream of the probes
		if err != nil {
			return nil, fmt.Errorf("%w: %w", world.ErrRefused, err)
		}
		if err := s.liveness.Await(c, to, s.now(), timeout); err != nil {
			return nil, err
		}
	}
	if !multiplex.IsUnary(call) && !new(tikvpb.BatchCommandsRequest_Request).SetContent(call) {
		return nil, unsupportedError(call)
	}
	// Only a unary call stops when its caller gives up.
	if _, mustStop := call.(*kvrpcpb.DeleteRangeRequest); !mustStop {
		began := c.Now()
		calls := []kvclient.StoreCall{{To: to, Call: call}}
		if c.CallStores(calls, timeout); calls[0].Err != errNeedsUnary {
			return calls[0].Response, calls[0].Err
		}
		timeout -= c.Now().Sub(began)
	}
	call.GetContext().ClusterId = c.net.clusterID.Load()

	kind := wire.KindOf(call)
	body := kind.Response.New().Interface()
	err := c.call(to, timeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		err := conn.Invoke(ctx, "/tikvpb.Tikv/"+kind.Method, call, body, grpc.ForceCodec(codec{}))
		if isRejection(err) { // no store would accept the call, so it must not be retried
			body = wire.Reject(call, nil, cmp.Or(status.Convert(err).Message(), err.Error()))
			return nil
		}
		return err
	})
	return multiplex.Result(call, body), err
}

// unsupportedError returns the error for an administrative request.
func unsupportedError(request any) error {
	return fmt.Errorf("%w: this client cannot send %T; use `ordeal ctl`", kvclient.ErrInvalid, request)
}

// CallPD implements kvclient.Caller for regions, stores and timestamps.
func (c *Caller) CallPD(to world.Addr, req *ordealpb.PDRequest, timeout time.Duration) (*ordealpb.PDResponse, error) {
	resp := &ordealpb.PDResponse{}
	header := &pdpb.RequestHeader{ClusterId: c.net.clusterID.Load()}
	err := c.call(to, timeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		// respHeader points to the header field of the response, whatever the response's type.
		var respHeader **pdpb.ResponseHeader
		switch b := req.GetBody().(type) {
		case *ordealpb.PDRequest_GetRegion:
			got := &pdpb.GetRegionResponse{}
			b.GetRegion.Header = header
			resp.Body = &ordealpb.PDResponse_GetRegion{GetRegion: got}
			respHeader = &got.Header
			err = conn.Invoke(ctx, "/pdpb.PD/GetRegion", b.GetRegion, got)
		case *ordealpb.PDRequest_GetStore:
			got := &pdpb.GetStoreResponse{}
			b.GetStore.Header = header
			resp.Body = &ordealpb.PDResponse_GetStore{GetStore: got}
			respHeader = &got.Header
			err = conn.Invoke(ctx, "/pdpb.PD/GetStore", b.GetStore, got)
		case *ordealpb.PDRequest_Tso:
			got := &pdpb.TsoResponse{}
			resp.Body = &ordealpb.PDResponse_Tso{Tso: got}
			respHeader = &got.Header
			err = c.net.timestampBatcherFor(to.Node).take(ctx, conn, header, got)
		default:
			return unsupportedError(wire.Inner(req))
		}

		// Retrying cannot help, so turn the failure into an error that the client treats as final.
		if isRejection(err) || isCertificateError(err) {
			*respHeader = &pdpb.ResponseHeader{
				Error: &pdpb.Error{Type: pdpb.ErrorType_INVALID_VALUE, Message: status.Convert(err).Message()},
			}
			return nil
		}
		// Adopt the cluster ID of the first response, unless one was configured.
		c.net.clusterID.CompareAndSwap(0, (*respHeader).GetClusterId())
		return err
	})
	if err != nil {
		return nil, err
	}
	c.net.registerStore(resp.GetGetStore().GetStore())
	return resp, nil
}

// isCertificateError reports whether either side rejected the other's TLS certificate. gRPC
// preserves only the text of that error.
func isCertificateError(err error) bool {
	return err != nil &&
		(strings.Contains(err.Error(), "x509: ") || strings.Contains(err.Error(), "remote error: tls: "))
}

// sentHandler records whether any part of a call was sent. An unsent call had no effect.
type sentHandler struct{}

// sentKey is the context key of the *atomic.Bool that sentHandler sets for a call.
type sentKey struct{}

func (sentHandler) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

func (sentHandler) HandleRPC(ctx context.Context, s stats.RPCStats) {
	if _, ok := s.(*stats.OutHeader); ok {
		if sent, ok := ctx.Value(sentKey{}).(*atomic.Bool); ok {
			sent.Store(true)
		}
	}
}

func (sentHandler) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (sentHandler) HandleConn(context.Context, stats.ConnStats)                       {}
