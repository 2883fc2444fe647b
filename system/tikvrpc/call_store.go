package tikvrpc

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

// Transport carries the calls of one client to stores. Its errors are those of package world.
type Transport interface {
	// CallBatched makes a call on the stream to a store.
	CallBatched(to world.Addr, call *tikvpb.BatchCommandsRequest_Request, timeout time.Duration) (
		*tikvpb.BatchCommandsResponse_Response, error)
	// CallAlone makes a gRPC call, and fills in its answer. invalid is the server's reason if no store would take the call.
	CallAlone(to world.Addr, method string, call, answer proto.Message, timeout time.Duration) (invalid string, err error)
}

// CallStore makes TiKV's call of a request of package system/kvclient. Small calls go on the store's stream. Others are calls of
// their own: BatchCommands has no compare-and-swap, and the answer to a scan would delay those behind it.
func CallStore(t Transport, cluster uint64, to world.Addr, req *ordealpb.Request, timeout time.Duration) (*ordealpb.Response, error) {
	wire.Context(req).ClusterId = cluster
	type batched = tikvpb.BatchCommandsRequest_Request
	switch b := req.GetBody().(type) {
	case *ordealpb.Request_Get:
		got, err := t.CallBatched(to, &batched{Cmd: &tikvpb.BatchCommandsRequest_Request_RawGet{RawGet: b.Get}}, timeout)
		return &ordealpb.Response{Body: &ordealpb.Response_Get{Get: got.GetRawGet()}}, err
	case *ordealpb.Request_Put:
		got, err := t.CallBatched(to, &batched{Cmd: &tikvpb.BatchCommandsRequest_Request_RawPut{RawPut: b.Put}}, timeout)
		return &ordealpb.Response{Body: &ordealpb.Response_Put{Put: got.GetRawPut()}}, err
	case *ordealpb.Request_Delete:
		got, err := t.CallBatched(to, &batched{Cmd: &tikvpb.BatchCommandsRequest_Request_RawDelete{RawDelete: b.Delete}}, timeout)
		return &ordealpb.Response{Body: &ordealpb.Response_Delete{Delete: got.GetRawDelete()}}, err
	case *ordealpb.Request_Txn:
		got, err := t.CallBatched(to, b.Txn, timeout)
		return &ordealpb.Response{Body: &ordealpb.Response_Txn{Txn: got}}, err
	}
	return callAlone(t, to, req, timeout)
}

// callAlone makes a gRPC call of a request.
func callAlone(t Transport, to world.Addr, req *ordealpb.Request, timeout time.Duration) (*ordealpb.Response, error) {
	resp := wire.Failure(req, nil, "") // an empty answer of the request's kind
	var invalid string
	var err error
	switch b := req.GetBody().(type) {
	case *ordealpb.Request_Cas:
		invalid, err = t.CallAlone(to, "/tikvpb.Tikv/RawCompareAndSwap", b.Cas, resp.GetCas(), timeout)
	case *ordealpb.Request_Scan:
		invalid, err = t.CallAlone(to, "/tikvpb.Tikv/RawScan", b.Scan, resp.GetScan(), timeout)
		// The server answers a scan with less than its limit only if the region has no more.
		resp.More = len(resp.GetScan().GetKvs()) >= int(b.Scan.GetLimit())
	case *ordealpb.Request_DeleteRange:
		invalid, err = t.CallAlone(to, "/tikvpb.Tikv/RawDeleteRange", b.DeleteRange, resp.GetDeleteRange(), timeout)
	case *ordealpb.Request_BatchGet:
		invalid, err = t.CallAlone(to, "/tikvpb.Tikv/RawBatchGet", b.BatchGet, resp.GetBatchGet(), timeout)
	case *ordealpb.Request_BatchPut:
		invalid, err = t.CallAlone(to, "/tikvpb.Tikv/RawBatchPut", b.BatchPut, resp.GetBatchPut(), timeout)
	default:
		panic(fmt.Sprintf("front: a store is asked %T", b))
	}
	if invalid != "" { // the call ends with the server's own words
		return wire.Failure(req, nil, invalid), nil
	}
	return resp, err
}
