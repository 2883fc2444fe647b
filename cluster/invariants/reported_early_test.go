package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// TestReportedEarly covers the invariant that a store persists a region's state before other nodes
// learn of it.
func TestReportedEarly(t *testing.T) {
	t.Parallel()
	// Each disk starts with 4 commits, so a published change belongs to commit 5. The change is
	// durable once the second result of the WatchDisks function reaches 5. A commit count that
	// decreases indicates a lost disk.
	runScenarios(t, []scenario{
		{
			name:  "region reported before it is durable",
			check: checkReportedEarly,
			do: func(v *Observer) {
				v.WatchDisks(func(world.NodeID) (made, durable uint64) { return 4, 4 })
				v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, peers)})
				v.RegionReported.Publish(event.RegionReported{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1)),
				})
			},
		},
		{
			name:  "region reported when durable, after a restart or by another store",
			check: nil,
			do: func(v *Observer) {
				durable := uint64(4)
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, durable })
				v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, peers)})
				durable++
				v.RegionReported.Publish(event.RegionReported{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1)),
				})
				v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 2, peers)})
				v.RegionReported.Publish(event.RegionReported{
					Store:  2,
					Region: regionAt(7, nil, nil, 1, 2, newVoters(2)),
				})
				v.RegionReported.Publish(event.RegionReported{
					Store:  2,
					Region: regionAt(8, nil, nil, 1, 2, newVoters(2)),
				})
				durable = 0
				v.Started.Publish(event.Started{
					Store:   1,
					Region:  regionOf(7),
					Applied: 10,
					Term:    5,
					Vote:    1,
					Commit:  10,
				})
				v.RegionReported.Publish(event.RegionReported{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 2, newVoters(1)),
				})
			},
		},
		{
			name:  "region reported by a store that has since been destroyed",
			check: nil,
			do: func(v *Observer) {
				made := uint64(4)
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, made })
				v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, peers)})
				made = 0
				v.RegionReported.Publish(event.RegionReported{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1)),
				})
			},
		},
		{
			name:  "second voter destroyed before the removal is durable",
			check: checkReportedEarly,
			do: func(v *Observer) {
				v.WatchDisks(func(world.NodeID) (made, durable uint64) { return 4, 4 })
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 2, 1, newVoters(1, 2)),
				})
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  2,
					Region: regionAt(7, nil, nil, 2, 1, newVoters(1, 2)),
				})
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 3, 1, newVoters(1)),
				})
				v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
			},
		},
		{
			name:  "second voter destroyed after the removal is durable",
			check: nil,
			do: func(v *Observer) {
				durable := uint64(4)
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, durable })
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1, 2, 3)),
				})
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 2, 1, newVoters(1, 2)),
				})
				v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 3, Region: 7, Peer: 3})
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 3, 1, newVoters(1)),
				})
				durable++
				v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
			},
		},
		{
			name:  "second peer was a learner",
			check: nil,
			do: func(v *Observer) {
				v.WatchDisks(func(world.NodeID) (made, durable uint64) { return 4, 4 })
				v.RegionChanged.Publish(event.RegionChanged{
					Store: 1,
					Region: regionAt(7, nil, nil, 2, 1, []*metapb.Peer{
						peerOn(1, 1),
						{Id: 2, StoreId: 2, Role: metapb.PeerRole_Learner},
					}),
				})
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 3, 1, newVoters(1)),
				})
				v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
			},
		},
	})
}
