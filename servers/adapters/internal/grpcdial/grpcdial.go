// Package grpcdial makes the faults of single clients reach their gRPC connections. The
// adapters that speak gRPC share it.
package grpcdial

import (
	"context"
	"net"
	"sync/atomic"

	"google.golang.org/grpc"

	"ordeal/servers"
)

// Options returns the options of one connection, which then dials with servers.DialerOf the context of its
// first call. gRPC itself dials in the background, with a context of its own.
func Options() []grpc.DialOption {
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
