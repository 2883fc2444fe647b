package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// An envelope is a message whose only oneof has a field for each kind of request or response:
// ordealpb.Request and PDRequest, an element of a BatchCommands message, and their responses.

// nestedEnvelopeField is the field of ordealpb.Request and Response that holds transactional calls.
// Its value is another envelope, an element of BatchCommands.
const nestedEnvelopeField = "txn"

// Inner returns the message in an envelope, or nil if the envelope is empty or the kind is unknown.
func Inner(envelope proto.Message) proto.Message {
	m := envelope.ProtoReflect()
	f := m.WhichOneof(m.Descriptor().Oneofs().Get(0))
	if f == nil {
		return nil
	}
	inner := m.Get(f).Message().Interface()
	if f.Name() == nestedEnvelopeField {
		return Inner(inner)
	}
	return inner
}

// Wrap puts inner into the first field of its type in an empty envelope, and returns the envelope.
// It panics if there is no such field.
func Wrap[M proto.Message](envelope M, inner proto.Message) M {
	m := envelope.ProtoReflect()
	in := inner.ProtoReflect()
	fields := m.Descriptor().Oneofs().Get(0).Fields()
	kind := in.Descriptor()
	for i := range fields.Len() {
		if f := fields.Get(i); f.Message() == kind {
			m.Set(f, protoreflect.ValueOfMessage(in))
			return envelope
		}
	}
	f := fields.ByName(nestedEnvelopeField)
	if f == nil {
		panic(fmt.Sprintf("wire: %T has no field for %T", envelope, inner))
	}
	Wrap(m.Mutable(f).Message().Interface(), inner)
	return envelope
}
