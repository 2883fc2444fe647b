// Package multiplex lets many clients share one connection that uses TiKV's protocol. [Calls]
// batches their calls into stream messages, matches the responses, and determines the outcome of
// each call when the stream ends. [Timestamps] batches their timestamp requests.
//
// The package uses no goroutines, clocks or sockets, so that both the gRPC transport of package
// system/client and its simulated counterpart, cluster/simtest/internal/simrpc, can use it.
package multiplex

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// shortScanPairs is the highest limit of a scan that shares the stream. A call of its own would cost more
// than reading that many small pairs.
const shortScanPairs = 32

// IsUnary reports whether a call needs its own gRPC call instead of the shared stream.
// BatchCommands has no compare-and-swap, and large messages would delay subsequent calls. A
// transactional range deletion must stop when its caller gives up.
func IsUnary(call wire.Call) bool {
	switch c := call.(type) {
	case *kvrpcpb.RawScanRequest:
		return c.GetLimit() > shortScanPairs
	case *kvrpcpb.RawCASRequest, *kvrpcpb.RawDeleteRangeRequest, *kvrpcpb.RawBatchGetRequest,
		*kvrpcpb.RawBatchPutRequest, *kvrpcpb.DeleteRangeRequest:
		return true
	}
	return false
}

// Result converts the server's response to a call into the result of kvclient.Caller.CallStore.
// body is nil if there was no response of a known kind. The result of a probe is empty.
func Result(call wire.Call, body proto.Message) *ordealpb.Response {
	if _, isProbe := call.(*kvrpcpb.GetHealthFeedbackRequest); isProbe || body == nil {
		return &ordealpb.Response{}
	}
	resp := wire.Wrap(&ordealpb.Response{}, body)
	// The server returns fewer results than the limit only if the region has no more.
	switch scan := call.(type) {
	case *kvrpcpb.RawScanRequest:
		resp.More = len(resp.GetScan().GetKvs()) >= int(scan.GetLimit())
	case *kvrpcpb.ScanRequest:
		resp.NextKey, resp.More = resumeKey(resp.GetTxn().GetScan().GetPairs(), scan.GetLimit(), scan.GetReverse())
	case *kvrpcpb.ScanLockRequest:
		locks := resp.GetTxn().GetScanLock().GetLocks()
		resp.NextKey, resp.More = resumeKey(locks, scan.GetLimit(), false /* reverse */)
	}
	return resp
}

// resumeKey returns the start key of the page that follows a full page of a transactional scan.
// more is false if the page is not full.
func resumeKey[T interface{ GetKey() []byte }](page []T, limit uint32, reverse bool) (key []byte, more bool) {
	if limit == 0 || len(page) < int(limit) {
		return nil, false
	}
	key = bytes.Clone(page[len(page)-1].GetKey())
	if reverse {
		return key, true // the start of a reverse scan is exclusive
	}
	return append(key, 0), true
}
