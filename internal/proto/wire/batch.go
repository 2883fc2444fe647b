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
	coprocessorField            = 22
	regionErrorField            = 1
	coprocessorRegionErrorField = 2
)

// RejectBatchCall returns an error response for the given call that carries regionErr. It works
// even if the kind of call is unknown.
func RejectBatchCall(call *tikvpb.BatchCommandsRequest_Request, regionErr *errorpb.Error) *tikvpb.BatchCommandsResponse_Response {
	m := call.ProtoReflect()
	number, _, _ := protowire.ConsumeTag(m.GetUnknown())
	if f := m.WhichOneof(m.Descriptor().Oneofs().Get(0)); f != nil {
		number = f.Number()
	}
	resp := &tikvpb.BatchCommandsResponse_Response{}
	if number < protowire.MinValidNumber {
		return resp // the request is empty
	}
	field := protowire.Number(regionErrorField)
	if number == coprocessorField {
		field = coprocessorRegionErrorField
	}
	refusal := protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), Marshal(regionErr))
	b := protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), refusal)
	if err := proto.Unmarshal(b, resp); err != nil {
		panic(fmt.Sprintf("wire: build error response for call %d: %v", number, err))
	}
	return resp
}
