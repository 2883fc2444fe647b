package server

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/secure"
)

// unary describes a unary gRPC method of PD.
func unary[Q any, R proto.Message](name string, serve func(context.Context, *Q) (R, error)) grpc.StreamDesc {
	handler := func(_ any, rpc grpc.ServerStream) error { return serveNext(rpc, make(chan struct{}, 1), serve) }
	return grpc.StreamDesc{StreamName: name, Handler: handler}
}

// serveNext serves the next request of a stream to PD within the budget. It requires the read role.
// It holds turn from the start of the call until it has sent the response, and fails if turn is taken.
func serveNext[Q any, R proto.Message](
	rpc grpc.ServerStream, turn chan struct{}, serve func(context.Context, *Q) (R, error),
) error {
	stream, err := newStream(rpc, secure.Read)
	if err != nil {
		return err
	}
	req := new(Q)
	c, err := stream.receive(any(req).(proto.Message), pdMessageBytesMax)
	if err != nil {
		return err
	}
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	default:
		c.release()
		return errStopping
	}
	resp, err := serve(c, req)
	if err != nil {
		c.release()
		return err
	}
	return stream.respond(c, resp)
}

// bidirectional describes a gRPC method whose requests and responses are both streams.
func bidirectional(name string, serve func(grpc.ServerStream) error) grpc.StreamDesc {
	handler := func(_ any, stream grpc.ServerStream) error { return serve(stream) }
	return grpc.StreamDesc{StreamName: name, ServerStreams: true, ClientStreams: true, Handler: handler}
}

// registerService registers a service whose handlers are closures, so it needs no implementation
// value. A stream of one request and one response is a unary call whose handler reads the request.
func registerService(r grpc.ServiceRegistrar, name string, methods ...grpc.StreamDesc) {
	r.RegisterService(&grpc.ServiceDesc{ServiceName: name, Streams: methods}, nil)
}

// sequential describes a gRPC method of PD that serves the requests of a stream one at a time. The
// first error ends the stream, and so does the closing of stopping, since clients keep their streams open.
func sequential[Q any, R proto.Message](
	name string, stopping <-chan struct{}, serve func(context.Context, *Q) (R, error),
) grpc.StreamDesc {
	return bidirectional(name, func(stream grpc.ServerStream) error {
		// turn is held during a request. Nothing may be sent once this function has returned.
		turn := make(chan struct{}, 1)
		ended := make(chan error, 1)
		go func() {
			var err error
			for err == nil {
				err = serveNext(stream, turn, serve)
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
	})
}

var errStopping = status.Error(codes.Unavailable, "the node is stopping")
