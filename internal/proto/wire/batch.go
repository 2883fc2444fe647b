package wire

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/tikvpb"
)

// Refused begins the message of a key error that rejects an invalid or unsupported transactional
// call.
const Refused = "refused: "

// regionErrorField is the number of the region error in a response.
const regionErrorField = 1

// unimplemented describes the calls of TiKV's batches that a store does not implement, by their
// field number in BatchCommands.
var unimplemented = map[protowire.Number]struct {
	name string
	// errorField is the field of the response that makes a client fail without a retry.
	errorField protowire.Number
	// keyError is set if that field holds a KeyError. Otherwise it holds a string.
	keyError bool
}{
	5:  {name: "Import", errorField: 2},
	11: {name: "GC", errorField: 2, keyError: true},
	22: {name: "Coprocessor", errorField: 4},
	34: {name: "RawCoprocessor", errorField: 2},
	35: {name: "FlashbackToVersion", errorField: 2},
	36: {name: "PrepareFlashbackToVersion", errorField: 2},
	37: {name: "Flush (pipelined writes)", errorField: 2, keyError: true},
	38: {name: "BufferBatchGet (pipelined writes)", errorField: 2, keyError: true},
}

// RejectUnimplemented returns the response to a call of an unknown kind. A gRPC status would end
// the stream and all other calls on it, so the error is in the call's own response.
func RejectUnimplemented(call *tikvpb.BatchCommandsRequest_Request) *tikvpb.BatchCommandsResponse_Response {
	// This build's schema lacks the call, so its number is that of the first unknown field.
	number, _, _ := protowire.ConsumeTag(call.ProtoReflect().GetUnknown())
	kind, known := unimplemented[number]
	name := cmp.Or(kind.name, fmt.Sprintf("call %d of BatchCommands", number))
	reason := fmt.Sprintf("Ordeal does not implement %s; see docs/store/protocol.md", name)
	switch {
	case !known: // its response may have no other error field
		return batchResponse(number, regionErrorField, Marshal(region.Invalid(0, reason)))
	case kind.keyError:
		return batchResponse(number, kind.errorField, Marshal(&kvrpcpb.KeyError{Abort: reason}))
	}
	return batchResponse(number, kind.errorField, []byte(reason))
}

// RejectBatchCall returns an error response for the given call. It carries regionErr or, if invalid
// is not empty, that reason.
func RejectBatchCall(
	call *tikvpb.BatchCommandsRequest_Request, regionErr *errorpb.Error, invalid string,
) *tikvpb.BatchCommandsResponse_Response {
	c, ok := Inner(call).(Call)
	if ok && slices.ContainsFunc(Kinds, func(k Kind) bool { return k.Call == c.ProtoReflect().Type() }) {
		return Wrap(&tikvpb.BatchCommandsResponse_Response{}, Reject(c, regionErr, invalid))
	}
	return RejectUnimplemented(call)
}

// batchResponse returns the response to the call with the given number, with one field set.
func batchResponse(number, field protowire.Number, value []byte) *tikvpb.BatchCommandsResponse_Response {
	resp := &tikvpb.BatchCommandsResponse_Response{}
	if number >= protowire.MinValidNumber { // otherwise the request is empty
		// The schema lacks the response too, so encode it by hand as an unknown field.
		body := protowire.AppendTag(nil, field, protowire.BytesType)
		body = protowire.AppendBytes(body, value)
		tag := protowire.AppendTag(nil, number, protowire.BytesType)
		resp.ProtoReflect().SetUnknown(protowire.AppendBytes(tag, body))
	}
	return resp
}
