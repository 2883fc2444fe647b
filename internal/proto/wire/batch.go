package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/tikvpb"
)

// Field numbers in BatchCommands. Its request and response messages have one field per kind of
// call, with matching numbers. The region error is field 1 of every response except the
// coprocessor's, where it is field 2.
const (
	coprocessor            = 22
	regionError            = 1
	coprocessorRegionError = 2
)

// Refuse returns a response to call that carries a region error, even if the kind of call is
// unknown.
func Refuse(call *tikvpb.BatchCommandsRequest_Request, why *errorpb.Error) *tikvpb.BatchCommandsResponse_Response {
	m := call.ProtoReflect()
	number, _, _ := protowire.ConsumeTag(m.GetUnknown())
	if f := m.WhichOneof(m.Descriptor().Oneofs().Get(0)); f != nil {
		number = f.Number()
	}
	resp := &tikvpb.BatchCommandsResponse_Response{}
	if number < protowire.MinValidNumber {
		return resp // the request is empty
	}
	field := protowire.Number(regionError)
	if number == coprocessor {
		field = coprocessorRegionError
	}
	refusal := protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), Marshal(why))
	b := protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), refusal)
	if err := proto.Unmarshal(b, resp); err != nil {
		panic(fmt.Sprintf("wire: build error response for call %d: %v", number, err))
	}
	return resp
}
