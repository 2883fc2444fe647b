package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestDurable(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"entry durable on one of three stores", checkMajorityKeeps, func(v *Observer) {
			durable := map[world.NodeID]uint64{1: 4, 2: 5, 3: 4}
			v.WatchDisks(func(s world.NodeID) (uint64, uint64) { return 4, durable[s] })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1, 2, 3))})
			for s := world.NodeID(1); s <= 3; s++ {
				v.Appended.Tell(event.Appended{Store: s, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			}
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"entry lost in a restart", checkMajorityKeeps, func(v *Observer) {
			made, durable := uint64(4), uint64(4)
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, durable })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1))})
			v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Started.Tell(event.Started{Store: 1, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
			made, durable = 9, 9
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"entries durable on a majority, counting a lost disk", nil, func(v *Observer) {
			made, durable := map[world.NodeID]uint64{1: 4, 2: 4, 3: 4}, map[world.NodeID]uint64{1: 5, 2: 5, 3: 4}
			v.WatchDisks(func(s world.NodeID) (uint64, uint64) { return made[s], durable[s] })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1, 2, 3))})
			for s := world.NodeID(1); s <= 3; s++ {
				v.Appended.Tell(event.Appended{Store: s, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				v.Appended.Tell(event.Appended{Store: s, Region: 7, Index: 11, Term: 5, Hash: 0xb})
			}
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			made[1] = 0
			v.Applied.Tell(event.Applied{Store: 2, Region: 7, Index: 11, Term: 5, Hash: 0xb})
			v.Applied.Tell(event.Applied{Store: 3, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"entry was on a store that restarted with an empty disk", nil, func(v *Observer) {
			made, durable := uint64(4), uint64(5)
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, durable })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1))})
			v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			made, durable = 1, 1
			v.Loaded.Tell(event.Loaded{Store: 1})
			v.Applied.Tell(event.Applied{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"entry was on peers destroyed by a merge", nil, func(v *Observer) {
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, 5 })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1, 2))})
			v.Appended.Tell(event.Appended{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.PeerDestroyed.Tell(event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
			v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"unsynced suffix is replaced and the prefix is kept", checkMajorityKeeps, func(v *Observer) {
			durable := uint64(4)
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, durable })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1))})
			for i := uint64(10); i < 20; i++ {
				v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: i, Term: 5, Hash: i})
			}
			v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: 15, Term: 6, Hash: 0xa})
			durable = 5
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 14, Term: 5, Hash: 14})
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 15, Term: 6, Hash: 0xa})
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 16, Term: 6, Hash: 0xb})
		}},
	})
}
