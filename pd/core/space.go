package core

import (
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// A store's reports of its free space lag behind the moves of its peers. A new peer occupies space
// once its snapshot has reached the tables, and a removed one until they are compacted. Decisions
// on the reports alone would overfill targets and drain sources, so a Cluster also tracks the bytes
// that have moved but are not reported yet.

// LowSpacePercent is the percentage of its capacity that a store must keep free.
const LowSpacePercent = 20

// spaceLagPeriod bounds the time for which a move may be missing from a store's reports. PD waits
// for one to two such periods, and then trusts the reports again.
const spaceLagPeriod = 15 * time.Second

// KeepsFree reports whether the given percentage of the store's capacity would be free if its data
// grew by growth bytes, which may be negative. It returns true for a store that does not report its
// capacity.
//
// As in IsLowSpace, the space of other programs does not count while many GiB are free. That amount
// grows with the percentage.
func (s *StoreInfo) KeepsFree(percent, growth int64) bool {
	capacity := int64(s.Stats.GetCapacity())
	used := int64(s.Stats.GetUsedSize())
	// A store that has exceeded its capacity reports no available space, instead of a negative one.
	available := min(int64(s.Stats.GetAvailable()), capacity-used)
	usable := used + available
	left := available - growth
	usesLittle := left > newStoreBytes*percent/LowSpacePercent && left >= usable/100*percent
	return capacity == 0 || usesLittle || left >= capacity/100*percent
}

// DiskShare estimates the bytes that the store would free by removing regions of the given total
// size. Compression and garbage make the two differ.
func (s *StoreInfo) DiskShare(size uint64) uint64 {
	return diskShare(s.Stats.GetUsedSize(), s.Releasing, size, s.Counts.Size)
}

// diskShare returns the part of the used bytes, apart from those being released, that corresponds
// to size out of totalSize.
func diskShare(used, releasing, size, totalSize uint64) uint64 {
	kept := used - min(used, releasing)
	return uint64(float64(kept) * float64(size) / float64(max(totalSize, size, 1)))
}

// unreported counts the bytes of moves in one direction that a store's reports do not show yet.
type unreported struct {
	// recent holds the bytes of the current period, and earlier those of the previous one.
	recent, earlier uint64
	// since is the start of the current period.
	since world.Time
}

// at returns u without the bytes that have expired by now.
func (u unreported) at(now world.Time) unreported {
	switch age := now.Sub(u.since); {
	case age >= 2*spaceLagPeriod:
		return unreported{since: now}
	case age >= spaceLagPeriod:
		return unreported{earlier: u.recent, since: u.since.Add(spaceLagPeriod)}
	}
	return u
}

// total returns the unreported bytes at time now.
func (u unreported) total(now world.Time) uint64 {
	u = u.at(now)
	return u.recent + u.earlier
}

// add records a move of n bytes.
func (u *unreported) add(n uint64, now world.Time) {
	*u = u.at(now)
	u.recent += n
}

// confirm forgets the oldest n bytes, which a report has shown.
func (u *unreported) confirm(n uint64, now world.Time) {
	*u = u.at(now)
	ofEarlier := min(n, u.earlier)
	u.earlier -= ofEarlier
	u.recent -= min(n-ofEarlier, u.recent)
}

// confirmMoves compares the used bytes in a store's new heartbeat with those in its last one.
func (rec *storeRecord) confirmMoves(used uint64, now world.Time) {
	if before := rec.stats.GetUsedSize(); used > before {
		rec.arriving.confirm(used-before, now)
	} else {
		rec.releasing.confirm(before-used, now)
	}
}

// trackMoves records the peers that the heartbeat r has gained and lost since old, which may be
// nil. It must be called before the statistics of the stores are updated.
func (c *Cluster) trackMoves(old, r *RegionInfo) {
	if old == nil {
		return
	}
	for _, p := range r.Region.GetPeers() {
		if rec := c.storeIfAbsent(p, old); rec != nil {
			rec.arriving.add(r.ApproximateSize, r.Reported)
		}
	}
	for _, p := range old.Region.GetPeers() {
		if rec := c.storeIfAbsent(p, r); rec != nil {
			releasing := rec.releasing.total(r.Reported)
			totalSize := c.storeCounts(p.GetStoreId()).Size
			rec.releasing.add(diskShare(rec.stats.GetUsedSize(), releasing, old.ApproximateSize, totalSize), r.Reported)
		}
	}
}

// storeIfAbsent returns the record of p's store if r has no peer there. It returns nil otherwise,
// and for an unknown store.
func (c *Cluster) storeIfAbsent(p *metapb.Peer, r *RegionInfo) *storeRecord {
	if region.FindPeer(r.Region, p.GetStoreId()) != nil {
		return nil
	}
	rec, _ := c.stores.Get(p.GetStoreId())
	return rec
}
