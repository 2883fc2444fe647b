package tikvrpc

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
)

// FuzzBatch checks that every call in an arbitrary message converts to a request that a store can
// decode, and has a matching response type.
func FuzzBatch(f *testing.F) {
	put := &kvrpcpb.RawPutRequest{
		Context: &kvrpcpb.Context{RegionId: 1, MaxExecutionDurationMs: 7},
		Key:     []byte("a"),
		Value:   []byte("1"),
	}
	seed, err := proto.Marshal(&tikvpb.BatchCommandsRequest{
		RequestIds: []uint64{1, 2},
		Requests: []*tikvpb.BatchCommandsRequest_Request{
			{Cmd: &tikvpb.BatchCommandsRequest_Request_RawPut{RawPut: put}},
			{
				Cmd: &tikvpb.BatchCommandsRequest_Request_RawScan{
					RawScan: &kvrpcpb.RawScanRequest{Limit: 1, Reverse: true},
				},
			},
		},
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Add([]byte("\x0a\x00"))
	f.Fuzz(func(t *testing.T, message []byte) {
		batch := &tikvpb.BatchCommandsRequest{}
		if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(message, batch) != nil {
			return
		}
		for _, one := range batch.GetRequests() {
			req, ok := wire.Inner(one).(wire.Call)
			if !ok || one.GetGetHealthFeedback() != nil {
				continue
			}
			rejection := BatchResponse{Response: wire.Reject(req, nil, "no")}
			if m := AppendBatch(nil, []BatchResponse{rejection}); len(m) == 0 {
				t.Fatalf("%T has no response type", req)
			}
			if _, parts := req.(*kvrpcpb.RawBatchDeleteRequest); parts {
				continue
			}
			stripContext(req.GetContext())
			sent := wire.Wrap(&ordealpb.Request{}, req)
			read := &ordealpb.Request{}
			if err := proto.Unmarshal(wire.Marshal(sent), read); err != nil {
				t.Fatalf("decode %v: %v", req, err)
			}
			if !proto.Equal(read, sent) {
				t.Fatalf("%v was decoded as %v", req, read)
			}
		}
	})
}
