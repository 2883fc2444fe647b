package server_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"

	"ordeal/internal/kv/proto/region"
)

// flood is many concurrent calls of one gRPC method.
type flood struct {
	addr, path string
	// requests holds encoded requests, which the calls share.
	requests     [][]byte
	calls, conns int
	// isUnread keeps the calls from reading their responses.
	isUnread bool
}

// outcome counts the ends of the calls of a flood.
type outcome struct {
	responses, responseBytes, errors atomic.Int64
	// lastError is nil while errors is 0.
	lastError atomic.Pointer[error]
}

// add counts the end of a call, unless the flood has been canceled.
func (o *outcome) add(ctx context.Context, responseBytes int, err error) {
	if err == nil {
		o.responses.Add(1)
		o.responseBytes.Add(int64(responseBytes))
	} else if end, _ := ctx.Deadline(); ctx.Err() == nil && (end.IsZero() || time.Now().Before(end)) {
		o.errors.Add(1)
		o.lastError.Store(&err)
	}
}

// run makes the calls, and returns once they or ctx have ended.
func (f flood) run(ctx context.Context, t *testing.T, o *outcome) {
	conns := make([]*grpc.ClientConn, f.conns)
	for i := range conns {
		conn, err := grpc.NewClient(f.addr,
			grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
		require.NoError(t, err)
		defer conn.Close()
		conns[i] = conn
	}
	var calls sync.WaitGroup
	for i := range f.calls {
		calls.Go(func() {
			responseBytes, err := f.call(ctx, conns[i%len(conns)], f.requests[i%len(f.requests)])
			o.add(ctx, responseBytes, err)
		})
	}
	calls.Wait()
}

func (f flood) call(ctx context.Context, conn *grpc.ClientConn, request []byte) (responseBytes int, err error) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, f.path,
		grpc.ForceCodecV2(encodedCodec{}), grpc.MaxCallRecvMsgSize(region.ResponseMessageBytesMax))
	if err != nil {
		return 0, err
	}
	_ = stream.SendMsg(request) // RecvMsg returns the error
	_ = stream.CloseSend()
	if f.isUnread {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	err = stream.RecvMsg(&responseBytes)
	return responseBytes, err
}

// encodedCodec sends encoded requests without a copy, and receives only the sizes of responses.
type encodedCodec struct{}

func (encodedCodec) Name() string { return "proto" }

func (encodedCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (encodedCodec) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*int) = data.Len()
	return nil
}
