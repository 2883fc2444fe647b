package server

import (
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
	"ordeal/system/tikvrpc"
)

// codec is protobuf's, with package wire for batches. It also learns when a held answer has left, which is after the end of
// its call.
type codec struct{ encoding.CodecV2 }

// Marshal implements encoding.CodecV2.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *tikvrpc.HeldAnswer:
		b, err := proto.Marshal(m.Message)
		if err != nil {
			return nil, err
		}
		return c.Marshal(&tikvrpc.Encoded{Bytes: b, Holds: holds{m.Hold}})
	case *tikvrpc.Encoded:
		b := m.Bytes
		if m.Holds == nil {
			return mem.BufferSlice{mem.SliceBuffer(b)}, nil
		}
		for _, h := range m.Holds {
			h.Keep()
		}
		return mem.BufferSlice{mem.NewBuffer(&b, holds(m.Holds))}, nil
	}
	return c.CodecV2.Marshal(v)
}

// Unmarshal implements encoding.CodecV2.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if batch, ok := v.(*tikvpb.BatchCommandsRequest); ok {
		return wire.UnmarshalBatchCalls(data.Materialize(), batch)
	}
	return c.CodecV2.Unmarshal(data, v)
}

// holds are the mem.BufferPool of one message.
type holds []*tikvrpc.Hold

// Get implements mem.BufferPool.
func (holds) Get(n int) *[]byte { return new(make([]byte, n)) }

// Put implements mem.BufferPool: gRPC has sent the message, or has dropped it.
func (all holds) Put(*[]byte) {
	for _, h := range all {
		h.Release()
	}
}
