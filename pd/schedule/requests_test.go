package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/xrand"
	"ordeal/pd/core"
	"ordeal/pd/internal/pdtest"
)

// randomRegion returns a script with one region, which s1 leads. Its 2 to 5 peers are in any condition. fit
// lists the stores of the followers that can take over.
func randomRegion(t *testing.T, rng *rand.Rand) (s *script, r *core.RegionInfo, fit []uint64) {
	s = newScript()
	size := xrand.Pick(rng, 0, 1, 1<<20, 1<<30)
	r = pdtest.MustRegion(fmt.Sprintf("r1 [,) v1 c9 {s1:1} leader=1 term=5 size=%d write=%d", size, size))
	for id := range uint64(5) {
		require.NoError(t, s.cluster.PutStore(pdtest.Store(id+1), s.now))
		require.NoError(t, s.cluster.HeartbeatStore(&pdpb.StoreStats{StoreId: id + 1}, s.now))
	}
	for i := range 1 + rng.Uint64N(4) {
		p := &metapb.Peer{Id: i + 2, StoreId: i + 2}
		r.Region.Peers = append(r.Region.Peers, p)
		switch rng.IntN(8) {
		case 0:
			r.Pending = append(r.Pending, p)
		case 1:
			r.Down = append(r.Down, &pdpb.PeerStats{Peer: p})
		case 2:
			p.Role = metapb.PeerRole_Learner
		case 3:
			offline := pdtest.Store(p.StoreId)
			offline.State = metapb.StoreState_Offline
			require.NoError(t, s.cluster.PutStore(offline, s.now))
		default:
			fit = append(fit, p.StoreId)
		}
	}
	_, err := s.cluster.ProcessHeartbeat(r)
	require.NoError(t, err)
	return s, r, fit
}

// A leader moves at an operator's request whenever a follower can take over, whatever ails the other peers.
func TestRequestedTransfersHappen(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 1))
	for range 500 {
		s, r, fit := randomRegion(t, rng)
		granted := GrantLeader(s.input(), 2)
		require.Equal(t, slices.Contains(fit, 2), granted != nil, "grant to s2 in %s", r)

		s.rules.EvictLeaderStores = []uint64{1}
		evicted := EvictLeader(s.input(), 1)
		require.Equal(t, len(fit) > 0, evicted != nil, "eviction in %s", r)
		if evicted != nil {
			require.Contains(t, fit, evicted.Steps[0].(TransferLeader).To, "eviction in %s", r)
		}
	}
}
