package etcd

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/checker"
	"ordeal/workloads"
)

// lastingTTL is the TTL, in seconds, of a lease that neither a run nor a clock jump outlasts.
const lastingTTL = 1e9

// Execute implements workloads.Requests. A transaction is sent as one. Any other request has a
// single step, which is sent with the call for its kind, because the server handles those calls
// separately.
func (c *client) Execute(ctx context.Context, r workloads.Request) (resp workloads.Response, err error) {
	if r.Txn {
		return executeTxn(ctx, c, r)
	}
	var get *pb.RangeResponse
	var put *pb.PutResponse
	var del *pb.DeleteRangeResponse
	step := r.Then[0]
	ops := requestOps(r.Then)
	switch step.Kind {
	case checker.Get:
		request := ops[0].GetRequestRange()
		request.Serializable = step.Local || c.serializable
		get, err = kv(c).Range(ctx, request)
	case checker.Put:
		put, err = kv(c).Put(ctx, ops[0].GetRequestPut())
	case checker.Delete:
		del, err = kv(c).DeleteRange(ctx, ops[0].GetRequestDeleteRange())
	case checker.Compact:
		_, err = kv(c).Compact(ctx, &pb.CompactionRequest{Revision: step.Revision, Physical: step.Physical})
	case workloads.Grant:
		_, err = leases(c).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: step.Lease, TTL: lastingTTL})
	case workloads.Revoke:
		_, err = leases(c).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: step.Lease})
	}
	// intercept has recorded the revision of the response, or 0 if the call failed.
	resp.Revision = c.revision
	resp.Results = []workloads.Result{resultOf(get, put, del)}
	return resp, err
}

// executeTxn executes a request that is a transaction. Each condition compares the key's version if
// it has one, and otherwise its mod revision. If a condition is false, the results are those of
// r.Else.
func executeTxn(ctx context.Context, c *client, r workloads.Request) (resp workloads.Response, err error) {
	txn := &pb.TxnRequest{Success: requestOps(r.Then), Failure: requestOps(r.Else)}
	for _, e := range r.If {
		cond := modifiedAt(e.Key, e.Modified)
		if e.Version > 0 {
			cond.Target = pb.Compare_VERSION
			cond.TargetUnion = &pb.Compare_Version{Version: e.Version}
		}
		txn.Compare = append(txn.Compare, cond)
	}

	done, err := kv(c).Txn(ctx, txn)
	if err != nil {
		return workloads.Response{}, err
	}
	resp.TookElse = !done.Succeeded
	resp.Revision = c.revision
	for _, step := range done.GetResponses() {
		result := resultOf(step.GetResponseRange(), step.GetResponsePut(), step.GetResponseDeleteRange())
		resp.Results = append(resp.Results, result)
	}
	return resp, nil
}

// requestOps converts gets, puts and deletes. It skips steps of other kinds, which cannot be part
// of a transaction.
func requestOps(steps []workloads.RequestStep) (ops []*pb.RequestOp) {
	for _, s := range steps {
		switch s.Kind {
		case checker.Put:
			op := putOp(s.Key, s.Value)
			op.GetRequestPut().Lease = s.Lease
			op.GetRequestPut().PrevKv = s.Previous
			ops = append(ops, op)
		case checker.Delete:
			op := deleteOp(s.Key)
			op.GetRequestDeleteRange().RangeEnd = []byte(s.End)
			op.GetRequestDeleteRange().PrevKv = s.Previous
			ops = append(ops, op)
		case checker.Get:
			op := getOp(s.Key, s.Local)
			r := op.GetRequestRange()
			r.RangeEnd = []byte(s.End)
			r.Revision = s.Revision
			r.Limit = s.Limit
			r.KeysOnly = s.KeysOnly
			r.CountOnly = s.CountOnly
			if s.Descend {
				r.SortOrder = pb.RangeRequest_DESCEND
			}
			ops = append(ops, op)
		}
	}
	return ops
}

// resultOf converts the response to a get, a put or a delete. At most one argument is not nil.
// Count is the number of keys that a get matched or a delete removed. The entries of a write are
// its previous values, if the request asked for them.
func resultOf(get *pb.RangeResponse, put *pb.PutResponse, del *pb.DeleteRangeResponse) workloads.Result {
	result := workloads.Result{Count: get.GetCount() + del.GetDeleted()}
	kvs := slices.Concat(get.GetKvs(), del.GetPrevKvs())
	if put.GetPrevKv() != nil {
		kvs = append(kvs, put.PrevKv)
	}
	for _, kv := range kvs {
		result.Entries = append(result.Entries, workloads.Entry{
			KV:        checker.KV{Key: string(kv.Key), Value: string(kv.Value)},
			Condition: checker.Condition{Modified: kv.ModRevision, Version: kv.Version},
		})
	}
	return result
}
