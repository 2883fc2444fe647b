package tikvrpc

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
)

// wrap makes a store's request of a call.
func wrap(req Request) *ordealpb.Request {
	switch r := req.(type) {
	case *kvrpcpb.RawGetRequest:
		return &ordealpb.Request{Body: &ordealpb.Request_Get{Get: r}}
	case *kvrpcpb.RawPutRequest:
		return &ordealpb.Request{Body: &ordealpb.Request_Put{Put: r}}
	case *kvrpcpb.RawDeleteRequest:
		return &ordealpb.Request{Body: &ordealpb.Request_Delete{Delete: r}}
	case *kvrpcpb.RawCASRequest:
		return &ordealpb.Request{Body: &ordealpb.Request_Cas{Cas: r}}
	case *kvrpcpb.RawScanRequest:
		return &ordealpb.Request{Body: &ordealpb.Request_Scan{Scan: r}}
	case *kvrpcpb.RawBatchGetRequest:
		return &ordealpb.Request{Body: &ordealpb.Request_BatchGet{BatchGet: r}}
	case *kvrpcpb.RawBatchPutRequest:
		return &ordealpb.Request{Body: &ordealpb.Request_BatchPut{BatchPut: r}}
	case *kvrpcpb.RawDeleteRangeRequest:
		return &ordealpb.Request{Body: &ordealpb.Request_DeleteRange{DeleteRange: r}}
	}
	return &ordealpb.Request{Body: &ordealpb.Request_Txn{Txn: wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, req)}}
}

// unwrap is the answer to a call.
func unwrap(resp *ordealpb.Response) proto.Message {
	switch b := resp.GetBody().(type) {
	case *ordealpb.Response_Get:
		return b.Get
	case *ordealpb.Response_Put:
		return b.Put
	case *ordealpb.Response_Delete:
		return b.Delete
	case *ordealpb.Response_Cas:
		return b.Cas
	case *ordealpb.Response_Scan:
		return b.Scan
	case *ordealpb.Response_BatchGet:
		return b.BatchGet
	case *ordealpb.Response_BatchPut:
		return b.BatchPut
	case *ordealpb.Response_DeleteRange:
		return b.DeleteRange
	case *ordealpb.Response_Txn:
		return wire.Inner(b.Txn)
	}
	panic(fmt.Sprintf("front: no call of TiKV's has an answer like %T", resp.GetBody()))
}

// Denied answers one call of a stream that its sender may not make.
func Denied(req Request, text string) proto.Message {
	switch r := req.(type) {
	case *kvrpcpb.RawScanRequest:
		return &kvrpcpb.RawScanResponse{RegionError: region.Invalid(r.GetContext().GetRegionId(), text)}
	case *kvrpcpb.RawBatchGetRequest:
		return &kvrpcpb.RawBatchGetResponse{RegionError: region.Invalid(r.GetContext().GetRegionId(), text)}
	case *kvrpcpb.RawBatchDeleteRequest:
		return &kvrpcpb.RawBatchDeleteResponse{Error: text}
	}
	return unwrap(wire.Failure(wrap(req), nil, text))
}

// Busy answers a call that was not started, and may be made again.
func Busy(req Request, why string) proto.Message {
	return unwrap(wire.Failure(wrap(req), region.ServerIsBusy(why), ""))
}
