package transport

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/wire"
)

// codec is gRPC's codec for calls to stores. It sends a []byte as an already encoded message.
//
// The newer interface CodecV2 would save a copy. But a program that also uses an older client of TiKV is
// bound to gRPC 1.65, which lacks it.
type codec struct{}

// Name implements encoding.Codec.
func (codec) Name() string { return "proto" }

// Marshal implements encoding.Codec.
func (codec) Marshal(v any) ([]byte, error) {
	if encoded, isEncoded := v.([]byte); isEncoded {
		return encoded, nil
	}
	return wire.Marshal(v.(proto.Message)), nil
}

// Unmarshal implements encoding.Codec.
func (codec) Unmarshal(data []byte, v any) error { return wire.Unmarshal(data, v.(proto.Message)) }
