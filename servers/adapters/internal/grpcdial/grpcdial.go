// Package grpcdial opens the gRPC connections of adapters. The connections never send a request
// twice, and are subject to the network faults that target a single client.
package grpcdial

import (
	"context"
	"net"
	"net/url"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"ordeal/servers"
)

// NewConn returns a connection to address that is established by its first call.
//
// WithDisableRetry leaves gRPC's transparent retries enabled, which resend a request that the
// server claims not to have processed. That claim comes from the system under test, so the retry
// buffer is disabled too: gRPC then keeps no copy of a request that it could send again.
func NewConn(address string, options ...grpc.DialOption) *grpc.ClientConn {
	target := url.URL{Scheme: "passthrough", Path: "/" + address}
	options = append(options,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(),
		grpc.WithDisableRetry(),
		grpc.WithDefaultCallOptions(grpc.MaxRetryRPCBufferSize(0)),
	)
	conn, err := grpc.NewClient(target.String(), append(options, dialerOptions()...)...)
	if err != nil {
		panic(err) // the target is escaped, and the options are constant
	}
	return conn
}

// dialerOptions makes one connection use the servers.Dialer in the context of its first call. The
// dialer must be remembered, because gRPC dials in the background with a context of its own.
func dialerOptions() []grpc.DialOption {
	var dialer atomic.Pointer[servers.Dialer]
	remember := func(ctx context.Context) {
		if dialer.Load() == nil {
			dialer.Store(new(servers.DialerOf(ctx)))
		}
	}
	unary := func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn,
		invoke grpc.UnaryInvoker, options ...grpc.CallOption,
	) error {
		remember(ctx)
		return invoke(ctx, method, in, out, conn, options...)
	}
	stream := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
		open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		remember(ctx)
		return open(ctx, desc, conn, method, options...)
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		remember(ctx) // the connection may have been opened without a call
		return (*dialer.Load())(ctx, "tcp", address)
	}
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream), grpc.WithContextDialer(dial),
	}
}
