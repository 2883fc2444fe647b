// Package multiplex lets many clients share one connection that speaks TiKV's protocol. Calls packs
// their calls into the messages of a stream, matches the responses, and decides what the end of the
// stream means for each call. Timestamps combines their requests for timestamps.
//
// The package has no goroutines, clocks or sockets, so that both the gRPC transport of package
// system/client and its simulated counterpart, cluster/simrpc, can use it.
package multiplex

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
)

// Unary reports whether a call needs a gRPC call of its own instead of the shared stream.
// BatchCommands has no compare-and-swap, and large messages would delay the calls after them.
func Unary(call wire.Call) bool {
	switch call.(type) {
	case *kvrpcpb.RawCASRequest, *kvrpcpb.RawScanRequest, *kvrpcpb.RawDeleteRangeRequest,
		*kvrpcpb.RawBatchGetRequest, *kvrpcpb.RawBatchPutRequest:
		return true
	}
	return false
}

// Result converts the server's response to a call into the result of kvclient.Caller.CallStore.
// body is nil if there was no response of a known kind.
func Result(call wire.Call, body proto.Message) *ordealpb.Response {
	if body == nil {
		return &ordealpb.Response{}
	}
	resp := wire.Wrap(&ordealpb.Response{}, body)
	if scan, ok := call.(*kvrpcpb.RawScanRequest); ok {
		// The server returns fewer pairs than the limit only if the region has no more.
		resp.More = len(resp.GetScan().GetKvs()) >= int(scan.GetLimit())
	}
	return resp
}
