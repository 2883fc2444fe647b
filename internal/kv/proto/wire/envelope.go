package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/tikvpb"
)

// An envelope is a message whose only oneof has a field for each kind of request or response:
// ordealpb.Request and PDRequest, an element of a BatchCommands message, and their responses.
// The field txn of ordealpb.Request and Response holds transactional calls. Its value is another
// envelope, an element of BatchCommands.

// generatedEnvelope has the methods that protogen generates for an envelope.
type generatedEnvelope interface {
	// Content returns the message in the oneof, or nil.
	Content() any
	// SetContent puts a message into the first field of its type, and reports whether there is one.
	SetContent(any) bool
}

// Inner returns the message in an envelope, or nil if the envelope is empty or the kind is unknown.
func Inner(envelope proto.Message) proto.Message {
	inner, _ := envelope.(generatedEnvelope).Content().(proto.Message)
	switch inner.(type) {
	case *tikvpb.BatchCommandsRequest_Request, *tikvpb.BatchCommandsResponse_Response:
		return Inner(inner)
	}
	return inner
}

// BodyName returns the name of the field that holds the message in an envelope, or "" if the envelope
// is empty.
func BodyName(envelope proto.Message) string {
	m := envelope.ProtoReflect()
	if f := m.WhichOneof(m.Descriptor().Oneofs().Get(0)); f != nil {
		return string(f.Name())
	}
	return ""
}

// Wrap puts inner into the first field of its type in an empty envelope, and returns the envelope.
// It panics if there is no such field.
func Wrap[M proto.Message](envelope M, inner proto.Message) M {
	outer := any(envelope).(generatedEnvelope)
	if outer.SetContent(inner) {
		return envelope
	}
	var nested generatedEnvelope
	switch outer.(type) {
	case *ordealpb.Request:
		nested = &tikvpb.BatchCommandsRequest_Request{}
	case *ordealpb.Response:
		nested = &tikvpb.BatchCommandsResponse_Response{}
	}
	if nested == nil || !nested.SetContent(inner) {
		panic(fmt.Sprintf("wire: %T has no field for %T", envelope, inner))
	}
	outer.SetContent(nested)
	return envelope
}
