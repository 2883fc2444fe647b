package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/world"
)

// TestSecondVoter covers the invariant that one of two voters outlives the sync of its removal.
func TestSecondVoter(t *testing.T) {
	t.Parallel()
	// Each disk starts with 4 commits, so a change belongs to commit 5. The change is durable once
	// the second result of the WatchDisks function reaches 5.
	runScenarios(t, []scenario{
		{
			name:  "second voter destroyed before the removal is durable",
			check: checkSecondVoter,
			do: func(v *Observer) {
				v.WatchDisks(func(world.NodeID) (made, durable uint64) { return 4, 4 })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 2, 1, newVoters(1, 2)),
				})
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  2,
					Region: regionAt(7, nil, nil, 2, 1, newVoters(1, 2)),
				})
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 3, 1, newVoters(1)),
				})
				writeRegion(v, 1, 5, regionAt(7, nil, nil, 3, 1, newVoters(1)))
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
			},
		},
		{
			name:  "second voter destroyed after the removal is durable",
			check: nil,
			do: func(v *Observer) {
				durable := uint64(4)
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, durable })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1, 2, 3)),
				})
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 2, 1, newVoters(1, 2)),
				})
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 3, Region: 7, Peer: 3})
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 3, 1, newVoters(1)),
				})
				writeRegion(v, 1, 5, regionAt(7, nil, nil, 3, 1, newVoters(1)))
				durable++
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
			},
		},
		{
			name:  "second peer was a learner",
			check: nil,
			do: func(v *Observer) {
				v.WatchDisks(func(world.NodeID) (made, durable uint64) { return 4, 4 })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store: 1,
					Region: regionAt(7, nil, nil, 2, 1, []*metapb.Peer{
						peerOn(1, 1),
						{Id: 2, StoreId: 2, Role: metapb.PeerRole_Learner},
					}),
				})
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 3, 1, newVoters(1)),
				})
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
			},
		},
	})
}
