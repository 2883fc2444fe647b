package sim

import (
	"slices"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// ExplainMissingPeer returns the reason why some member of a region has no data on its store, or an empty
// text if all have theirs.
func (c *Sim) ExplainMissingPeer(id uint64) phrase.Text {
	r := c.region(id)
	for _, m := range r.GetPeers() {
		node := world.NodeID(m.GetStoreId())
		obstacle := phrase.Format("that store is down")
		if s := c.store(node); s != nil && c.World.Up(node) {
			obstacle = obstacleToPeer(r, m, c.peersOf(s))
		}
		if !obstacle.IsEmpty() {
			return phrase.Format("peer %d on %s has no data, because %s", m.GetId(), phrase.Store(node), obstacle)
		}
	}
	return phrase.Text{}
}

// obstacleToPeer returns what keeps the member m of r from being initialized beside the peers of its store,
// or an empty text if it is.
func obstacleToPeer(r *metapb.Region, m *metapb.Peer, peers []event.Peer) phrase.Text {
	own := slices.IndexFunc(peers, func(p event.Peer) bool { return p.Peer == m.GetId() })
	blocker := slices.IndexFunc(peers, func(p event.Peer) bool {
		return p.Initialized && region.Overlaps(p.Region.GetStartKey(), p.Region.GetEndKey(), r.GetStartKey(), r.GetEndKey())
	})
	switch {
	case own >= 0 && peers[own].Initialized:
		return phrase.Text{}
	case blocker >= 0:
		return phrase.Format("peer %d of %s still holds its keys there", peers[blocker].Peer, names.Describe(peers[blocker].Region))
	case own >= 0:
		return phrase.Format("no snapshot has been applied")
	}
	return phrase.Format("the store has not created it: it gets no heartbeat, or has a tombstone or a quarantined replica")
}
