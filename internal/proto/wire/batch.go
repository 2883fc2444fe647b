package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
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

// cmd is the name of the oneof with these places.
const cmd = "cmd"

// Inner returns the call or the answer in such a message, nil if it is of a kind that is not known.
func Inner(place proto.Message) proto.Message {
	switch p := place.(type) { // the most frequent kinds, without reflection
	case *tikvpb.BatchCommandsRequest_Request:
		if c := p.GetPrewrite(); c != nil {
			return c
		} else if c := p.GetCommit(); c != nil {
			return c
		}
	case *tikvpb.BatchCommandsResponse_Response:
		if a := p.GetPrewrite(); a != nil {
			return a
		} else if a := p.GetCommit(); a != nil {
			return a
		}
	}
	m := place.ProtoReflect()
	f := m.WhichOneof(m.Descriptor().Oneofs().ByName(cmd))
	if f == nil {
		return nil
	}
	return m.Get(f).Message().Interface()
}

// Wrap puts a call or an answer into its place, which is empty, and returns that.
func Wrap[M proto.Message](place M, inner proto.Message) M {
	switch in := inner.(type) { // the most frequent kinds, without reflection
	case *kvrpcpb.PrewriteRequest:
		any(place).(*tikvpb.BatchCommandsRequest_Request).Cmd = &tikvpb.BatchCommandsRequest_Request_Prewrite{Prewrite: in}
		return place
	case *kvrpcpb.CommitRequest:
		any(place).(*tikvpb.BatchCommandsRequest_Request).Cmd = &tikvpb.BatchCommandsRequest_Request_Commit{Commit: in}
		return place
	case *kvrpcpb.PrewriteResponse:
		any(place).(*tikvpb.BatchCommandsResponse_Response).Cmd = &tikvpb.BatchCommandsResponse_Response_Prewrite{Prewrite: in}
		return place
	case *kvrpcpb.CommitResponse:
		any(place).(*tikvpb.BatchCommandsResponse_Response).Cmd = &tikvpb.BatchCommandsResponse_Response_Commit{Commit: in}
		return place
	}
	m := place.ProtoReflect()
	places := m.Descriptor().Oneofs().ByName(cmd).Fields()
	for i := range places.Len() {
		if f := places.Get(i); f.Message() == inner.ProtoReflect().Descriptor() {
			m.Set(f, protoreflect.ValueOfMessage(inner.ProtoReflect()))
			return place
		}
	}
	panic(fmt.Sprintf("wire: a batch has no place for %T", inner))
}

// Refuse answers a call with an error, even if its kind is not known.
func Refuse(call *tikvpb.BatchCommandsRequest_Request, why *errorpb.Error) *tikvpb.BatchCommandsResponse_Response {
	m := call.ProtoReflect()
	number, _, _ := protowire.ConsumeTag(m.GetUnknown())
	if f := m.WhichOneof(m.Descriptor().Oneofs().ByName(cmd)); f != nil {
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
