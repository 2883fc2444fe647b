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

// Refused begins the message of a key error that rejects an invalid or unsupported transactional call.
const Refused = "refused: "

// regionErrorField is the number of the region error in a response.
const regionErrorField = 1

// unimplemented describes the calls of TiKV's batches that a store does not implement, by their field
// number in BatchCommands. errorField is the field of the response that makes a client fail without a
// retry. It holds a KeyError if keyError is set, and otherwise a string.
var unimplemented = map[protowire.Number]struct {
	name       string
	errorField protowire.Number
	keyError   bool
}{
	5: {"Import", 2, false}, 6: {"Cleanup", 2, true}, 11: {"GC", 2, true}, 22: {"Coprocessor", 4, false},
	34: {"RawCoprocessor", 2, false}, 35: {"FlashbackToVersion", 2, false}, 36: {"PrepareFlashbackToVersion", 2, false},
	37: {"Flush (pipelined writes)", 2, true}, 38: {"BufferBatchGet (pipelined writes)", 2, true},
}

// RejectUnimplemented returns the response to a call of an unknown kind. A gRPC status would end the
// stream and all other calls on it, so the error is in the call's own response.
func RejectUnimplemented(call *tikvpb.BatchCommandsRequest_Request) *tikvpb.BatchCommandsResponse_Response {
	number, _, _ := protowire.ConsumeTag(call.ProtoReflect().GetUnknown())
	kind, known := unimplemented[number]
	why := fmt.Sprintf("Ordeal does not implement %s; see docs/wire.md",
		cmp.Or(kind.name, fmt.Sprintf("call %d of BatchCommands", number)))
	switch {
	case !known: // its response may have no other error field
		return batchResponse(number, regionErrorField, Marshal(region.Invalid(0, why)))
	case kind.keyError:
		return batchResponse(number, kind.errorField, Marshal(&kvrpcpb.KeyError{Abort: why}))
	}
	return batchResponse(number, kind.errorField, []byte(why))
}

// RejectBatchCall returns an error response for the given call. It carries regionErr or, if invalid is
// not empty, that reason.
func RejectBatchCall(
	call *tikvpb.BatchCommandsRequest_Request, regionErr *errorpb.Error, invalid string,
) *tikvpb.BatchCommandsResponse_Response {
	if c, ok := Inner(call).(Call); ok && slices.ContainsFunc(Kinds, func(k Kind) bool { return k.Call == c.ProtoReflect().Type() }) {
		return Wrap(&tikvpb.BatchCommandsResponse_Response{}, Reject(c, regionErr, invalid))
	}
	return RejectUnimplemented(call)
}

// batchResponse returns the response to the call with the given number, with one field set.
func batchResponse(number, field protowire.Number, value []byte) *tikvpb.BatchCommandsResponse_Response {
	resp := &tikvpb.BatchCommandsResponse_Response{}
	if number >= protowire.MinValidNumber { // otherwise the request is empty
		body := protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), value)
		resp.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), body))
	}
	return resp
}
