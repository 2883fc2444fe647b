package schedule

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
)

// changeExternally changes a region's membership outside of PD: it removes, adds or promotes a
// peer.
func (m *model) changeExternally() {
	i := m.rng.IntN(len(m.regions))
	r := copyOf(m.regions[i])
	r.Pending, r.Down = m.regions[i].Pending, m.regions[i].Down
	peers := r.Region.GetPeers()
	p := peers[m.rng.IntN(len(peers))]
	what := m.rng.IntN(5)
	switch store := 1 + m.rng.Uint64N(uint64(len(m.alive))); {
	case region.IsJoint(r.Region):
		return
	case what < 3 && p.GetId() != r.Leader.GetId():
		if region.RemovePeer(r.Region, p.GetStoreId()); !m.hasQuorum(r) {
			return
		}
		m.removedPeers[p.GetId()] = true
	case what == 3 && region.FindPeer(r.Region, store) == nil && len(peers) < m.peersMax:
		p = &metapb.Peer{Id: m.id(), StoreId: store, Role: metapb.PeerRole_Learner}
		r.Region.Peers, r.Pending = append(r.Region.Peers, p), append(r.Pending, p)
	case what == 4 && p.GetRole() == metapb.PeerRole_Learner && !r.IsPending(p.GetId()):
		p.Role = metapb.PeerRole_Voter
	default:
		return
	}
	r.Region.RegionEpoch.ConfVer++
	m.regions[i] = r
}

// TestExternalMembershipChanges changes membership externally while PD moves several peers at once.
// PD must never add back a removed peer, and every region must end up fully replicated.
func TestExternalMembershipChanges(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newModel(1000+seed, 5+int(seed%4), 6)
			m.lossy = true
			m.scatterEnabled = true
			m.peersMax = 8
			for range 40 {
				for range m.rng.IntN(4) {
					m.changeExternally()
				}
				m.tick(t)
			}
			m.lossy, m.scatterEnabled = false, false
			m.settle(t, 1500)
			for _, r := range m.regions {
				require.Len(t, r.Region.GetPeers(), 3, "%s", r)
				require.Equal(t, 3, region.CountVoters(r.Region), "%s", r)
			}
		})
	}
}
