package tinykv

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"ordeal/harness/adapters/internal/grpcdial"
	"ordeal/workloads"
)

// newConn returns a connection to address that is established by its first call. gRPC keeps no copy
// of a request, so it can never send one twice.
func newConn(address string, options ...grpc.DialOption) *grpc.ClientConn {
	target := url.URL{Scheme: "passthrough", Path: "/" + address}
	options = append(options,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(),
		grpc.WithDisableRetry(),
		grpc.WithDefaultCallOptions(grpc.MaxRetryRPCBufferSize(0), grpc.ForceCodec(codec{})),
	)
	conn, err := grpc.NewClient(target.String(), append(options, grpcdial.Options()...)...)
	if err != nil {
		panic(err) // the target is escaped, and the options are constant
	}
	return conn
}

// connections holds the connections of one client, by address.
type connections map[string]*grpc.ClientConn

// call makes a unary call. Its error wraps workloads.ErrNoEffect if the request was not sent, and
// errors.ErrUnsupported if the server does not know the method.
//
// Unless the server's handler has returned the error, call discards the connection. The next call
// then waits neither for gRPC's backoff nor for TCP's retransmissions after a partition.
func (c connections) call(ctx context.Context, address, method string, request, response any) error {
	if c[address] == nil {
		c[address] = newConn(address)
	}
	var server grpcpeer.Peer // set only if the call has opened a stream
	err := c[address].Invoke(ctx, method, request, response, grpc.Peer(&server))
	if err == nil {
		return nil
	}
	code := status.Code(err)
	if code == codes.Unimplemented {
		return workloads.NoEffect(errors.ErrUnsupported)
	}
	if code != codes.Unknown {
		c.disconnect(address)
	}
	err = errors.New(status.Convert(err).Message())
	if server.Addr == nil {
		return workloads.NoEffect(err)
	}
	return err
}

// disconnect closes the connection to address, which must exist.
func (c connections) disconnect(address string) {
	_ = c[address].Close() // fails only if already closed
	delete(c, address)
}

// close closes all connections.
func (c connections) close() {
	for _, address := range slices.Sorted(maps.Keys(c)) {
		c.disconnect(address)
	}
}
