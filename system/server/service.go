package server

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"ordeal/internal/secure"
)

// unary describes a unary gRPC method, which requires at least the read role. The server has no
// interceptors, so the handler ignores them.
func unary[Q, R any](name string, serve func(context.Context, *Q) (R, error)) grpc.MethodDesc {
	return grpc.MethodDesc{
		MethodName: name,
		Handler: func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			if err := authorize(ctx, secure.Read); err != nil {
				return nil, err
			}
			req := new(Q)
			if err := decode(req); err != nil {
				return nil, err
			}
			return serve(ctx, req)
		},
	}
}

// bidirectional describes a gRPC method whose requests and responses are both streams.
func bidirectional(name string, serve func(grpc.ServerStream) error) grpc.StreamDesc {
	handler := func(_ any, stream grpc.ServerStream) error { return serve(stream) }
	return grpc.StreamDesc{StreamName: name, ServerStreams: true, ClientStreams: true, Handler: handler}
}

// registerService registers a service whose handlers are closures, so it needs no implementation
// value.
func registerService(r grpc.ServiceRegistrar, name string, methods []grpc.MethodDesc, streams ...grpc.StreamDesc) {
	r.RegisterService(&grpc.ServiceDesc{ServiceName: name, Methods: methods, Streams: streams}, nil)
}

// serveEach serves the requests of a stream sequentially. It requires the read role. The role is
// checked only once, when the stream opens. The first error ends the stream.
func serveEach[Q, R any](stream grpc.ServerStream, serve func(context.Context, *Q) (R, error)) error {
	if err := authorize(stream.Context(), secure.Read); err != nil {
		return err
	}
	for {
		req := new(Q)
		err := stream.RecvMsg(req)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		resp, err := serve(stream.Context(), req)
		if err != nil {
			return err
		}
		if err := stream.SendMsg(resp); err != nil {
			return err
		}
	}
}
