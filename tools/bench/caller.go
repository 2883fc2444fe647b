package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"ordeal/cluster/daemon/local"
	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
)

// storeConn is a connection to a store. It sends one request and returns the response, or an error
// if the connection has failed or the request has timed out.
type storeConn func(wire.Call) (proto.Message, error)

// newStoreConn returns a connection over c. If batched is set, all of its requests share one
// BatchCommands stream, which stays open until c is closed.
func newStoreConn(c *grpc.ClientConn, batched bool) (storeConn, error) {
	if !batched {
		return unaryConn(c), nil
	}
	bidirectional := &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}
	stream, err := c.NewStream(context.Background(), bidirectional, "/tikvpb.Tikv/BatchCommands")
	if err != nil {
		return nil, fmt.Errorf("BatchCommands: %w", err)
	}
	b := &batcher{stream: stream, calls: make(chan call, batchWaitMax)}
	b.alive, b.fail = context.WithCancelCause(context.Background())
	go b.send()
	go b.receive()
	return b.roundTrip, nil
}

// unaryConn returns a connection that makes one gRPC call per request.
func unaryConn(c *grpc.ClientConn) storeConn {
	return func(req wire.Call) (proto.Message, error) {
		ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
		defer cancel()
		kind := wire.KindOf(req)
		resp := kind.Response.New().Interface()
		err := c.Invoke(ctx, "/tikvpb.Tikv/"+kind.Method, req, resp)
		return resp, err
	}
}

const (
	// batchMax is the maximum number of requests in one message, as in TiKV's client.
	batchMax = 128
	// batchWaitMax is the maximum number of requests waiting to be sent.
	batchWaitMax = 1024
)

// batcher combines waiting requests into one message, as TiKV's client does.
type batcher struct {
	// stream is written only by send and read only by receive, as gRPC requires.
	stream grpc.ClientStream
	// alive ends when the stream fails, with the error that receive passes to fail as its cause.
	alive context.Context
	fail  context.CancelCauseFunc
	// calls holds the requests that wait to be sent.
	calls chan call
	// lastID is the ID of the latest request. IDs start at 1 and are never reused.
	lastID atomic.Uint64
	// pending maps the ID of each unanswered request to the channel for its response.
	pending sync.Map
}

// call is a request with the ID that its response repeats.
type call struct {
	id  uint64
	req *tikvpb.BatchCommandsRequest_Request
}

// send writes the waiting requests to the stream until it fails. It never waits to fill a batch, so
// batches grow only under load.
func (b *batcher) send() {
	for {
		var first call
		select {
		case first = <-b.calls:
		case <-b.alive.Done():
			return
		}
		m := &tikvpb.BatchCommandsRequest{
			Requests:   []*tikvpb.BatchCommandsRequest_Request{first.req},
			RequestIds: []uint64{first.id},
		}
		for len(b.calls) > 0 && len(m.Requests) < batchMax {
			next := <-b.calls
			m.Requests = append(m.Requests, next.req)
			m.RequestIds = append(m.RequestIds, next.id)
		}
		if err := b.stream.SendMsg(m); err != nil {
			return // any error ends the stream, and receive learns the cause
		}
	}
}

// receive passes each response to its caller until the stream fails. A message may answer requests
// of several batches, in any order.
func (b *batcher) receive() {
	for {
		m := &tikvpb.BatchCommandsResponse{}
		if err := b.stream.RecvMsg(m); err != nil {
			b.fail(fmt.Errorf("BatchCommands: %w", err))
			return
		}
		for i, id := range m.GetRequestIds() {
			waiter, ok := b.pending.LoadAndDelete(id)
			if !ok {
				continue
			}
			respCh := waiter.(chan *tikvpb.BatchCommandsResponse_Response)
			respCh <- m.GetResponses()[i]
		}
	}
}

// roundTrip implements storeConn. It is safe for concurrent use. A request that times out is not
// withdrawn, and may still be sent and take effect.
func (b *batcher) roundTrip(req wire.Call) (proto.Message, error) {
	ctx, cancel := context.WithTimeout(b.alive, opTimeout)
	defer cancel()

	id := b.lastID.Add(1)
	respCh := make(chan *tikvpb.BatchCommandsResponse_Response, 1) // a late response must not block receive
	b.pending.Store(id, respCh)
	defer b.pending.Delete(id)
	wrapped := wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, req)
	select {
	case b.calls <- call{id: id, req: wrapped}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	select {
	case resp := <-respCh:
		return wire.Inner(resp), nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// connsMax is the number of connections that the clients of one side share.
const connsMax = 9

// dial returns n connections to addr. Each connects at its first call.
func dial(addr string, n int) ([]*grpc.ClientConn, error) {
	var conns []*grpc.ClientConn
	for range n {
		c, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			closeConns(conns)
			return nil, err
		}
		conns = append(conns, c)
	}
	return conns, nil
}

// closeConns closes all connections.
func closeConns(conns []*grpc.ClientConn) {
	for _, c := range conns {
		_ = c.Close() // fails only if already closed
	}
}

// freeAddrs returns n unused local addresses.
func freeAddrs(n int) ([]string, error) {
	var addrs []string
	for range n {
		addr, err := local.ReservePort(0)
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}
