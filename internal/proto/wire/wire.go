// Package wire provides helpers for protocol messages. It encodes them deterministically, lists the
// kinds of calls, wraps them in envelopes, and builds error responses.
package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Marshal returns the deterministic encoding of m, which is never nil. It panics if a string in m
// is not valid UTF-8.
func Marshal(m proto.Message) []byte { return Append([]byte{}, m) }

// Append is like Marshal, but appends the encoding to b. Concatenated encodings of one message type
// decode as a single message, with the elements of their repeated fields in order.
func Append(b []byte, m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, m)
	if err != nil {
		panic(fmt.Sprintf("wire: marshal %T: %v", m, err))
	}
	return b
}
