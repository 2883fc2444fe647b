package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
)

var checkPrimaryDecides = newCheck("transaction decided at a secondary key",
	"A check of a transaction's status decides the outcome only at the primary key that its prewrites name.")

// decidesTxn reports whether a check of a transaction's status has rolled the transaction back, or
// has returned the lock by which its caller decides an async commit.
func decidesTxn(status *kvrpcpb.CheckTxnStatusResponse) bool {
	return status.GetAction() == kvrpcpb.Action_TTLExpireRollback ||
		status.GetAction() == kvrpcpb.Action_LockNotExistRollback ||
		status.GetLockInfo().GetUseAsyncCommit()
}

func init() { register(watchPrimaries) }

// watchPrimaries checks where transactions are decided. A decision at another key than the primary
// is wrong even if the primary happens to agree, in which case watchTransactions sees nothing.
func watchPrimaries(ob *Observer) {
	var primaries boundedMap[string] // by start timestamp
	event.On(&ob.TxnApplied, func(e event.TxnApplied) {
		switch r := e.Request.(type) {
		case *kvrpcpb.PrewriteRequest:
			if mutations := r.GetMutations(); len(mutations) > 0 && !isGeneratedKey(mutations[0].GetKey()) {
				primaries.put(r.GetStartVersion(), string(r.GetPrimaryLock()), txnOutcomesMax, ob.clock())
			}
		case *kvrpcpb.CheckTxnStatusRequest:
			i, known := primaries.find(r.GetLockTs())
			if !known || isGeneratedKey(r.GetPrimaryKey()) ||
				!decidesTxn(e.Response.(*kvrpcpb.CheckTxnStatusResponse)) {
				return
			}
			ob.countCheck(checkPrimaryDecides)
			if primary := primaries.values[i]; primary != string(r.GetPrimaryKey()) {
				ob.fail(checkPrimaryDecides,
					eventAt(primaries.insertedAt[i], "transaction %d prewrote with the primary key %q",
						r.GetLockTs(), phrase.Key(primary)),
					ob.eventNow("entry %d of %s took key %q for its primary",
						e.Index, phrase.Region(e.Region), phrase.Key(r.GetPrimaryKey())))
			}
		}
	})
}
