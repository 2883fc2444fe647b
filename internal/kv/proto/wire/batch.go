package wire

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
)

// Refused begins the message of a key error that rejects an invalid or unsupported transactional
// call.
const Refused = "refused: "

// errorType is the type of a response's error field.
type errorType uint8

const (
	textError errorType = iota
	keyError
	regionError
)

// missingCall describes a call of TiKV's protocol that a store does not implement.
type missingCall struct {
	// method is its name in the service tikvpb.Tikv.
	method string
	// batchField is its field in BatchCommands, or 0.
	batchField protowire.Number
	// errorField is the field of the response that makes a client fail without a retry.
	errorField protowire.Number
	errorType  errorType
}

// missingCalls lists the missing calls whose responses can hold an error. Clients take a gRPC status
// for a failure of the store, and retry it until their deadline.
var missingCalls = []missingCall{
	{method: "KvImport", batchField: 5, errorField: 2},
	{method: "KvGC", batchField: 11, errorField: 2, errorType: keyError},
	{method: "RawBatchScan", batchField: 21, errorField: 1, errorType: regionError},
	{method: "Coprocessor", batchField: 22, errorField: 4},
	{method: "RawCoprocessor", batchField: 34, errorField: 2},
	{method: "KvFlashbackToVersion", batchField: 35, errorField: 2},
	{method: "KvPrepareFlashbackToVersion", batchField: 36, errorField: 2},
	{method: "KvFlush", batchField: 37, errorField: 2, errorType: keyError},
	{method: "KvBufferBatchGet", batchField: 38, errorField: 2, errorType: keyError},
	{method: "CoprocessorStream", errorField: 4},
	{method: "BatchCoprocessor", errorField: 2},
	{method: "DelegateCoprocessor", errorField: 5},
	{method: "UnsafeDestroyRange", errorField: 2},
	{method: "MvccGetByKey", errorField: 2},
	{method: "MvccGetByStartTs", errorField: 2},
	{method: "GetLockWaitInfo", errorField: 2},
	{method: "GetLockWaitHistory", errorField: 2},
	{method: "RegisterLockObserver", errorField: 1},
	{method: "CheckLockObserver", errorField: 1},
	{method: "RemoveLockObserver", errorField: 1},
	{method: "PhysicalScanLock", errorField: 1},
	{method: "ReadIndex", errorField: 1, errorType: regionError},
}

// refusal returns the encoded response to the call. The schema lacks its type.
func (c missingCall) refusal() []byte {
	reason := fmt.Sprintf("Ordeal does not implement %s; see docs/store/protocol.md", c.method)
	switch c.errorType {
	case keyError:
		return encodeField(c.errorField, Marshal(&kvrpcpb.KeyError{Abort: reason}))
	case regionError:
		return encodeField(c.errorField, Marshal(region.Invalid(0, reason)))
	}
	return encodeField(c.errorField, []byte(reason))
}

// RejectMethod returns the encoded response that refuses a gRPC method, such as "/tikvpb.Tikv/KvGC".
// It returns nil if only a gRPC status can refuse the method.
func RejectMethod(path string) []byte {
	for _, c := range missingCalls {
		if path == "/tikvpb.Tikv/"+c.method {
			return c.refusal()
		}
	}
	return nil
}

// RejectUnimplemented returns the response to a call of an unknown kind. A gRPC status would end
// the stream and all other calls on it, so the error is in the call's own response.
func RejectUnimplemented(call *tikvpb.BatchCommandsRequest_Request) *tikvpb.BatchCommandsResponse_Response {
	resp := &tikvpb.BatchCommandsResponse_Response{}
	// This build's schema lacks the call, so its number is that of the first unknown field.
	number, _, _ := protowire.ConsumeTag(call.ProtoReflect().GetUnknown())
	if number < protowire.MinValidNumber {
		return resp // the request is empty
	}
	// Nearly every response begins with a region error.
	kind := missingCall{method: fmt.Sprintf("call %d of BatchCommands", number), errorField: 1, errorType: regionError}
	if i := slices.IndexFunc(missingCalls, func(c missingCall) bool { return c.batchField == number }); i >= 0 {
		kind = missingCalls[i]
	}
	resp.ProtoReflect().SetUnknown(encodeField(number, kind.refusal()))
	return resp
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

// encodeField encodes a field that holds a string or a message.
func encodeField(number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
}
