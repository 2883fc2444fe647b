package kvclient

import "ordeal/system/mvcc"

// concurrentCallsMax bounds the regions that a transaction calls at a time.
const concurrentCallsMax = 32

// callRound is a set of concurrent calls. Its slices have one element for each region.
type callRound struct {
	calls []StoreCall
	parts []routedCall
}

// routedCall is a regionCall with the route that it takes.
type routedCall struct {
	regionCall
	entry   *entry
	storeID uint64
}

// prepareRound builds the calls of some regions, and returns the other keys. It stops at a
// region whose leader cannot be found, and builds nothing for a single region. If the client
// crashes, the round has the calls that it has sent before.
func (t *Txn) prepareRound(keys [][]byte, build callBuilder) (r callRound, rest [][]byte, err error) {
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

// sendRound makes one attempt to call the leaders of several regions at once, and returns the other keys.
// The round is empty if the caller cannot do that, if there is only one region, or if the time is up.
func (t *Txn) sendRound(keys [][]byte, build callBuilder) (r callRound, rest [][]byte, err error) {
	caller, isConcurrent := t.o.c.p.(ConcurrentCaller)
	if !isConcurrent || len(keys) < 2 {
		return r, keys, nil
	}
	r, rest, err = t.prepareRound(keys, build)
	timeout, late := t.o.callTimeout()
	if len(r.calls) == 0 || late != nil {
		return callRound{}, keys, err
	}
	caller.CallStores(r.calls, timeout)
	t.o.replica = nil
	return r, rest, err
}

// receivePart sets the response of a part of a round, or corrects its route and returns the failure.
func (t *Txn) receivePart(part *routedCall, call StoreCall) (f *failure) {
	t.o.attempts++
	if part.Response, f = t.o.receive(part.entry, part.storeID, call); f != nil {
		t.o.updateRoute(f.cause.actions[t.o.class], f.entry)
	}
	return f
}
