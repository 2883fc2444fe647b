package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/version"
)

// A stateError reports that a node's own state, on its disk or in its Raft log, is invalid. Both
// are checksummed, so the cause is a bug, another program or another build. The node must stop.
type stateError struct{ error }

// Unwrap returns the cause.
func (e stateError) Unwrap() error { return e.error }

// Must panics if err, the result of interpreting a node's own state, is not nil. The format and its
// arguments describe the operation. See [Recover].
func Must(err error, format string, args ...any) {
	if err != nil {
		panic(stateError{fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)})
	}
}

// MustDecode decodes a message from a node's disk or Raft log, and fails like [Must]. Empty data,
// such as the value of a missing key, decodes as the zero message. If the message has a part that
// this build does not know, MustDecode fails like [MustKnow]. Do not use it for network input.
//
// The schema test of package version freezes each message type that is passed to MustDecode.
func MustDecode[T any, M interface {
	*T
	proto.Message
}](data []byte) M {
	m := M(new(T))
	Must(DecodeStored[T](data, m), "decode %T", m)
	return m
}

// DecodeStored is like [MustDecode], but replaces m, and returns an error if data is malformed. A call
// must name T, so that the schema test finds it.
func DecodeStored[T any, M interface {
	*T
	proto.Message
}](data []byte, m M) error {
	if decodeKnown(data, m) {
		return nil
	}
	if err := proto.Unmarshal(data, m); err != nil {
		return err
	}
	MustKnow(CheckKnown(m.ProtoReflect().Descriptor(), data))
	return nil
}

// MustKnow is like [Must], for an error that describes a part of a node's own state that this build
// does not know. The resulting error wraps version.ErrIncompatible.
func MustKnow(err error) {
	if err != nil {
		Stop(fmt.Errorf("%w: a log entry, snapshot or stored record has an %w; this build supports version %s "+
			"and has applied no part of it: start the node with the newest build in the cluster",
			version.ErrIncompatible, err, version.Supported()))
	}
}

// Stop is like [Must], for an error that needs no further description. Like a crash, the panic
// discards the uncommitted writes and the unsent messages of the node's current step.
func Stop(err error) {
	if err != nil {
		panic(stateError{err})
	}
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
