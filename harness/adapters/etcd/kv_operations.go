package etcd

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// operationOf returns a request as an operation of a transaction, or nil if it cannot be one.
func operationOf(request proto.Message) *pb.RequestOp {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	case *pb.PutRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	case *pb.DeleteRangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	case *pb.TxnRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}
	}
	return nil
}

// outcomeOf is operationOf for a response.
func outcomeOf(response proto.Message) *pb.ResponseOp {
	switch r := response.(type) {
	case *pb.RangeResponse:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: r}}
	case *pb.PutResponse:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: r}}
	case *pb.DeleteRangeResponse:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: r}}
	case *pb.TxnResponse:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: r}}
	}
	return nil
}

// branchesOf returns the operations of both branches, if op is a transaction.
func branchesOf(op *pb.RequestOp) []*pb.RequestOp {
	return slices.Concat(op.GetRequestTxn().GetSuccess(), op.GetRequestTxn().GetFailure())
}

// keysOf returns the first key of each nonempty range that an operation names at any depth.
func keysOf(op *pb.RequestOp) (keys []string) {
	add := func(key, end []byte) {
		isEmpty := len(end) > 0 && string(end) <= string(key) && string(end) != string(bound(""))
		if len(key) > 0 && !isEmpty {
			keys = append(keys, string(key))
		}
	}
	add(op.GetRequestPut().GetKey(), nil)
	add(op.GetRequestRange().GetKey(), op.GetRequestRange().GetRangeEnd())
	add(op.GetRequestDeleteRange().GetKey(), op.GetRequestDeleteRange().GetRangeEnd())
	for _, compare := range op.GetRequestTxn().GetCompare() {
		add(compare.Key, compare.RangeEnd)
	}
	for _, nested := range branchesOf(op) {
		keys = append(keys, keysOf(nested)...)
	}
	return keys
}

// isComparisonOnly reports whether op is a transaction without operations.
func isComparisonOnly(op *pb.RequestOp) bool {
	return op.GetRequestTxn() != nil && len(branchesOf(op)) == 0
}

// isSerializable reports whether op consists of one or more reads that all permit a stale result.
func isSerializable(op *pb.RequestOp) bool {
	if nested := branchesOf(op); len(nested) > 0 {
		return !slices.ContainsFunc(nested, func(op *pb.RequestOp) bool { return !isSerializable(op) })
	}
	return op.GetRequestRange().GetSerializable()
}

// hasWritten reports whether an operation has created a revision.
func hasWritten(result *pb.ResponseOp) bool {
	return result.GetResponsePut() != nil ||
		result.GetResponseDeleteRange().GetDeleted() > 0 ||
		slices.ContainsFunc(result.GetResponseTxn().GetResponses(), hasWritten)
}
