package kvclient

import (
	"fmt"

	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// locate returns an entry for the region that contains key, from the cache or else from PD.
func (o *op) locate(key []byte) (*entry, *failure) {
	o.traceKey(key)
	e := o.c.routes.find(key)
	if e == nil {
		got, f := o.getRegion(key)
		if f != nil {
			return nil, f
		}
		// The cache may reject the region because it has a newer one for part of the range. Use the
		// region for key anyway: if it is stale, the store rejects the request and returns the
		// current regions.
		e, _ = o.c.routes.insert(got.GetRegion(), got.GetLeader())
	}
	// A retry follows the cache, since the silent store may be the leader after all.
	if !o.isRetry && o.c.opts.Routes != nil {
		o.c.routes.avoidSilent(e)
	}
	return e, nil
}

// getRegion makes one attempt to look up the region of key in PD. A gap in PD's regions is a
// retryable failure, since it closes with the next heartbeat.
func (o *op) getRegion(key []byte) (*pdpb.GetRegionResponse, *failure) {
	req := &pdpb.GetRegionRequest{RegionKey: key}
	got, f := attemptPDRequest[*pdpb.GetRegionResponse](o, req)
	if f != nil {
		return nil, f
	}
	if !region.Contains(got.GetRegion(), key) || len(got.GetRegion().GetPeers()) == 0 {
		err := fmt.Errorf("the placement driver has no region for key %s (got %s)", region.FormatKey(key),
			region.Format(got.GetRegion()))
		return nil, &failure{cause: pdRetryable, err: err}
	}
	return got, nil
}

// unansweredMax is the number of consecutive requests without a response after which a store is
// looked up again. Operations may keep succeeding on other stores, as reads from any replica do,
// and would then never notice that the store has restarted at another address.
const unansweredMax = 8

// address returns the address of a store.
func (o *op) address(storeID uint64) (world.Addr, *failure) {
	cached, ok := o.c.routes.store(storeID)
	if ok && cached.unanswered < unansweredMax {
		return cached.addr, nil
	}
	addr, f := o.lookUpStore(storeID)
	if ok && f != nil && f.cause != outOfTime {
		// The store may return at the same address while PD is unavailable.
		o.c.routes.setStore(storeID, storeAddr{addr: cached.addr, unanswered: 1})
		return cached.addr, nil
	}
	return addr, f
}

// lookUpStore requests the address of a store from PD, and caches it.
func (o *op) lookUpStore(storeID uint64) (world.Addr, *failure) {
	req := &pdpb.GetStoreRequest{StoreId: storeID}
	got, f := attemptPDRequest[*pdpb.GetStoreResponse](o, req)
	if f != nil {
		if f.cause == pdRetryable || (f.cause == pdRejected && f.notFound) {
			f.cause = storeUnknown
		}
		return world.Addr{}, f
	}
	addr, err := world.ParseAddr(got.GetStore().GetAddress())
	if err != nil {
		return world.Addr{}, &failure{cause: storeUnknown, err: fmt.Errorf("store %d: %w", storeID, err)}
	}
	o.c.routes.setStore(storeID, storeAddr{addr: addr})
	return addr, nil
}
