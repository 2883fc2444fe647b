package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestDurable(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"an entry is applied that only one of three has for good", checkMajorityKeeps, func(v *Observer) {
			durable := map[world.NodeID]uint64{1: 4, 2: 5, 3: 4}
			v.WatchDisks(func(s world.NodeID) (uint64, uint64) { return 4, durable[s] })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1, 2, 3))})
			for s := world.NodeID(1); s <= 3; s++ {
				v.Appended.Tell(event.Appended{Store: s, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			}
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"an entry is applied that a store had before it was restarted, and has lost", checkMajorityKeeps, func(v *Observer) {
			made, durable := uint64(4), uint64(4)
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, durable })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1))})
			v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Started.Tell(event.Started{Store: 1, Region: regionOf(7), Applied: 9, Term: 5, Vote: 1, Commit: 9})
			made, durable = 9, 9
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"entries are applied that a majority has for good, of three, of two who became three, and of one who lost its disk", nil, func(v *Observer) {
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
		{"an entry is applied that a store had which came back with an empty disk", nil, func(v *Observer) {
			made, durable := uint64(4), uint64(5)
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return made, durable })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1))})
			v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			made, durable = 1, 1
			v.Loaded.Tell(event.Loaded{Store: 1})
			v.Applied.Tell(event.Applied{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"an entry is applied that others had who are destroyed, since their region was merged", nil, func(v *Observer) {
			v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, 5 })
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, voting(1, 2))})
			v.Appended.Tell(event.Appended{Store: 2, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.PeerDestroyed.Tell(event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
			v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 10, Term: 5, Hash: 0xa})
		}},
		{"a part of the log is replaced that is not durable yet, and what comes in front of it stays", checkMajorityKeeps, func(v *Observer) {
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
