package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"ordeal/workloads"
)

// connection returns the client's connection, and creates one if there is none.
func (c *client) connection() *grpc.ClientConn {
	if c.conn == nil {
		c.conn = dialMember(c, grpc.WithUnaryInterceptor(c.intercept))
	}
	return c.conn
}

// kv returns a stub of the KV service. The stub must not be kept, because any failed call replaces
// the connection.
func kv(c *client) pb.KVClient { return pb.NewKVClient(c.connection()) }

// disconnect closes the connection, so that the next call opens a new one. Watches have their own
// connection and continue.
func (c *client) disconnect() {
	if c.conn != nil {
		_ = c.conn.Close() // fails only if already closed
		c.conn = nil
	}
}

// intercept wraps every unary call. It records the response's revision and classifies the error.
//
// The error wraps workloads.ErrNoEffect if the request never reached a connection, if the login
// failed, if it is a rejection, or if the message is in refusals or noEffectErrors. Any other error
// leaves the outcome unknown.
func (c *client) intercept(ctx context.Context, method string, in, out any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	if slices.Contains(options, grpc.CallOption(direct{})) {
		return invoke(ctx, method, in, out, conn, options...)
	}

	c.revision = 0
	var server peer.Peer // set only if the call opened a stream
	options = append(options, grpc.Peer(&server))
	err := invoke(ctx, method, in, out, conn, options...)
	if err == nil {
		c.revision = headerOf(out).GetRevision()
		return nil
	}

	connected := server.Addr != nil
	message := status.Convert(err).Message()
	if connected && refusals[message] != nil {
		return workloads.NoEffect(fmt.Errorf("etcd: %w", refusals[message]))
	}
	if slices.Contains(alarmErrors, message) {
		c.admin().noteAlarm(ctx)
		return responseError(err)
	}
	reason, isFromEtcd := strings.CutPrefix(message, "etcdserver: ")
	if isFromEtcd && slices.Contains(rejectionCodes, status.Code(err)) {
		return workloads.NoEffect(rejection(reason))
	}
	err = fail(ctx, c, err)
	if !connected || strings.HasPrefix(message, loginFailed) {
		return workloads.NoEffect(err)
	}
	return err
}

// fail converts the error of a call and discards the connection. The next call then waits neither
// for gRPC's reconnection backoff nor for TCP retransmissions after a partition.
func fail(ctx context.Context, c *client, err error) error {
	c.disconnect()
	if ctx.Err() != nil {
		return fmt.Errorf("etcd: %w", ctx.Err())
	}
	return responseError(err)
}

// refusals maps the errors with which a healthy member refuses a whole request, before it changes
// anything. The connection remains in use.
var refusals = map[string]error{
	"etcdserver: mvcc: required revision has been compacted":   workloads.ErrCompacted,
	"etcdserver: mvcc: required revision is a future revision": workloads.ErrFutureRevision,
}

// rejection is the reason for which a member has found a request invalid, in itself or in the
// current state. Such a request has no effect, and the connection remains in use.
type rejection string

func (r rejection) Error() string { return "etcd: " + string(r) }

// rejectionCodes lists the codes that etcd's package rpctypes uses only for rejections.
var rejectionCodes = []codes.Code{
	codes.InvalidArgument, codes.NotFound, codes.FailedPrecondition, codes.OutOfRange,
	codes.PermissionDenied, codes.Unauthenticated,
}

// noEffectErrors lists the errors after which a write definitely has no effect, according to etcd's
// server code (processInternalRaftRequestOnce and the appliers). Either they occur before the
// request is proposed, or Raft dropped the proposal.
//
// All other errors are indeterminate, including some that look like rejections:
//   - "request timed out" (with or without a reason), "server stopped", "request canceled" and
//     "context deadline exceeded": the entry may be in the log and commit later.
//   - "database space exceeded": the member that exceeds the quota applies the write and then
//     returns this error.
//   - "leader changed" is specific to reads, so its meaning for a write is unknown.
var noEffectErrors = []string{
	"etcdserver: request is too large",
	"etcdserver: too many requests",
	"raft proposal dropped",
	"etcdserver: rpc not supported for learner",
	"etcdserver: not capable",
	"etcdserver: key is not provided",
	"etcdserver: permission denied",
	"etcdserver: unhealthy cluster",
	"etcdserver: corrupt cluster",
	"etcdserver: re-configuration failed due to not enough started members",
}

// responseError converts a gRPC error. Its code does not determine the outcome, because etcd uses
// the same codes for definite and indeterminate failures.
func responseError(err error) error {
	message := status.Convert(err).Message()
	if status.Code(err) == codes.Unimplemented {
		return fmt.Errorf("etcd: %w: %s", errors.ErrUnsupported, message)
	}
	err = fmt.Errorf("etcd: %s", strings.TrimPrefix(message, "etcdserver: "))
	if slices.Contains(noEffectErrors, message) {
		return workloads.NoEffect(err)
	}
	return err
}
