package server

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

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
// checked only once, when the stream opens. The first error ends the stream, and so does the closing of
// stopping, since clients keep their streams open.
func serveEach[Q, R any](
	stream grpc.ServerStream, stopping <-chan struct{}, serve func(context.Context, *Q) (R, error),
) error {
	if err := authorize(stream.Context(), secure.Read); err != nil {
		return err
	}
	// turn is held during a request. Nothing may be sent once this function has returned.
	turn := make(chan struct{}, 1)
	serveNext := func() error {
		req := new(Q)
		if err := stream.RecvMsg(req); err != nil {
			return err
		}
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		default:
			return errStopping
		}
		resp, err := serve(stream.Context(), req)
		if err != nil {
			return err
		}
		return stream.SendMsg(resp)
	}
	ended := make(chan error, 1)
	go func() {
		err := serveNext()
		for err == nil {
			err = serveNext()
		}
		ended <- err
	}()

	select {
	case err := <-ended:
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	case <-stopping:
		turn <- struct{}{}
		return errStopping
	}
}

var errStopping = status.Error(codes.Unavailable, "the node is stopping")
