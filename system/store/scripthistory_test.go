package store

import (
	"slices"
	"testing"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest/invariants"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// history records client operations and their results, on a logical clock that advances with each
// request and response. Each operation gets its own client ID, and a batch is recorded as one
// operation per key.
type history struct {
	now world.Time
	ops []*checker.Op
}

// historyStep is the clock increment per request or response. It matches the precision of
// invariants.Observer.
const historyStep = world.Time(time.Millisecond)

// time returns the current logical time.
func (h *history) time() world.Time { return h.now }

// recordRequest records a request. r is the client's view of the region.
func (h *history) recordRequest(req *ordealpb.Request, r *metapb.Region) []*checker.Op {
	h.now += historyStep
	var ops []*checker.Op
	add := func(op checker.Op) {
		op.Client = len(h.ops) + 1
		op.Invoke = h.now
		op.Return = checker.Never
		op.Outcome = checker.Unknown
		h.ops = append(h.ops, &op)
		ops = append(ops, &op)
	}
	switch b := req.GetBody().(type) {
	case *ordealpb.Request_Get:
		add(checker.Op{Kind: checker.Get, Key: string(b.Get.GetKey())})
	case *ordealpb.Request_BatchGet:
		for _, k := range b.BatchGet.GetKeys() {
			add(checker.Op{Kind: checker.Get, Key: string(k)})
		}
	case *ordealpb.Request_Scan: // a scan covers only the part of its range in the region
		start, end := b.Scan.GetStartKey(), b.Scan.GetEndKey()
		if b.Scan.GetReverse() {
			start, end = maxKey(end, r.GetStartKey()), start
		}
		add(checker.Op{Kind: checker.Scan, Start: string(start), End: string(clipEnd(end, r.GetEndKey()))})
	case *ordealpb.Request_Put:
		add(checker.Op{Kind: checker.Put, Key: string(b.Put.GetKey()), Value: string(b.Put.GetValue())})
	case *ordealpb.Request_BatchPut:
		for _, kv := range b.BatchPut.GetPairs() {
			add(checker.Op{Kind: checker.Put, Key: string(kv.GetKey()), Value: string(kv.GetValue())})
		}
	case *ordealpb.Request_DeleteRange:
		for k := byte('a'); k <= 'z'; k++ { // there are no other keys
			if key := []byte{k}; region.InRange(key, b.DeleteRange.GetStartKey(), b.DeleteRange.GetEndKey()) {
				add(checker.Op{Kind: checker.Delete, Key: string(key)})
			}
		}
	case *ordealpb.Request_Cas:
		op := checker.Op{Kind: checker.CAS, Key: string(b.Cas.GetKey()), Value: string(b.Cas.GetValue())}
		if b.Cas.GetDelete() {
			op.Kind = checker.CAD
		}
		if !b.Cas.GetPreviousNotExist() {
			op.Expect = new(string(b.Cas.GetPreviousValue()))
		}
		add(op)
	}
	return ops
}

// recordResponse records the response to ops.
func (h *history) recordResponse(ops []*checker.Op, resp *ordealpb.Response) {
	h.now += historyStep
	outcome := checker.Ok
	err := regionErrorOf(resp)
	switch {
	case err != nil && !region.IsDefinite(err):
		return // it may still take effect
	case err != nil || requestError(resp) != "":
		outcome = checker.Failed
	}
	for _, op := range ops {
		op.Return = h.now
		op.Outcome = outcome
		if outcome == checker.Failed {
			continue
		}
		w := resp.GetServedAt()
		op.Region = w.GetRegionId()
		op.Term = w.GetTerm()
		op.ApplyIndex = w.GetApplyIndex()
		op.Epoch = checker.Epoch{ConfVer: w.GetRegionEpoch().GetConfVer(), Version: w.GetRegionEpoch().GetVersion()}
		switch b := resp.GetBody().(type) {
		case *ordealpb.Response_Get:
			op.Found = !b.Get.GetNotFound()
			op.Read = string(b.Get.GetValue())
		case *ordealpb.Response_BatchGet:
			for _, kv := range b.BatchGet.GetPairs() {
				if string(kv.GetKey()) == op.Key {
					op.Found = true
					op.Read = string(kv.GetValue())
				}
			}
		case *ordealpb.Response_Cas:
			op.Swapped = b.Cas.GetSucceed()
			op.Found = !op.Swapped && !b.Cas.GetPreviousNotExist()
			op.Read = ""
			if op.Found {
				op.Read = string(b.Cas.GetPreviousValue())
			}
		case *ordealpb.Response_Scan:
			op.Pairs = toCheckerPairs(b.Scan.GetKvs())
		}
	}
}

// toCheckerPairs returns the pairs of a scan in ascending order, omitting those injected by the script.
func toCheckerPairs(kvs []*kvrpcpb.KvPair) (ps []checker.KV) {
	for _, kv := range kvs {
		if string(kv.GetValue()) == corruptMarker {
			continue
		}
		ps = append(ps, checker.KV{Key: string(kv.GetKey()), Value: string(kv.GetValue())})
	}
	if len(ps) > 1 && ps[0].Key > ps[1].Key {
		slices.Reverse(ps)
	}
	return ps
}

// regionErrorOf returns the region error of a response, or nil.
func regionErrorOf(resp *ordealpb.Response) *errorpb.Error {
	for _, r := range []interface{ GetRegionError() *errorpb.Error }{
		resp.GetGet(), resp.GetBatchGet(), resp.GetScan(), resp.GetPut(), resp.GetBatchPut(),
		resp.GetCas(), resp.GetDelete(), resp.GetDeleteRange(), resp.GetAdmin(),
	} {
		if err := r.GetRegionError(); err != nil {
			return err
		}
	}
	return nil
}

// check fails the test if a read was stale or an acknowledged write was lost.
func (h *history) check(t *testing.T, inv *invariants.Observer) {
	all := &checker.History{}
	for i, op := range h.ops {
		op.ID = i + 1
		all.Ops = append(all.Ops, *op)
	}
	logOrder, _ := invariants.CheckLogOrder(all, inv)
	for _, r := range []checker.Result{checker.Check(all, checker.Options{}), logOrder} {
		if r.Verdict == checker.FAIL || r.Undecided {
			t.Errorf("%s: %v", r.Verdict, r.Reasons)
		}
	}
}
