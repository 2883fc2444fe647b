// Package wire provides helpers for protocol messages. It encodes them deterministically, lists the
// kinds of calls, wraps them in envelopes, and builds error responses.
package wire

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/codec"
)

// Marshal returns the deterministic encoding of m, which is never nil. It panics if a string in m
// is not valid UTF-8.
func Marshal(m proto.Message) []byte {
	generated, ok := m.(codec.Message)
	if !ok {
		return Append([]byte{}, m)
	}
	b := make([]byte, generated.EncodedSize())
	generated.PrependTo(b)
	return b
}

// Append is like Marshal, but appends the encoding to b. Concatenated encodings of one message type
// decode as a single message, with the elements of their repeated fields in order.
func Append(b []byte, m proto.Message) []byte {
	if generated, ok := m.(codec.Message); ok {
		size := generated.EncodedSize()
		b = slices.Grow(b, size)[:len(b)+size]
		generated.PrependTo(b)
		return b
	}
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, m)
	if err != nil {
		panic(fmt.Sprintf("wire: marshal %T: %v", m, err))
	}
	return b
}

// Size returns the length of the encoding of m in bytes.
func Size(m proto.Message) int {
	if generated, ok := m.(codec.Message); ok {
		return generated.EncodedSize()
	}
	return proto.Size(m)
}

// Unmarshal replaces m with the message that data encodes, and returns an error if data is
// malformed. It has the same result as proto.Unmarshal, but is faster. RaftMessage.message, the values of raw
// calls and of log entries, and the keys of pairs may alias data.
func Unmarshal(data []byte, m proto.Message) error {
	if decodeKnown(data, m) {
		return nil
	}
	return proto.Unmarshal(data, m)
}

// decodeKnown decodes data with the generated decoder of m, and reports whether that succeeded. If
// so, data also passes [CheckKnown].
func decodeKnown(data []byte, m proto.Message) bool {
	generated, ok := m.(codec.Message)
	return ok && generated.DecodeKnown(data)
}
