package wire

import (
	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
)

// Body is the request of one kind in a Request, or nil.
func Body(req *ordealpb.Request) interface{ GetContext() *kvrpcpb.Context } {
	switch b := req.GetBody().(type) {
	case *ordealpb.Request_Get:
		return b.Get
	case *ordealpb.Request_BatchGet:
		return b.BatchGet
	case *ordealpb.Request_Scan:
		return b.Scan
	case *ordealpb.Request_Put:
		return b.Put
	case *ordealpb.Request_BatchPut:
		return b.BatchPut
	case *ordealpb.Request_Delete:
		return b.Delete
	case *ordealpb.Request_DeleteRange:
		return b.DeleteRange
	case *ordealpb.Request_Cas:
		return b.Cas
	case *ordealpb.Request_Admin:
		return b.Admin
	case *ordealpb.Request_Txn:
		call, _ := Inner(b.Txn).(interface{ GetContext() *kvrpcpb.Context })
		return call
	}
	return nil
}

// Context is the context of a store's request, nil if it has none.
func Context(req *ordealpb.Request) *kvrpcpb.Context {
	if r := Body(req); r != nil {
		return r.GetContext()
	}
	return nil
}

// Failure is the response to a request that had no effect: the region refused it, or it is invalid.
func Failure(req *ordealpb.Request, err *errorpb.Error, wrong string) *ordealpb.Response {
	resp := &ordealpb.Response{}
	switch b := req.GetBody().(type) {
	case *ordealpb.Request_Get:
		resp.Body = &ordealpb.Response_Get{Get: &kvrpcpb.RawGetResponse{RegionError: err, Error: wrong}}
	case *ordealpb.Request_BatchGet:
		resp.Body = &ordealpb.Response_BatchGet{BatchGet: &kvrpcpb.RawBatchGetResponse{RegionError: err}}
		resp.Error = wrong
	case *ordealpb.Request_Scan:
		resp.Body = &ordealpb.Response_Scan{Scan: &kvrpcpb.RawScanResponse{RegionError: err}}
		resp.Error = wrong
	case *ordealpb.Request_Put:
		resp.Body = &ordealpb.Response_Put{Put: &kvrpcpb.RawPutResponse{RegionError: err, Error: wrong}}
	case *ordealpb.Request_BatchPut:
		resp.Body = &ordealpb.Response_BatchPut{BatchPut: &kvrpcpb.RawBatchPutResponse{RegionError: err, Error: wrong}}
	case *ordealpb.Request_Delete:
		resp.Body = &ordealpb.Response_Delete{Delete: &kvrpcpb.RawDeleteResponse{RegionError: err, Error: wrong}}
	case *ordealpb.Request_DeleteRange:
		resp.Body = &ordealpb.Response_DeleteRange{
			DeleteRange: &kvrpcpb.RawDeleteRangeResponse{RegionError: err, Error: wrong},
		}
	case *ordealpb.Request_Cas:
		resp.Body = &ordealpb.Response_Cas{Cas: &kvrpcpb.RawCASResponse{RegionError: err, Error: wrong}}
	case *ordealpb.Request_Txn:
		if wrong != "" {
			err = region.Invalid(Context(req).GetRegionId(), wrong)
		}
		resp.Body = &ordealpb.Response_Txn{Txn: Refuse(b.Txn, err)}
	case *ordealpb.Request_Admin:
		resp.Body = &ordealpb.Response_Admin{Admin: &ordealpb.AdminResponse{RegionError: err, Error: wrong}}
	default:
		resp.Error = wrong
	}
	return resp
}
