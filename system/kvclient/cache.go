package kvclient

import (
	"bytes"
	"slices"
	"sort"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
)

// entry is a region with the route to its leader. The region is never modified. An attempt works on
// a copy of the cached entry; see [Routes.update].
type entry struct {
	region *metapb.Region
	// leader is the peer to which requests are sent.
	leader *metapb.Peer
	// failedPeers counts the peers that have failed since the last successful response.
	failedPeers int
	// busyErrors counts the current peer's consecutive busy errors, across all operations.
	busyErrors int

	// cached is the entry of which this one is a copy, or nil.
	cached *entry
	// cachedLeader is the leader that the cached entry had when the two last agreed.
	cachedLeader *metapb.Peer
}

// newEntry returns an entry with the given leader, or with the region's first peer if that is
// unknown.
func newEntry(r *metapb.Region, leader *metapb.Peer) *entry {
	if leader.GetStoreId() == 0 && len(r.GetPeers()) > 0 {
		leader = r.GetPeers()[0]
	}
	return &entry{region: r, leader: leader}
}

// checkOut returns a copy of a cached entry.
func (e *entry) checkOut() *entry {
	own := *e
	own.cached = e
	own.cachedLeader = e.leader
	return &own
}

// context returns the request context with the region's ID, epoch and leader.
func (e *entry) context() *kvrpcpb.Context {
	return &kvrpcpb.Context{RegionId: e.region.GetId(), RegionEpoch: e.region.GetRegionEpoch(), Peer: e.leader}
}

// switchPeer switches to the next peer. It returns false once all peers have been tried.
func (e *entry) switchPeer() bool {
	peers := e.region.GetPeers()
	if len(peers) == 0 {
		return false
	}
	at := slices.IndexFunc(peers, func(p *metapb.Peer) bool { return p.GetId() == e.leader.GetId() })
	e.leader = peers[(at+1)%len(peers)]
	e.busyErrors = 0
	e.failedPeers++
	return e.failedPeers < len(peers)
}

// cache holds non-overlapping regions in key order. A region is replaced only by a newer one.
// Ranges that it does not cover are looked up in PD.
type cache struct {
	entries []*entry
}

// find returns the entry whose region contains key, or nil.
func (c *cache) find(key []byte) *entry {
	// i is the index of the first region that starts after key.
	i := sort.Search(len(c.entries), func(i int) bool {
		return bytes.Compare(c.entries[i].region.GetStartKey(), key) > 0
	})
	if i == 0 || !region.Contains(c.entries[i-1].region, key) {
		return nil
	}
	return c.entries[i-1]
}

// insert replaces all entries that overlap e with e, unless one of those entries is at least as new
// as e. It reports whether e was inserted.
func (c *cache) insert(e *entry) bool {
	start, end := e.region.GetStartKey(), e.region.GetEndKey()
	// The entries in [from, to) overlap e. from is the first region that ends after e's start.
	from := sort.Search(len(c.entries), func(i int) bool {
		last := c.entries[i].region.GetEndKey()
		return len(last) == 0 || bytes.Compare(last, start) > 0
	})
	to := from
	for to < len(c.entries) && (len(end) == 0 || bytes.Compare(c.entries[to].region.GetStartKey(), end) < 0) {
		if !isNewerRegion(e.region, c.entries[to].region) {
			return false
		}
		to++
	}
	c.entries = slices.Replace(c.entries, from, to, e)
	return true
}

// isNewerRegion reports whether r is newer than the overlapping region old. Overlapping regions
// descend from one another, and every range change increases the version, so versions are
// comparable even across different regions. The conf_ver values of different regions are not
// comparable.
func isNewerRegion(r, old *metapb.Region) bool {
	if r.GetId() == old.GetId() {
		e, o := r.GetRegionEpoch(), old.GetRegionEpoch()
		return !region.IsEpochStale(e, o) && !region.SameEpoch(e, o)
	}
	return r.GetRegionEpoch().GetVersion() > old.GetRegionEpoch().GetVersion()
}

// remove removes e if it is still cached.
func (c *cache) remove(e *entry) {
	byStart := func(other *entry, key []byte) int { return bytes.Compare(other.region.GetStartKey(), key) }
	if i, found := slices.BinarySearchFunc(c.entries, e.region.GetStartKey(), byStart); found && c.entries[i] == e {
		c.entries = slices.Delete(c.entries, i, i+1)
	}
}
