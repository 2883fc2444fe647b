package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Marshal writes any message. It panics if a text in it is not valid UTF-8, the only thing that protobuf refuses.
func Marshal(m proto.Message) []byte { return marshal([]byte{}, m) }

// marshal appends a message for which this package has no code of its own.
func marshal(b []byte, m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, m)
	if err != nil {
		panic(fmt.Sprintf("wire: marshal a %T: %v", m, err))
	}
	return b
}
