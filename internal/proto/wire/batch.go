package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/tikvpb"
)

// BatchCommands has a message with a place for each kind of call, and one with a place for each answer. A call and its
// answer have the same number. Answers have the error of the region layer as their first field, but that of the coprocessor
// as its second, after the data.
const (
	coprocessor            = 22
	regionError            = 1
	coprocessorRegionError = 2
)

// Refuse answers a call with an error, even if its kind is not known.
func Refuse(call *tikvpb.BatchCommandsRequest_Request, why *errorpb.Error) *tikvpb.BatchCommandsResponse_Response {
	m := call.ProtoReflect()
	number, _, _ := protowire.ConsumeTag(m.GetUnknown())
	if f := m.WhichOneof(m.Descriptor().Oneofs().Get(0)); f != nil {
		number = f.Number()
	}
	answer := &tikvpb.BatchCommandsResponse_Response{}
	if number < protowire.MinValidNumber {
		return answer // there is no call
	}
	field := protowire.Number(regionError)
	if number == coprocessor {
		field = coprocessorRegionError
	}
	refusal := protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), Marshal(why))
	b := protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), refusal)
	if err := proto.Unmarshal(b, answer); err != nil {
		panic(fmt.Sprintf("wire: refuse call %d: %v", number, err))
	}
	return answer
}
