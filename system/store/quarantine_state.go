package store

import "ordeal/internal/proto/metapb"

// quarantinePhase is a peer's quarantine state. The transitions are:
//
//	trusted      -> suspected     a read finds corrupt data
//	suspected    -> quarantined   the turn ends
//	quarantined  -> (destroyed)   the peer is removed and its data is excised
//	quarantined  -> purgeBlocked  excision fails and will be retried
//	purgeBlocked -> (destroyed)   a retry succeeds
type quarantinePhase uint8

const (
	// trusted means that the peer is in service.
	trusted quarantinePhase = iota
	// suspected means that corruption was found in this turn. The peer sends no more messages and
	// is quarantined before the turn ends.
	suspected
	// quarantined means that the peer is out of service and is requesting its removal.
	quarantined
	// purgeBlocked means that the data cannot be excised because it shares a corrupt block with
	// another region.
	purgeBlocked
)

// isReleased reports whether the peer has been removed from its region, so that only its data
// remains to be purged.
func (q quarantinePhase) isReleased() bool { return q == purgeBlocked }

// quarantinedPeer is a peer that is out of service.
type quarantinedPeer struct {
	// phase is not persisted. After a restart, it is quarantined again.
	phase quarantinePhase `restart:"volatile"`
	// region is the persisted descriptor of the peer's region.
	region *metapb.Region
	// peer is the member whose removal the store requests.
	peer *metapb.Peer
	// members is the latest known membership, from region or from PD. The current leader may have
	// joined after the end of the quarantined peer's log.
	members []*metapb.Peer `restart:"volatile"`
	// mergedRegion is the peer's region, extended by any merged range that the peer failed to
	// absorb.
	mergedRegion *metapb.Region `restart:"volatile"`
	// placeholder is a peer without a Raft group, on whose behalf messages and queries are sent.
	placeholder *peer
	// lastPurgeTick is the tick of the last attempt to remove the data.
	lastPurgeTick uint64 `restart:"volatile"`
}
