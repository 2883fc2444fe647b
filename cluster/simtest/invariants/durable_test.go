package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/world"
)

// TestDurable covers the invariant that an entry is committed only after it is durable on a
// majority.
func TestDurable(t *testing.T) {
	t.Parallel()
	// Each disk starts with 4 commits, so a published change belongs to commit 5. The change is
	// durable once the second result of the WatchDisks function reaches 5. A commit count that
	// decreases indicates a lost disk.
	runScenarios(t, []scenario{
		{
			name:  "entry durable on one of three stores",
			check: checkMajorityDurable,
			do: func(v *Observer) {
				durable := map[world.NodeID]uint64{1: 4, 2: 5, 3: 4}
				v.WatchDisks(func(s world.NodeID) (uint64, uint64) { return 4, durable[s] })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1, 2, 3)),
				})
				for s := world.NodeID(1); s <= 3; s++ {
					event.Publish(&v.Appended, event.Appended{Store: s, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				}
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			},
		},
		{
			name:  "entry lost in a restart",
			check: checkMajorityDurable,
			do: func(v *Observer) {
				made := uint64(4)
				durable := uint64(4)
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, durable })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1)),
				})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Started, event.Started{Store: 1, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
				made = 9
				durable = 9
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			},
		},
		{
			name:  "entries durable on a majority, counting a lost disk",
			check: nil,
			do: func(v *Observer) {
				made := map[world.NodeID]uint64{1: 4, 2: 4, 3: 4}
				durable := map[world.NodeID]uint64{1: 5, 2: 5, 3: 4}
				v.WatchDisks(func(s world.NodeID) (uint64, uint64) { return made[s], durable[s] })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1, 2, 3)),
				})
				for s := world.NodeID(1); s <= 3; s++ {
					event.Publish(&v.Appended, event.Appended{Store: s, Region: 7, Index: 10, Term: 5, Hash: 0xa})
					event.Publish(&v.Appended, event.Appended{Store: s, Region: 7, Index: 11, Term: 5, Hash: 0xb})
				}
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				made[1] = 0
				event.Publish(&v.Applied, event.Applied{Store: 2, Region: 7, Index: 11, Term: 5, Hash: 0xb})
				event.Publish(&v.Applied, event.Applied{Store: 3, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			},
		},
		{
			name:  "entry was on a store that restarted with an empty disk",
			check: nil,
			do: func(v *Observer) {
				made := uint64(4)
				durable := uint64(5)
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, durable })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1)),
				})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				made = 1
				durable = 1
				event.Publish(&v.Loaded, event.Loaded{Store: 1})
				event.Publish(&v.Applied, event.Applied{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			},
		},
		{
			name:  "entry was on peers destroyed by a merge",
			check: nil,
			do: func(v *Observer) {
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, 5 })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1, 2)),
				})
				event.Publish(&v.Appended, event.Appended{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			},
		},
		{
			name:  "unsynced suffix is replaced and the prefix is kept",
			check: checkMajorityDurable,
			do: func(v *Observer) {
				durable := uint64(4)
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, durable })
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1)),
				})
				for i := uint64(10); i < 20; i++ {
					event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: i, Term: 5, Hash: i})
				}
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 15, Term: 6, Hash: 0xa})
				durable = 5
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 14, Term: 5, Hash: 14})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 15, Term: 6, Hash: 0xa})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 16, Term: 6, Hash: 0xb})
			},
		},
	})
}
