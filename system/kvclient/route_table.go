package kvclient

import (
	"maps"
	"slices"
	"sync" //tidy:sync the concurrent calls of system/client share a Routes

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// Routes caches the regions of a cluster, their leaders, and the addresses of stores. It is safe
// for concurrent use, so that clients can share one; see Options.Routes. No lock is held during a
// call.
type Routes struct {
	// mu guards the fields below, and the entries of the cache.
	mu    sync.Mutex
	cache cache
	// stores caches the addresses of stores, by ID.
	stores map[uint64]storeAddr
	// silent holds the IDs of the stores whose last request got no response.
	silent map[uint64]bool
}

// storeAddr is the cached address of a store.
type storeAddr struct {
	addr world.Addr
	// unanswered counts the consecutive requests to this address that got no response.
	unanswered int
}

// NewRoutes returns empty routes.
func NewRoutes() *Routes {
	return &Routes{stores: map[uint64]storeAddr{}, silent: map[uint64]bool{}}
}

// find returns a copy of the entry whose region contains key, or nil.
func (r *Routes) find(key []byte) *entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.cache.find(key); e != nil {
		return e.checkOut()
	}
	return nil
}

// insert caches a region, unless the cache has one that is at least as new. In either case, it
// returns an entry for the caller's own use.
func (r *Routes) insert(desc *metapb.Region, leader *metapb.Peer) (own *entry, inserted bool) {
	e := newEntry(desc, leader)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.cache.insert(e) {
		return e, false
	}
	return e.checkOut(), true
}

// isSuperseded reports whether e is a copy of an entry that is no longer cached.
func (r *Routes) isSuperseded(e *entry) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return e.cached != nil && r.cache.find(e.region.GetStartKey()) != e.cached
}

// replace caches a region, and drops all that overlap it, even if they are newer.
func (r *Routes) replace(desc *metapb.Region, leader *metapb.Peer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cache.entries = slices.DeleteFunc(r.cache.entries, func(e *entry) bool {
		return region.Overlaps(e.region.GetStartKey(), e.region.GetEndKey(), desc.GetStartKey(), desc.GetEndKey())
	})
	r.cache.insert(newEntry(desc, leader))
}

// update calls change, which modifies e, with the lock held, and copies the result to the cache.
//
// It does nothing if another client has changed the leader since e was copied. Otherwise many calls
// that fail together would each switch the peer, and undo what the first of them has learned.
func (r *Routes) update(e *entry, change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	cached := e.cached
	if cached == nil {
		change()
		return
	}
	if cached.leader.GetId() != e.cachedLeader.GetId() {
		return
	}
	e.failedPeers, e.busyErrors = cached.failedPeers, cached.busyErrors
	change()
	cached.leader, cached.failedPeers, cached.busyErrors = e.leader, e.failedPeers, e.busyErrors
	e.cachedLeader = e.leader
}

// setLeader records the leader that a peer has named.
func (r *Routes) setLeader(e *entry, leader *metapb.Peer) {
	r.update(e, func() {
		e.leader = leader
		e.busyErrors = 0
	})
}

// recordServed records that e's leader has served a request.
func (r *Routes) recordServed(e *entry) {
	r.update(e, func() {
		e.failedPeers = 0
		e.busyErrors = 0
	})
}

// countBusy records whether a failed attempt was refused as busy, and returns the number of
// consecutive such attempts.
func (r *Routes) countBusy(e *entry, isBusy bool) (count int) {
	r.update(e, func() {
		if isBusy {
			count = e.busyErrors + 1
		}
		e.busyErrors = count
	})
	return count
}

// evict removes e's region from the cache.
func (r *Routes) evict(e *entry) {
	r.update(e, func() { r.removeLocked(e) })
}

// switchPeer switches e to its next peer, and evicts the region once all peers have failed.
func (r *Routes) switchPeer(e *entry) {
	r.update(e, func() {
		if e.switchPeer() {
			return
		}
		r.removeLocked(e)
		e.failedPeers = 0
		// Look up unresponsive stores again along with the region, since they may have restarted at
		// another address.
		maps.DeleteFunc(r.stores, func(_ uint64, a storeAddr) bool { return a.unanswered > 0 })
	})
}

// removeLocked removes the cached entry of which e is a copy, if any. The caller must hold the
// lock.
func (r *Routes) removeLocked(e *entry) {
	if e.cached != nil {
		r.cache.remove(e.cached)
	}
}

// avoidSilent directs e to a peer on a responsive store, if its leader's store is silent. That peer
// names the leader, which may still be the same. The cache changes only with the attempt's result.
func (r *Routes) avoidSilent(e *entry) {
	if !r.isSilent(e.leader) {
		return
	}
	for _, p := range e.region.GetPeers() {
		if region.IsVoter(p) && !r.isSilent(p) {
			e.leader = p
			return
		}
	}
}

// isSilent reports whether the last request to a peer's store got no response.
func (r *Routes) isSilent(p *metapb.Peer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.silent[p.GetStoreId()]
}

// recordResponse records whether a store responded at its cached address.
func (r *Routes) recordResponse(storeID uint64, responded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a, isCached := r.stores[storeID]
	if responded {
		delete(r.silent, storeID)
		a.unanswered = 0
	} else {
		r.silent[storeID] = true
		a.unanswered++
	}
	if isCached {
		r.stores[storeID] = a
	}
}

// store returns the cached address of a store, if any.
func (r *Routes) store(id uint64) (a storeAddr, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a, ok = r.stores[id]
	return a, ok
}

// setStore caches the address of a store.
func (r *Routes) setStore(id uint64, a storeAddr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stores[id] = a
}

// forgetStore drops the cached address of a store.
func (r *Routes) forgetStore(id uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.stores, id)
}
