package store

import "ordeal/internal/proto/metapb"

// quarantinePhase is whether a peer's data are trusted, and what becomes of the peer if they are not:
//
//	trusted       -> suspected     a read found damaged data
//	suspected     -> quarantined   the turn ends
//	quarantined   -> destroyed     the region goes on without the peer, and its data were cut out
//	quarantined   -> purgeBlocked  the data could not be cut out; it is tried again
//	purgeBlocked  -> destroyed     a later attempt succeeded
type quarantinePhase uint8

const (
	// trusted: the peer is in service.
	trusted quarantinePhase = iota
	// suspected: its data were found damaged in this turn. It sends nothing more and is quarantined before the turn
	// ends.
	suspected
	// quarantined: the peer is out of service, and asks to be removed from its region.
	quarantined
	// purgeBlocked: the data could not be removed, since they share a damaged block with those of another region.
	purgeBlocked
)

// released says whether the peer's region goes on without it.
func (q quarantinePhase) released() bool { return q == purgeBlocked }

// quarantinedPeer is a peer that is out of service.
type quarantinedPeer struct {
	phase  quarantinePhase
	region *metapb.Region
	peer   *metapb.Peer
	// members are the peers of its region as far as is known: those of region, or PD's later answer. The leader may
	// have joined later than the quarantined peer's log tells.
	members []*metapb.Peer
	// whole is region with the range of data that the peer should have absorbed and lacks.
	whole *metapb.Region
	// seeker looks for the region that has absorbed its own, as a peer in service does.
	seeker *peer
	// tried is the tick of the last attempt to remove the data.
	tried uint64
}
