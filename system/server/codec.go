package server

import (
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
	"ordeal/system/tikvrpc"
)

// codec extends gRPC's protobuf codec in three ways. It decodes batches of calls with the generated
// decoder, and can send messages that are already encoded.
// It also releases a response's tikvrpc.Hold once gRPC has sent the response, which happens after
// the call has returned.
type codec struct{ encoding.CodecV2 }

// Marshal implements encoding.CodecV2.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *tikvrpc.HeldResponse:
		b, err := proto.Marshal(m.Message)
		if err != nil {
			return nil, err
		}
		return c.Marshal(&tikvrpc.Encoded{Bytes: b, Holds: holdPool{m.Hold}})
	case *tikvrpc.Encoded:
		b := m.Bytes
		if m.Holds == nil {
			return mem.BufferSlice{mem.SliceBuffer(b)}, nil
		}
		for _, h := range m.Holds {
			h.Keep()
		}
		return mem.BufferSlice{mem.NewBuffer(&b, holdPool(m.Holds))}, nil
	}
	return c.CodecV2.Marshal(v)
}

// Unmarshal implements encoding.CodecV2.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	batch, isBatch := v.(*tikvpb.BatchCommandsRequest)
	switch {
	case !isBatch:
		return c.CodecV2.Unmarshal(data, v)
	case len(data) == 1:
		return wire.Unmarshal(data[0].ReadOnlyData(), batch)
	}
	// gRPC's pool would clear a buffer of 1 MiB for any message above 32 KiB.
	return wire.Unmarshal(data.Materialize(), batch)
}

// holdPool acts as the mem.BufferPool of one message, in order to release its holds.
type holdPool []*tikvrpc.Hold

// Get implements mem.BufferPool.
func (holdPool) Get(n int) *[]byte { return new(make([]byte, n)) }

// Put implements mem.BufferPool. gRPC calls it after sending or dropping the message.
func (all holdPool) Put(*[]byte) {
	for _, h := range all {
		h.Release()
	}
}
