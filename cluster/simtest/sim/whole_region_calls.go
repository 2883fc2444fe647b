package sim

import (
	"slices"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// A call that removes locks covers its whole region with probability 1/wholeRegionEvery.
const wholeRegionEvery = 4

// wholeRegionCaller omits the keys from some of the calls that remove locks, as TiKV's client does
// for large transactions and in garbage collection. Only package tikvrpc serves such calls.
type wholeRegionCaller struct{ kvclient.Caller }

// CallStore implements kvclient.Caller.
func (w wholeRegionCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	switch r := call.(type) {
	case *kvrpcpb.ResolveLockRequest:
		if xrand.OneIn(w.Rand(), wholeRegionEvery) {
			call = resolveWholeRegion(r)
		}
	case *kvrpcpb.PessimisticRollbackRequest:
		if xrand.OneIn(w.Rand(), wholeRegionEvery) {
			call = &kvrpcpb.PessimisticRollbackRequest{
				Context:      r.GetContext(),
				StartVersion: r.GetStartVersion(),
				ForUpdateTs:  r.GetForUpdateTs(),
			}
		}
	}
	return w.Caller.CallStore(to, call, timeout)
}

// resolveWholeRegion returns a request without keys for the transactions of r.
func resolveWholeRegion(r *kvrpcpb.ResolveLockRequest) *kvrpcpb.ResolveLockRequest {
	start, commit := r.GetStartVersion(), r.GetCommitVersion()
	if len(r.GetTxnInfos()) == 0 {
		return &kvrpcpb.ResolveLockRequest{Context: r.GetContext(), StartVersion: start, CommitVersion: commit}
	}
	all := slices.Concat(r.GetTxnInfos(), []*kvrpcpb.TxnInfo{{Txn: start, Status: commit}})
	return &kvrpcpb.ResolveLockRequest{Context: r.GetContext(), TxnInfos: all}
}
