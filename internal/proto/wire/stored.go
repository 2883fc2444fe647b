package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// A stateError reports that a node's own state, on its disk or in its Raft log, is invalid. Both
// are checksummed, so the cause is a bug or the disk of another program, and the node cannot go on.
type stateError struct{ error }

// Must panics if err, the result of interpreting a node's own state, is not nil. The format and its
// arguments describe the operation. See [Recover].
func Must(err error, format string, args ...any) {
	if err != nil {
		panic(stateError{fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)})
	}
}

// MustDecode decodes a message from a node's disk or Raft log, and fails like [Must]. Empty data,
// such as the value of a missing key, decodes as the zero message. Do not use it for network input.
func MustDecode[T any, M interface {
	*T
	proto.Message
}](data []byte) M {
	m := M(new(T))
	Must(proto.Unmarshal(data, m), "decode %T", m)
	return m
}

// Recover turns a panic of [Must] into an error, so that a node that is starting can reject its
// disk. It must be deferred. Other panics continue.
func Recover(err *error) {
	panicked := recover()
	if bad, ok := panicked.(stateError); ok {
		*err = bad.error
	} else if panicked != nil {
		panic(panicked)
	}
}
