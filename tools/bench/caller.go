package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/tikvpb"
)

// storeConn is a connection to a store, shared by many clients.
type storeConn interface {
	put(context.Context, *kvrpcpb.RawPutRequest) (*kvrpcpb.RawPutResponse, error)
	get(context.Context, *kvrpcpb.RawGetRequest) (*kvrpcpb.RawGetResponse, error)
}

func newStoreConn(c *grpc.ClientConn, batched bool) (storeConn, error) {
	if !batched {
		return unaryConn{c}, nil
	}
	stream, err := c.NewStream(context.Background(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true},
		"/tikvpb.Tikv/BatchCommands")
	if err != nil {
		return nil, fmt.Errorf("BatchCommands: %w", err)
	}
	b := &batcher{stream: stream, calls: make(chan call, batchWaitMax)}
	go b.send()
	go b.receive()
	return b, nil
}

// unaryConn sends each request as a separate unary gRPC call.
type unaryConn struct{ c *grpc.ClientConn }

func (s unaryConn) put(ctx context.Context, req *kvrpcpb.RawPutRequest) (*kvrpcpb.RawPutResponse, error) {
	resp := &kvrpcpb.RawPutResponse{}
	return resp, s.c.Invoke(ctx, "/tikvpb.Tikv/RawPut", req, resp)
}

func (s unaryConn) get(ctx context.Context, req *kvrpcpb.RawGetRequest) (*kvrpcpb.RawGetResponse, error) {
	resp := &kvrpcpb.RawGetResponse{}
	return resp, s.c.Invoke(ctx, "/tikvpb.Tikv/RawGet", req, resp)
}

const (
	// batchMax is the maximum number of requests in one message, as in TiKV's client.
	batchMax = 128
	// batchWaitMax is the maximum number of requests waiting to be sent.
	batchWaitMax = 1024
)

// batcher combines waiting requests into one message, as TiKV's client does.
type batcher struct {
	stream  grpc.ClientStream
	calls   chan call
	lastID  atomic.Uint64
	pending sync.Map // request id -> chan *tikvpb.BatchCommandsResponse_Response
}

type call struct {
	id  uint64
	req *tikvpb.BatchCommandsRequest_Request
}

func (b *batcher) send() {
	for first := range b.calls {
		m := &tikvpb.BatchCommandsRequest{}
		for one, more := first, true; more; {
			m.Requests, m.RequestIds = append(m.Requests, one.req), append(m.RequestIds, one.id)
			if len(m.Requests) == batchMax {
				break
			}
			select {
			case one = <-b.calls:
			default:
				more = false
			}
		}
		if b.stream.SendMsg(m) != nil {
			return // waiting callers time out
		}
	}
}

func (b *batcher) receive() {
	for {
		m := &tikvpb.BatchCommandsResponse{}
		if b.stream.RecvMsg(m) != nil {
			return
		}
		for i, id := range m.GetRequestIds() {
			if to, ok := b.pending.LoadAndDelete(id); ok {
				to.(chan *tikvpb.BatchCommandsResponse_Response) <- m.GetResponses()[i]
			}
		}
	}
}

func (b *batcher) roundTrip(ctx context.Context, req *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, error) {
	id, respCh := b.lastID.Add(1), make(chan *tikvpb.BatchCommandsResponse_Response, 1)
	b.pending.Store(id, respCh)
	select {
	case b.calls <- call{id, req}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case resp := <-respCh:
		return resp, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (b *batcher) put(ctx context.Context, req *kvrpcpb.RawPutRequest) (*kvrpcpb.RawPutResponse, error) {
	resp, err := b.roundTrip(ctx, &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawPut{RawPut: req}})
	return resp.GetRawPut(), err
}

func (b *batcher) get(ctx context.Context, req *kvrpcpb.RawGetRequest) (*kvrpcpb.RawGetResponse, error) {
	resp, err := b.roundTrip(ctx, &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawGet{RawGet: req}})
	return resp.GetRawGet(), err
}
