package transport

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/wire"
	"ordeal/internal/socket"
)

// codec is gRPC's codec for calls to stores. It sends a []byte as an already encoded message.
type codec struct{}

// Name implements encoding.CodecV2.
func (codec) Name() string { return "proto" }

// Marshal implements encoding.CodecV2.
func (codec) Marshal(v any) (mem.BufferSlice, error) {
	encoded, isEncoded := v.([]byte)
	if !isEncoded {
		encoded = wire.Marshal(v.(proto.Message))
	}
	return mem.BufferSlice{mem.SliceBuffer(encoded)}, nil
}

// Unmarshal implements encoding.CodecV2. No field of a store's response aliases its encoding.
func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	joined := data.MaterializeToBuffer(&joinBuffers)
	defer joined.Free()
	return wire.Unmarshal(joined.ReadOnlyData(), v.(proto.Message))
}

// joinBuffers holds the buffers in which the frames of a message are joined.
var joinBuffers socket.Pool
