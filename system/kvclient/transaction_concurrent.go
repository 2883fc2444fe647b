package kvclient

import (
	"slices"

	"ordeal/system/mvcc"
)

// concurrentCallsMax bounds the regions that a transaction prewrites at a time.
const concurrentCallsMax = 32

// prewriteConcurrently makes one attempt to prewrite the keys of each region, and passes each successful
// response to onLocked. It returns the keys that may not be locked. It leaves retries and the locks of other
// transactions to write, and so fails only after a conflict or a crash.
func (t *Txn) prewriteConcurrently(keys [][]byte, build callBuilder, onLocked func(regionCall)) ([][]byte, error) {
	caller, isConcurrent := t.o.c.p.(ConcurrentCaller)
	for isConcurrent && len(keys) > 1 {
		round, rest, err := t.prepareRound(keys, build)
		timeout, late := t.o.callTimeout()
		if len(round.calls) == 0 || late != nil {
			return keys, err
		}
		caller.CallStores(round.calls, timeout)
		failed, conflict := t.finishRound(round, onLocked)
		keys = slices.Concat(failed, rest)
		if err != nil {
			return keys, err
		}
		if len(failed) > 0 {
			return keys, conflict
		}
	}
	return keys, nil
}

// prewriteRound is a set of concurrent prewrites. Its slices have one element for each region.
type prewriteRound struct {
	calls []StoreCall
	parts []routedCall
}

// routedCall is a regionCall with the route that it takes.
type routedCall struct {
	regionCall
	entry   *entry
	storeID uint64
}

// prepareRound builds the prewrites of some regions, and returns the other keys. It stops at a region whose
// leader cannot be found, and builds nothing for a single region. If the client crashes, the round has the
// calls that it has sent before.
func (t *Txn) prepareRound(keys [][]byte, build callBuilder) (r prewriteRound, rest [][]byte, err error) {
	for len(keys) > 0 && len(r.calls) < concurrentCallsMax {
		e, f := t.o.locate(mvcc.Encode(keys[0]))
		if f != nil {
			break
		}
		part := routedCall{entry: e, storeID: e.leader.GetStoreId()}
		part.keys, rest = t.divideKeys(keys, e.region)
		if len(r.calls) == 0 && len(rest) == 0 {
			break
		}
		to, f := t.o.address(part.storeID)
		if f != nil {
			break
		}
		if t.shouldCrash() {
			return r, keys, ErrClientCrashed
		}
		part.ctx, part.region = e.context(), e.region
		r.parts = append(r.parts, part)
		r.calls = append(r.calls, StoreCall{To: to, Call: build(part.regionCall)})
		keys = rest
	}
	return r, keys, nil
}

// finishRound handles the results of a round. It returns the keys of the calls that have not succeeded, and
// an error if one of them has met a write conflict.
func (t *Txn) finishRound(r prewriteRound, onLocked func(regionCall)) (failed [][]byte, conflict error) {
	t.o.replica = nil
	for i, part := range r.parts {
		t.o.attempts++
		var f *failure
		part.Response, f = t.o.receive(part.entry, part.storeID, r.calls[i])
		keyErrs := part.GetTxn().GetPrewrite().GetErrors()
		switch {
		case f != nil:
			t.unanswered = t.unanswered || f.cause.actions[writeOp] == unknown
			t.o.updateRoute(f.cause.actions[t.o.class], f.entry)
		case len(keyErrs) == 0:
			t.o.parts++
			t.holdsLocks = true
			onLocked(part.regionCall)
			continue
		case keyErrs[0].GetConflict() != nil:
			conflict = txnError(keyErrs[0])
		}
		failed = append(failed, part.keys...)
	}
	return failed, conflict
}
